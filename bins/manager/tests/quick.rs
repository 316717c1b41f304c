//! Each main capability of the managers once. `manager/` has the other cases.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]

#[path = "quick/backup_restore.rs"]
mod backup_restore;
#[allow(dead_code, reason = "the whole suite uses the rest")]
#[path = "manager/harness.rs"]
mod harness;
#[allow(dead_code, reason = "the whole suite uses the rest")]
#[path = "manager/user.rs"]
mod user;

use std::time::Duration;

use serde_json::json;
use telegraph_proto::admin::{Invitation, InviteRequest};
use telegraph_service::RegistrationPolicy;
use telegraph_service::internal::admin;
use telegraph_service::testing::files_below;
use telegraph_test_support::until;

use crate::harness::{TestEnvironment, alone, alone_with, leader, shut_down, until_digests_agree};
use crate::user::TestUser;

#[tokio::test(flavor = "multi_thread")]
async fn an_account_lives_from_registration_to_deletion() {
    let (_environment, server) = alone().await;
    let alice = TestUser::new("alice", server.manager.node().cluster_id());
    let body = alice.register_body();
    for _ in 0..2 {
        // Repeated as after a lost response: this is the same registration.
        let response = server.send_request("POST", "/register", None, Some(body.clone())).await;
        assert_eq!(response.message()["account_id"], alice.account_id());
    }
    let token = alice.login(&server).await;
    let token = Some(token.as_str());
    let statement = alice.address_statement("127.0.0.1:4000");
    let body = alice.reconnect_body(4000, &statement);
    let moved =
        server.send_request("PUT", "/users/reconnect/127.0.0.1/alice", token, Some(body)).await;
    assert_eq!(moved.status, 200, "{moved:?}");
    let seen = server.send_request("GET", "/users/Alice", token, None).await;
    let seen = seen.message();
    assert_eq!((&seen["ip"], &seen["port"]), (&json!("127.0.0.1"), &json!(4000)));
    assert_eq!(seen["status"], "online");
    assert!(seen.get("password_hash").is_none());
    let by_id =
        server.send_request("GET", &format!("/accounts/{}", alice.account_id()), token, None).await;
    assert_eq!(by_id.message()["username"], "alice");
    let specific = server.send_request("GET", "/account", token, None).await;
    assert_eq!(specific.message()["sequence"], alice.sequence.get());
    let peers = server.send_request("GET", "/peers", token, None).await;
    assert_eq!(peers.message()["peers"][0]["username"], "alice");
    assert!(peers.message()["next"].is_null());

    let change = alice.password_body("another password", &alice.password_statement(1));
    assert_eq!(
        server.send_request("POST", "/account/password", token, Some(change)).await.status,
        200
    );
    let old = server.send_request("POST", "/login", None, Some(alice.login_body())).await;
    assert_eq!(old.kind(), "wrong-credentials");
    let alice = TestUser { password: "another password".into(), ..alice };
    let delete = alice.delete_body(&alice.delete_statement());
    assert_eq!(server.send_request("DELETE", "/account", token, Some(delete)).await.status, 200);
    let gone = server.send_request("GET", "/users/alice", token, None).await;
    assert_eq!(gone.status, 401, "{gone:?}");
    let again = server.send_request("POST", "/register", None, Some(alice.register_body())).await;
    assert_eq!(again.kind(), "username-retired");
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn any_manager_serves_and_a_lost_leader_is_survived_and_comes_back() {
    let environment = TestEnvironment::new(3, Duration::from_secs(600));
    let mut all = environment.start_all().await;
    let cluster = all[0].manager.node().cluster_id();
    let first = leader(&all).await;

    // Each user registers at a different manager, and so also at followers. All managers know them.
    let users: Vec<TestUser> =
        ["alice", "bob", "carol"].iter().map(|name| TestUser::new(name, cluster)).collect();
    for (user, server) in users.iter().zip(&all) {
        user.register(server).await;
    }
    let alice = &users[0];
    let token = alice.login(&all[(first + 1) % 3]).await;
    for server in &all {
        // Right after the login, some managers may not have applied it yet.
        let own = server.send_request("GET", "/account", Some(&token), None).await;
        assert_eq!(own.message()["public"]["username"], "alice", "{own:?}");
        for user in &users {
            until("each manager knows everybody", async || {
                let path = format!("/users/{}", user.username);
                server.send_request("GET", &path, Some(&token), None).await.status == 200
            })
            .await;
        }
    }

    // The leader stops like a killed process.
    let halted = all.remove(first);
    let halted_id = halted.node_id();
    halted.manager.halt().await;
    drop(halted);
    // Lookups need no leader.
    let seen = all[0].send_request("GET", "/users/bob", Some(&token), None).await;
    assert_eq!(seen.status, 200, "{seen:?}");
    let second = leader(&all).await;
    assert_ne!(all[second].node_id(), halted_id);
    let dora = TestUser::new("dora", cluster);
    let dora_token = dora.register_and_connect(&all[1 - second]).await;
    assert_eq!(
        all[second].send_request("GET", "/account", Some(&dora_token), None).await.status,
        200
    );

    // A session that ended at one manager is over at all of them.
    assert_eq!(all[0].send_request("POST", "/logout", Some(&token), None).await.status, 200);
    let over = all[1].send_request("GET", "/account", Some(&token), None).await;
    assert_eq!(over.kind(), "session-ended", "{over:?}");

    // The stopped manager comes back and catches up.
    let back = environment.start(halted_id).await;
    back.wait_until_ready().await;
    let over = back.send_request("GET", "/account", Some(&token), None).await;
    assert_eq!(over.kind(), "session-ended", "{over:?}");
    all.push(back);
    until_digests_agree(&all).await;
    shut_down(all).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invitation_admits_one_person_and_rests_in_no_file() {
    let (environment, server) =
        alone_with(|config| config.registration = RegistrationPolicy::Invite).await;
    let mut operator = admin::connect(&environment.data_dir(1)).await.unwrap();
    let mut codes = Vec::new();
    for _ in 0..3 {
        let request = InviteRequest { lifetime_ms: 3_600_000, reason: String::new() };
        codes.push(operator.invite(request).await.unwrap().into_inner().code);
    }
    operator
        .revoke_invitation(Invitation { code: codes[1].clone(), link: String::new() })
        .await
        .unwrap();
    let needed = "invitation-needed";
    for (name, key, code, expected) in [
        ("alice", "alice", None, needed),
        ("alice", "alice", Some(&codes[1]), needed),
        ("alice", "alice", Some(&codes[0]), ""),
        // Repeated, as after a lost answer.
        ("alice", "alice", Some(&codes[0]), ""),
        ("bob", "bob", Some(&codes[0]), needed),
        ("alice", "bob", None, needed),
        ("alice", "bob", Some(&codes[2]), "username-taken"),
        ("bob", "bob", Some(&codes[2]), ""),
    ] {
        let user = TestUser::new(key, server.manager.node().cluster_id());
        let mut body = TestUser { username: name.into(), ..user }.register_body();
        body["invitation"] = json!(code);
        let response = server.send_request("POST", "/register", None, Some(body)).await;
        assert_eq!(response.kind(), expected, "{name} {key} {code:?}");
    }
    server.manager.shutdown().await.unwrap();
    for file in files_below(&environment.data_dir(1)) {
        let bytes = std::fs::read(&file).unwrap();
        assert!(!String::from_utf8_lossy(&bytes).contains(&codes[0]), "{}", file.display());
    }
}
