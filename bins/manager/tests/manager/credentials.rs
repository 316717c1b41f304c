//! Every route with every credential.

use std::time::Duration;

use identity_store::{AdminAction, Command};
use serde_json::json;
use telegraph_service::ManagerConfig;
use telegraph_service::internal::{Access, Route, unix_ms};
use telegraph_test_support::until;

use crate::cases::{TestUsers, good_body, path_of};
use crate::harness::{LONG, TestEnvironment, TestManager, alone, client_routes, leader};
use crate::user::TestUser;

/// Name of the credential that any command may delete, which makes it an unknown one.
const EXPIRED: &str = "expired";

/// Name of a credential, its token, and the kind of its refusal.
type Refused = (&'static str, Option<String>, &'static str);

/// Returns the credentials that no route with a session accepts. Those that were valid have been
/// used, so that the manager has them in memory.
async fn invalid_credentials(server: &TestManager, users: &TestUsers) -> Vec<Refused> {
    let cluster = server.manager.node().cluster_id();
    let used = async |token: &str| server.send_request("GET", "/sessions", Some(token), None).await;
    let mut all = vec![
        ("none", None, "unauthenticated"),
        ("malformed", Some("garbage".into()), "unauthenticated"),
        ("invented", Some(format!("tg_{}", "A".repeat(43))), "unauthenticated"),
        ("invented, with a mark", Some(format!("tg_{}", "A".repeat(64))), "unauthenticated"),
        ("logged out", Some(users.ended_token.clone()), "session-ended"),
    ];
    for name in ["revoked", "replaced", "disabled", "expelled", "deleted"] {
        let mut user = TestUser::new(name, cluster);
        user.register(server).await;
        let token = user.login(server).await;
        assert_eq!(used(&token).await.status, 200);
        let administer = async |action: fn(_) -> AdminAction| {
            let command = Command::Administer(action(user.account_id().parse().unwrap()));
            server.manager.node().propose(command.encode(), LONG).await.unwrap();
        };
        match name {
            "revoked" => {
                let other = user.login(server).await;
                server.send_request("POST", "/sessions/revoke-others", Some(&other), None).await;
            }
            "disabled" => administer(AdminAction::Disable).await,
            "expelled" => administer(AdminAction::EndSessions).await,
            "deleted" => administer(AdminAction::Delete).await,
            _ => {
                user.device = [0xaa; 16];
                user.login(server).await;
            }
        }
        let kind = if name == "deleted" { "unauthenticated" } else { "session-ended" };
        all.push((name, Some(token), kind));
    }
    let user = TestUser::new("expired", cluster);
    user.register(server).await;
    let (expired, end) = (user.login_for_a_second(server).await, unix_ms() + 1000);
    used(&expired).await;
    until("its second is over", async || unix_ms() > end).await;
    all.push((EXPIRED, Some(expired), "session-ended"));
    all
}

/// Returns the kind of refusal of a request about alice with bob's token; empty if the route shows
/// what all users may see, or concerns bob himself.
fn with_another_users_token(route: &Route) -> &'static str {
    match (route.method, route.path) {
        ("POST", "/heartbeat") | ("PUT", "/users/reconnect/{ip}/{username}") => "forbidden",
        ("POST", "/account/password" | "/account/erase") | ("DELETE", "/account") => {
            "bad-statement"
        }
        ("DELETE", "/sessions/{session_id}") => "not-found",
        ("GET", "/users/{username}" | "/accounts/{account_id}" | "/peers")
        | ("GET", "/account" | "/sessions")
        | ("GET", "/keys" | "/keys/checkpoint" | "/handovers/{account_id}")
        | ("DELETE", "/heartbeat")
        | ("POST", "/logout" | "/relays" | "/sessions/revoke-others") => "",
        (method, path) => panic!("{method} {path} is missing from this table"),
    }
}

