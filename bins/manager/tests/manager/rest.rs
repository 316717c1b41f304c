//! Every route with every kind of invalid input, and valid requests to a single manager.

use serde_json::json;
use telegraph_relay::{Relay, RelayConfig, RelayKey};
use telegraph_service::internal::{Access, ProblemKind, Route, routes};

use crate::cases::{Case, TestUsers, good_body, path_of, specific_cases};
use crate::harness::{
    LONG, TestEnvironment, TestManager, TestResponse, alone, client_routes, leader, read_response,
    shut_down,
};
use crate::user::TestUser;

/// Invalid request as it is sent, and the expected kind of failure.
struct Bad {
    name: String,
    method: &'static str,
    path: String,
    token: Option<String>,
    content_type: Option<&'static str>,
    body: Vec<u8>,
    expect: ProblemKind,
}

/// Returns the invalid requests that apply to all routes of this sort.
fn common(route: &Route, users: &TestUsers) -> Vec<Bad> {
    let token = (route.access == Access::Session).then(|| users.alice_token.clone());
    let good = good_body(route, users).map(|body| body.to_string().into_bytes());
    let bad = |name: &str, expect| Bad {
        name: name.into(),
        method: route.method,
        path: path_of(route, users),
        token: token.clone(),
        content_type: Some("application/json"),
        body: good.clone().unwrap_or_default(),
        expect,
    };
    let mut all = vec![Bad {
        path: format!("{}?{}", path_of(route, users), "x".repeat(2000)),
        ..bad("a long query", ProblemKind::TooLarge)
    }];
    if route.access == Access::Session {
        let with = |name: &str, token: Option<&str>, expect| Bad {
            token: token.map(str::to_owned),
            ..bad(name, expect)
        };
        let unknown = format!("tg_{}", "A".repeat(43));
        all.push(with("no token", None, ProblemKind::Unauthenticated));
        all.push(with("no token at all", Some("garbage"), ProblemKind::Unauthenticated));
        all.push(with("nobody's token", Some(&unknown), ProblemKind::Unauthenticated));
        all.push(with("an ended token", Some(&users.ended_token), ProblemKind::SessionEnded));
    }
    let Some(good) = &good else { return all };
    let with = |name: &str, body: &[u8], expect| Bad { body: body.to_vec(), ..bad(name, expect) };
    let mut more: serde_json::Value = serde_json::from_slice(good).unwrap();
    more["more"] = json!(1);
    let padded = format!("{}{}", String::from_utf8_lossy(good), " ".repeat(70_000));
    let deep = "[".repeat(10_000);
    all.push(with("no body", b"", ProblemKind::Malformed));
    all.push(with("no JSON", b"{", ProblemKind::Malformed));
    all.push(with("no text", &[0xff; 40], ProblemKind::Malformed));
    all.push(with("no object", b"[]", ProblemKind::Malformed));
    all.push(with("no field", b"{}", ProblemKind::Malformed));
    all.push(with("another type", b"{\"username\":1,\"port\":\"a\"}", ProblemKind::Malformed));
    all.push(with("an unknown field", more.to_string().as_bytes(), ProblemKind::Malformed));
    all.push(with("much nesting", deep.as_bytes(), ProblemKind::Malformed));
    all.push(with("too much", padded.as_bytes(), ProblemKind::TooLarge));
    let others = [None, Some("text/plain"), Some("application/json; charset=utf-16")];
    for content_type in others {
        all.push(Bad {
            content_type,
            ..bad("another content type", ProblemKind::UnsupportedMediaType)
        });
    }
    all
}

fn specific(route: &Route, users: &TestUsers) -> Vec<Bad> {
    let bad = |case: Case| Bad {
        name: case.name.into(),
        method: route.method,
        path: case.path,
        token: case.token,
        content_type: case.body.as_ref().map(|_| "application/json"),
        body: case.body.map(|body| body.to_string().into_bytes()).unwrap_or_default(),
        expect: case.expect,
    };
    specific_cases(route, users).into_iter().map(bad).collect()
}

