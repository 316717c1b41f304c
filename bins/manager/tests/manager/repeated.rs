//! Requests whose answers were lost, sent again at another manager.

use std::time::Duration;

use serde_json::Value;

use crate::harness::{TestEnvironment, TestManager, TestResponse, read_response, shut_down};
use crate::user::TestUser;

/// Sends a request, with a key or a token if it needs one.
async fn send(
    server: &TestManager,
    (method, path): (&str, &str),
    token: Option<&str>,
    key: Option<&str>,
    body: &Value,
) -> TestResponse {
    let request = server.client.request(method.parse().unwrap(), format!("{}{path}", server.base));
    let mut request = request.json(body);
    if let Some(key) = key {
        request = request.header("idempotency-key", key);
    }
    if let Some(token) = token {
        request = request.bearer_auth(token);
    }
    read_response(request.send().await.unwrap()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_asked_again_is_done_once() {
    let environment = TestEnvironment::new(3, Duration::from_secs(600));
    let all = environment.start_all().await;
    let mut alice = TestUser::new("alice", all[0].manager.node().cluster_id());
    alice.register(&all[0]).await;

    let login = ("POST", "/login");
    let body = alice.login_body();
    let (one, two) = (Some("a random key, one"), Some("a random key, two"));
    let mut tokens = Vec::new();
    for (server, key) in [(0, one), (1, one), (2, two)] {
        let answer = send(&all[server], login, None, key, &body).await;
        tokens.push(answer.message()["token"].as_str().unwrap().to_owned());
    }
    assert!(tokens[0] == tokens[1] && tokens[1] != tokens[2]);
    let mut other_device = body.clone();
    other_device["device_id"] = "f".repeat(32).into();
    let answer = send(&all[0], login, None, two, &other_device).await;
    assert_ne!(answer.message()["token"], tokens[2], "the same key for another login");
    let short = send(&all[0], login, None, Some("guessable"), &body).await;
    assert_eq!(short.kind(), "malformed", "{short:?}");
    let answer = send(&all[1], login, None, None, &body).await;
    let token = answer.message()["token"].as_str().unwrap().to_owned();

    let (token, change) = (Some(token.as_str()), ("POST", "/account/password"));
    let body = alice.password_body("another password", &alice.password_statement(1));
    for server in &all {
        let answer = send(server, change, token, None, &body).await;
        assert_eq!(answer.status, 200, "{answer:?}");
    }
    alice.password = "another password".into();
    alice.login(&all[1]).await;

    let (delete, body) = (("DELETE", "/account"), alice.delete_body(&alice.delete_statement()));
    let stranger = format!("tg_{}", "A".repeat(43));
    let unknown = send(&all[2], delete, Some(&stranger), None, &body).await;
    assert_eq!(unknown.status, 401, "{unknown:?}");
    for server in &all {
        let answer = send(server, delete, token, None, &body).await;
        assert_eq!(answer.status, 200, "{answer:?}");
    }
    shut_down(all).await;
}