async fn try_all_credentials(route: &Route) {
    let (_environment, server) = alone().await;
    let users = TestUsers::create(&server).await;
    let invalid = invalid_credentials(&server, &users).await;
    let path = path_of(route, &users).replace(&"0".repeat(32), &users.alice_session);
    let body = good_body(route, &users);
    let send = async |name: &str, token: Option<&str>, expected: &str| {
        let response = server.send_request(route.method, &path, token, body.clone()).await;
        let is_deleted = name == EXPIRED && response.kind() == "unauthenticated";
        let expected = if is_deleted && !expected.is_empty() { response.kind() } else { expected };
        let what = format!("{} {path}, {name}: {response:?}", route.method);
        assert_eq!(
            (response.kind(), response.status == 200),
            (expected, expected.is_empty()),
            "{what}"
        );
        assert!(response.status == 200 || route.problems().iter().any(|it| it.slug() == expected));
        response.body.to_string()
    };
    let alice = || {
        let (reader, id) = (server.manager.reader(), users.alice.account_id().parse().unwrap());
        (reader.account(&id).unwrap(), reader.sessions_of(&id).unwrap())
    };
    let (before, is_open) = (alice(), route.access == Access::Open);
    // Here the password is the credential, and the token names the login that is continued.
    if route.path == "/login/resume" {
        send("none", None, "unauthenticated").await;
        send("invented", Some(&format!("tg_{}", "A".repeat(64))), "session-ended").await;
        send("logged out", Some(&users.ended_token), "session-ended").await;
        let mut guess = users.alice.login_body();
        guess["password"] = "not her password".into();
        for token in [&users.alice_token, &users.bob_token] {
            let response =
                server.send_request("POST", &path, Some(token), Some(guess.clone())).await;
            assert_eq!(response.kind(), "wrong-credentials");
        }
        assert_eq!(alice(), before);
        send("her own", Some(&users.alice_token), "").await;
        return server.manager.shutdown().await.unwrap();
    }
    for (name, token, kind) in &invalid {
        send(name, token.as_deref(), if is_open { "" } else { kind }).await;
    }
    let kind = if is_open { "" } else { with_another_users_token(route) };
    let shown = send("another user's", Some(&users.bob_token), kind).await;
    if !is_open {
        let sealed = users.alice.register_body()["sealed_by_password"].to_string();
        assert!(!shown.contains(&sealed) && !shown.contains(&users.alice_session), "{shown}");
        assert_eq!(alice(), before, "{} {path} changed alice", route.method);
    }
    send("her own", Some(&users.alice_token), "").await;
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn each_route_serves_the_owner_of_a_live_session_and_no_other_credential() {
    for some in client_routes().chunks(6) {
        futures_util::future::join_all(some.iter().copied().map(try_all_credentials)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unknown_token_is_refused_without_the_other_managers() {
    let environment = TestEnvironment::new(3, LONG);
    let mut all = environment.start_all().await;
    let first = &all[leader(&all).await];
    let alice = TestUser::new("alice", first.manager.node().cluster_id());
    alice.register(first).await;
    // The first login sets the key, once all managers are known to support it.
    until("tokens are marked", async || {
        alice.login(first).await;
        first.manager.reader().token_key().unwrap().is_some()
    })
    .await;
    let gone = TestUser::new("gone", first.manager.node().cluster_id());
    gone.register(first).await;
    let forgotten = gone.login(first).await;
    let logged_in = unix_ms();
    until("time has passed", async || {
        alice.login(first).await;
        first.manager.reader().log_time_unix_ms() > logged_in
    })
    .await;
    let delete = Some(gone.delete_body(&gone.delete_statement()));
    first.send_request("DELETE", "/account", Some(&forgotten), delete).await.message();
    let old = alice.login(first).await;
    let alone = all.remove(0);
    assert_eq!(alone.send_request("GET", "/account", Some(&old), None).await.status, 200);
    alone.manager.shutdown().await.unwrap();
    drop(alone);
    let new = alice.login(&all[leader(&all).await]).await;
    for server in all {
        server.manager.halt().await;
    }

    let consensus_deadline = Duration::from_millis(100);
    let config = ManagerConfig { consensus_deadline, ..environment.config(1) };
    let alone = environment.start_with(config).await;
    let body = Some(json!({ "username": "alice" }));
    let beat =
        async |token| alone.send_request("POST", "/heartbeat", Some(token), body.clone()).await;
    let [unmarked, marked] = [43, 64].map(|length| format!("tg_{}", "A".repeat(length)));
    assert_eq!(beat(&unmarked).await.kind(), "unauthenticated");
    assert_eq!(beat(&marked).await.kind(), "unauthenticated");
    assert_eq!(beat(&forgotten).await.kind(), "unauthenticated");
    assert_eq!(beat(&new).await.kind(), "no-leader", "a real one may be newer than this manager");
    alone.manager.halt().await;
}
