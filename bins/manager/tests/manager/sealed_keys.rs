//! Sealed keys are only returned to their owner.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use telegraph_proto::identity::SealedKeys;
use telegraph_proto::statement::sealed_keys_hash;
use telegraph_test_support::until;

use crate::harness::{TestManager, alone};
use crate::user::TestUser;

/// Collects all texts of a response: as they are, and decoded from Base64 and hexadecimal.
fn collect_texts(answer: &Value, into: &mut Vec<Vec<u8>>) {
    match answer {
        Value::String(text) => {
            into.push(text.as_bytes().to_vec());
            into.extend(STANDARD.decode(text));
            into.extend(hex::decode(text));
        }
        Value::Array(all) => all.iter().for_each(|one| collect_texts(one, into)),
        Value::Object(fields) => fields.values().for_each(|one| collect_texts(one, into)),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// Returns `true` if any 16 consecutive bytes of `secret` occur in a response.
fn leaks(answer: &Value, secret: &[u8]) -> bool {
    let mut all = Vec::new();
    collect_texts(answer, &mut all);
    let parts = || secret.windows(16);
    all.iter().any(|bytes| bytes.windows(16).any(|window| parts().any(|part| window == part)))
}

/// Returns all responses to the owner of `token` that contain data about `user`.
async fn answers_about(user: &TestUser, server: &TestManager, token: &str) -> Vec<(String, Value)> {
    let mut answers = Vec::new();
    let by_id = format!("/accounts/{}", user.account_id());
    for path in [format!("/users/{}", user.username), by_id, "/peers".to_owned()] {
        let response = server.send_request("GET", &path, Some(token), None).await;
        answers.push((path, response.message().clone()));
    }
    let watch = json!({ "username": "bob", "watch": [user.username] });
    let response = server.send_request("POST", "/heartbeat", Some(token), Some(watch)).await;
    answers.push(("/heartbeat".into(), response.message().clone()));
    answers
}

#[tokio::test(flavor = "multi_thread")]
async fn nobody_is_told_the_sealed_keys_of_somebody_else() {
    let (_environment, server) = alone().await;
    let cluster = server.manager.node().cluster_id();
    let (alice, bob) = (TestUser::new("alice", cluster), TestUser::new("bob", cluster));
    let (alices, bobs) =
        (alice.register_and_connect(&server).await, bob.register_and_connect(&server).await);
    let first = alice.sealed();
    check(&alice, &first, &[&first], &server, [&alices, &bobs]).await;
    let change = alice.password_body("another password", &alice.password_statement(1));
    let changed =
        server.send_request("POST", "/account/password", Some(&alices), Some(change)).await;
    assert_eq!(changed.status, 200, "{changed:?}");
    let second = alice.resealed();
    check(&alice, &second, &[&first, &second], &server, [&alices, &bobs]).await;
    server.manager.shutdown().await.unwrap();
}

/// Checks that alice receives the keys `now`, and that bob receives no part of the keys `ever`.
async fn check(
    alice: &TestUser,
    now: &SealedKeys,
    ever: &[&SealedKeys],
    server: &TestManager,
    [alices, bobs]: [&str; 2],
) {
    // The owner receives both keys as they were sent. This also shows that the search works.
    let own = server.send_request("GET", "/account", Some(alices), None).await;
    for sealed in [&now.by_password, &now.by_recovery_code] {
        assert!(leaks(own.message(), sealed), "{own:?}");
    }
    let hash = sealed_keys_hash(&alice.sealed());
    for (path, answer) in answers_about(alice, server, bobs).await {
        // The search includes statements: that of the registration contains the hash.
        assert!(leaks(&answer, &hash), "{path} says nothing of alice: {answer}");
        for keys in ever {
            for sealed in [&keys.by_password, &keys.by_recovery_code] {
                assert!(!leaks(&answer, sealed), "{path} leaks a sealed key: {answer}");
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_recovery_replaces_the_code_and_it_can_be_repeated() {
    let (_environment, server) = alone().await;
    let alice = TestUser::new("alice", server.manager.node().cluster_id());
    let token = alice.register_and_connect(&server).await;
    let post = async |path, body| server.send_request("POST", path, Some(&token), Some(body)).await;
    let key = async |recoveries| {
        post("/recovery/key", json!({ "username": "alice", "proof": alice.proof(recoveries) }))
            .await
    };
    let first = key(0).await;
    assert!(leaks(first.message(), &alice.sealed().by_recovery_code));
    assert!(!leaks(first.message(), &alice.sealed().by_password));

    let statement = alice.recovery_statement(1);
    let (recovery, mut change) = (
        alice.recovery_body(&alice.proof(0), &statement),
        alice.password_body("stolen", &statement),
    );
    change["sealed_by_recovery_code"] = recovery["sealed_by_recovery_code"].clone();
    let refused = post("/account/password", change).await;
    assert!(format!("{refused:?}").contains("only a recovery"), "{refused:?}");

    // A new cluster first has to learn that all its members read the command.
    until("the version is agreed", async || {
        !format!("{:?}", post("/recovery", recovery.clone()).await).contains("/problems/updating")
    })
    .await;
    for _ in 0..2 {
        assert_eq!(post("/recovery", recovery.clone()).await.status, 200);
    }
    assert_eq!(key(1).await.message()["credential_version"], 2);
    assert_eq!(key(0).await.status, 401);
    assert_eq!(post("/heartbeat", alice.heartbeat_body()).await.status, 401);
    assert_eq!(post("/login", alice.login_body()).await.status, 401);
    assert!(!server.shows_online("alice"));
    server.manager.shutdown().await.unwrap();
}