async fn send(server: &TestManager, bad: &Bad) -> TestResponse {
    let method = bad.method.parse().unwrap();
    let mut request = server.client.request(method, format!("{}{}", server.base, bad.path));
    if let Some(token) = &bad.token {
        request = request.bearer_auth(token);
    }
    if let Some(content_type) = bad.content_type {
        request = request.header("content-type", content_type);
    }
    read_response(request.body(bad.body.clone()).send().await.unwrap()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn each_route_refuses_each_kind_of_bad_input_and_changes_nothing() {
    let (_environment, server) = alone().await;
    let users = TestUsers::create(&server).await;
    let mut tried = 0;
    for route in routes() {
        for bad in common(route, &users).into_iter().chain(specific(route, &users)) {
            let name = format!("{} {}, {}", route.method, bad.path, bad.name);
            let name: String = name.chars().take(200).collect();
            // Covers the state and the log position: invalid input is refused before it reaches the
            // log.
            let before = server.manager.reader().digest().unwrap();
            let response = send(&server, &bad).await;
            assert_eq!(response.kind(), bad.expect.slug(), "{name}: {response:?}");
            assert_eq!(response.status, bad.expect.status().as_u16(), "{name}");
            assert_eq!(response.content_type, "application/problem+json", "{name}");
            assert!(response.body["request_id"].is_string(), "{name}");
            assert!(route.problems().contains(&bad.expect), "{name}: not in the route's table");
            assert_eq!(
                before,
                server.manager.reader().digest().unwrap(),
                "{name} changed something"
            );
            tried += 1;
        }
    }
    assert!(tried > 180, "only {tried} were tried");
    // Valid requests succeed, so the others failed because of their input, not of how they were
    // sent.
    for route in client_routes() {
        if route.path == "/account" && route.method == "DELETE" {
            continue;
        }
        let token = (route.access == Access::Session).then_some(users.bob_token.as_str());
        if route.request.is_none() && route.method == "GET" {
            let response = server.send_request("GET", &path_of(route, &users), token, None).await;
            assert_eq!(response.status, 200, "{}: {response:?}", route.path);
        }
    }
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn other_methods_and_other_paths_are_refused_as_problems() {
    let (_environment, server) = alone().await;
    let users = TestUsers::create(&server).await;
    for route in client_routes() {
        let path = path_of(route, &users);
        for method in ["GET", "POST", "PUT", "DELETE", "PATCH"] {
            let known = routes().iter().any(|r| r.path == route.path && r.method == method);
            if known {
                continue;
            }
            let response = server.send_request(method, &path, Some(&users.alice_token), None).await;
            // `/users/reconnect/…` and `/users/…` differ in length, so no other route can match.
            assert_eq!(response.kind(), "method-not-allowed", "{method} {path}: {response:?}");
            assert_eq!(response.status, 405);
        }
    }
    for path in ["/", "/users", "/users/", "/Register", "/register/", "/../etc", "/%2e%2e"] {
        let response = server.send_request("GET", path, None, None).await;
        assert_eq!((response.status, response.kind()), (404, "not-found"), "{path}");
    }
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_newest_login_wins_and_the_older_one_is_told() {
    let (_environment, server) = alone().await;
    let mut alice = TestUser::new("alice", server.manager.node().cluster_id());
    let first = alice.register_and_connect(&server).await;
    alice.device = [0xaa; 16];
    let second = alice.login(&server).await;
    let refused = server.send_request("GET", "/account", Some(&first), None).await;
    assert_eq!(refused.kind(), "session-ended");
    assert!(refused.body["detail"].as_str().unwrap().contains("newer login"), "{refused:?}");
    let sessions = server.send_request("GET", "/sessions", Some(&second), None).await;
    let sessions = sessions.message().as_array().unwrap();
    assert_eq!(sessions.len(), 1);
    assert_eq!(sessions[0]["current"], true);
    let name = sessions[0]["session_id"].as_str().unwrap();
    let others = server.send_request("POST", "/sessions/revoke-others", Some(&second), None).await;
    assert_eq!(others.status, 200);
    let revoked =
        server.send_request("DELETE", &format!("/sessions/{name}"), Some(&second), None).await;
    assert_eq!(revoked.status, 200, "{revoked:?}");
    let refused = server.send_request("GET", "/account", Some(&second), None).await;
    assert_eq!(refused.kind(), "session-ended", "{refused:?}");
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn who_never_logs_out_can_still_log_in() {
    let (_environment, server) = alone().await;
    let alice = TestUser::new("alice", server.manager.node().cluster_id());
    let mut tokens = vec![alice.register_and_connect(&server).await];
    for _ in 0..40 {
        tokens.push(alice.login(&server).await);
    }
    let (first, last) = (tokens.first().unwrap(), tokens.last().unwrap());
    let live = server.send_request("GET", "/sessions", Some(last), None).await;
    assert_eq!(live.message().as_array().unwrap().len(), 32);
    assert_eq!(
        server.send_request("GET", "/account", Some(first), None).await.kind(),
        "session-ended"
    );
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn who_is_online_is_told_a_page_at_a_time() {
    let (_environment, server) = alone().await;
    let mut token = String::new();
    for name in ["carol", "alice", "bob"] {
        token = TestUser::new(name, server.manager.node().cluster_id())
            .register_and_connect(&server)
            .await;
    }
    let (mut seen, mut path) = (Vec::new(), "/peers?limit=2".to_owned());
    loop {
        let page = server.send_request("GET", &path, Some(&token), None).await;
        let page = page.message();
        let names = page["peers"].as_array().unwrap().iter();
        seen.extend(names.map(|peer| peer["username"].as_str().unwrap().to_owned()));
        let Some(next) = page["next"].as_str() else { break };
        path = format!("/peers?limit=2&after={next}");
    }
    assert_eq!(seen, ["alice", "bob", "carol"]);
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn somebody_watched_is_told_of_once() {
    let (_environment, server) = alone().await;
    let alice = TestUser::new("alice", server.manager.node().cluster_id());
    let token = alice.register_and_connect(&server).await;
    let body = json!({ "username": "alice", "watch": vec!["alice"; 100] });
    let beat = server.send_request("POST", "/heartbeat", Some(&token), Some(body)).await;
    assert_eq!(beat.message()["watched"].as_array().unwrap().len(), 1);
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn who_guesses_passwords_is_slowed_down_known_name_or_not() {
    let (_environment, server) = alone().await;
    let alice = TestUser::new("alice", server.manager.node().cluster_id());
    alice.register(&server).await;
    let mut answers = Vec::new();
    for name in ["alice", "mallory"] {
        let mut body = alice.login_body();
        body["username"] = json!(name);
        body["password"] = json!("wrong");
        let mut texts = Vec::new();
        let limited = loop {
            let response = server.send_request("POST", "/login", None, Some(body.clone())).await;
            texts.push((response.status, response.body["detail"].clone()));
            if response.status == 429 {
                break response;
            }
            assert_eq!(response.kind(), "wrong-credentials");
            assert!(texts.len() <= 250, "never slowed down");
        };
        assert_eq!(limited.kind(), "too-many-requests");
        texts.dedup();
        answers.push(texts);
    }
    let (known, unknown) = (&answers[0][0], &answers[1][0]);
    assert_eq!(known, unknown, "nothing tells a known name from an unknown one");
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_are_named_and_operations_answered() {
    let (_environment, server) = alone().await;
    let get = |path: &str| server.client.get(format!("{}{path}", server.base));
    let given = get("/livez").header("x-request-id", "mine-1").send().await.unwrap();
    assert_eq!(given.headers()["x-request-id"], "mine-1");
    let bad = get("/livez").header("x-request-id", "mine 1").send().await.unwrap();
    assert_eq!(bad.headers()["x-request-id"].len(), 32);
    let refused = get("/account").header("x-request-id", "mine-2").send().await.unwrap();
    assert_eq!(read_response(refused).await.body["request_id"], "mine-2");
    let ready = read_response(get("/readyz?verbose").send().await.unwrap()).await;
    assert!(ready.body.as_str().unwrap().starts_with("[+]running node 1\n"), "{ready:?}");
    let cluster = server.send_request("GET", "/cluster", None, None).await;
    assert_eq!(cluster.message()["managers"], json!([server.manager.rest_addr().to_string()]));
    assert_eq!(cluster.message()["leader"], 1);
    let document = read_response(get("/openapi.json").send().await.unwrap()).await;
    assert_eq!(document.body["openapi"], "3.1.0");
    assert_eq!(get("/metrics").send().await.unwrap().status(), 404);
    let metrics = server.manager.metrics().unwrap();
    for line in ["raft_", "telegraph_accounts 0", "route=\"/livez\",status=\"200\""] {
        assert!(metrics.contains(line), "{line} in {metrics}");
    }
    server.manager.shutdown().await.unwrap();
    assert!(get("/livez").send().await.is_err(), "a stopped manager does not answer");
}

#[tokio::test(flavor = "multi_thread")]
async fn alerts_and_dashboard_ask_for_metrics_that_exist() {
    // A manager that is alone has no metrics of its peers.
    let environment = TestEnvironment::new(3, LONG);
    let all = environment.start_all().await;
    let server = &all[leader(&all).await];
    let mut config = RelayConfig::at("127.0.0.1:0".parse().unwrap());
    config.operations_listen = None;
    let relay = Relay::bind(config, &RelayKey::generate().unwrap()).unwrap();
    let page = server.manager.metrics().unwrap() + &relay.metrics();
    for file in ["alerts.yml", "alerts_test.yml", "dashboard.json"] {
        let path = format!("{}/../../deploy/monitoring/{file}", env!("CARGO_MANIFEST_DIR"));
        let queries = std::fs::read_to_string(path).unwrap();
        let words = queries.split(|it: char| !it.is_ascii_alphanumeric() && it != '_');
        let is_metric = |word: &&str| word.starts_with("raft_") || word.starts_with("telegraph_");
        for name in words.filter(is_metric).map(|name| name.trim_end_matches("_bucket")) {
            // These appear with the first request, and the first backup.
            let is_late = ["http_request_seconds", "last_backup", "upload", "archive"]
                .iter()
                .any(|it| name.contains(it));
            assert!(is_late || page.contains(&format!("# TYPE {name} ")), "{name} in {file}");
        }
    }
    shut_down(all).await;
}
