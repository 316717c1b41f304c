//! Metrics, the operators' port, the language of replies, and the OpenAPI document.

use std::collections::BTreeSet;
use std::process::Command;

use serde_json::Value;
use telegraph_service::certs::SERVER_NAME;
use telegraph_service::internal::{routes, unix_ms};
use telegraph_service::testing::tls;
use telegraph_service::{BackupSchedule, LoginLimit, ManagerConfig};
use telegraph_test_support::until;

use crate::cases::{TestUsers, good_body, path_of};
use crate::harness::{LONG, TestEnvironment, alone, alone_with, client, read_response};
use crate::user::TestUser;

/// Returns the rows of the table in the documentation for a page of metrics.
fn rows_of(page: &str) -> impl Iterator<Item = String> {
    page.split("# HELP ").skip(1).map(|family| {
        let mut lines = family.lines();
        let (name, help) = lines.next().unwrap().split_once(' ').unwrap();
        let kind = lines.next().unwrap().rsplit(' ').next().unwrap();
        let labels = lines.filter_map(|line| line.split_once('{')).flat_map(|(_, labels)| {
            labels.split("\",").filter_map(|label| Some(label.split_once("=\"")?.0))
        });
        let labels: BTreeSet<&str> = labels.filter(|label| *label != "le").collect();
        let labels = Vec::from_iter(labels).join(", ");
        format!("| `{name}` | {kind} | {labels} | {help} |")
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn the_documented_metrics_are_those_of_the_page() {
    let (environment, mut all) = (TestEnvironment::new(3, LONG), Vec::new());
    for id in environment.ids() {
        let directory = environment.directory.path().join(format!("backups-{id}"));
        let mut config = environment.config(id);
        config.backups.local = Some(BackupSchedule { directory, every: LONG, keep: 1 });
        all.push(environment.start_with(config).await);
    }
    all[0].wait_until_ready().await;
    TestUser::new("alice", all[0].manager.node().cluster_id()).register(&all[0]).await;
    let documented = include_str!("../../../../docs/operating/metrics.md").lines();
    let documented: BTreeSet<&str> = documented.filter(|line| line.starts_with("| `")).collect();
    // Some appear only at a leader, or with the first backup.
    let mut missing = documented.clone();
    until("all documented metrics have appeared", async || {
        for server in &all {
            let page = server.manager.metrics().unwrap();
            for row in rows_of(&page) {
                assert!(
                    documented.contains(row.as_str()),
                    "docs/operating/metrics.md lacks\n{row}"
                );
                missing.remove(row.as_str());
            }
        }
        missing.is_empty()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn operators_with_a_port_of_their_own_alone_see_metrics_and_version() {
    let operations_listen = Some("127.0.0.1:0".parse().unwrap());
    let (environment, server) =
        alone_with(|config| config.operations_listen = operations_listen).await;
    let address = server.manager.operations_addr().unwrap();
    let operator = client(tls(environment.authority.ca_pem(), None), address);
    let get = async |path: &str| {
        let request = operator.get(format!("https://{SERVER_NAME}:{}{path}", address.port()));
        let theirs = read_response(request.send().await.unwrap()).await;
        (theirs, server.send_request("GET", path, None, None).await)
    };
    for (path, statuses) in
        [("/metrics", (200, 404)), ("/readyz", (200, 200)), ("/peers", (404, 401))]
    {
        let (operators, clients) = get(path).await;
        assert_eq!((operators.status, clients.status), statuses, "{path}");
    }
    let (operators, clients) = get("/cluster").await;
    assert_eq!(operators.message()["version"], env!("CARGO_PKG_VERSION"));
    assert_eq!(clients.message()["version"], "");
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn sentences_are_in_the_language_that_the_caller_prefers() {
    let (_environment, server) = alone().await;
    let TestUsers { alice, alice_token, .. } = TestUsers::create(&server).await;
    for (language, expected) in [
        (
            "de, en;q=0.9, es;q=0.8",
            ["logged in", "heartbeat received", "address announced", "Not found"],
        ),
        (
            "es-CU",
            ["Login exitoso", "heartbeat recibido", "IP actualizada exitosamente", "No encontrado"],
        ),
    ] {
        let moved = alice.reconnect_body(9, &alice.address_statement("127.0.0.1:9"));
        let requests = [
            ("POST", "/login", alice.login_body(), "/message/text"),
            ("POST", "/heartbeat", alice.heartbeat_body(), "/message/text"),
            ("PUT", "/users/reconnect/127.0.0.1/alice", moved, "/message"),
            ("POST", "/nowhere", Value::Null, "/title"),
        ];
        for ((method, path, body, pointer), expected) in requests.into_iter().zip(expected) {
            let request =
                server.client.request(method.parse().unwrap(), server.base.clone() + path);
            let request = request.header("accept-language", language).bearer_auth(&alice_token);
            let response = request.json(&body).send().await.unwrap();
            assert_eq!(response.headers()["vary"], "accept-language");
            assert_eq!(read_response(response).await.body.pointer(pointer).unwrap(), expected);
        }
    }
    server.manager.shutdown().await.unwrap();
}

/// Checks that objects have exactly the fields of their schemas, at every depth.
fn assert_fields(value: &Value, schema: &Value, document: &Value) {
    let named = schema["$ref"].as_str().map(|name| document.pointer(&name[1..]).unwrap());
    let schema = named.unwrap_or(schema);
    if let Some(fields) = schema["properties"].as_object() {
        let found: BTreeSet<_> = value.as_object().unwrap().keys().collect();
        assert_eq!(found, fields.keys().collect());
        fields.iter().for_each(|(name, schema)| assert_fields(&value[name], schema, document));
    }
    for item in value.as_array().into_iter().flatten() {
        assert_fields(item, &schema["items"], document);
    }
}

/// The fuzzer cannot sign or guess a password, and never sees some of these replies.
#[tokio::test(flavor = "multi_thread")]
async fn replies_have_the_documented_fields() {
    let (_environment, server) = alone().await;
    let users = TestUsers::create(&server).await;
    let document = server.send_request("GET", "/openapi.json", None, None).await.body;
    for route in routes().iter().filter(|route| route.reply.starts_with(char::is_uppercase)) {
        let (path, body) = (path_of(route, &users), good_body(route, &users));
        let token = match route.path {
            // Only the newest login can be resumed.
            "/login/resume" => users.alice.login(&server).await,
            _ => users.alice_token.clone(),
        };
        let reply = server.send_request(route.method, &path, Some(&token), body).await;
        let responses = &document["paths"][route.path][route.method.to_lowercase()]["responses"];
        let schema = &responses["200"]["content"]["application/json"]["schema"];
        assert!(schema.is_object(), "{path}");
        assert_fields(&reply.body, schema, &document);
    }
    server.manager.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs schemathesis, which fuzz_api.sh installs"]
#[allow(clippy::print_stdout, reason = "the seed repeats a run")]
async fn the_openapi_document_describes_what_a_fuzzer_sees() {
    let program = std::env::var("SCHEMATHESIS").expect("fuzz_api.sh names the program");
    let seed = std::env::var("SEED").unwrap_or_else(|_| unix_ms().to_string());
    println!("SEED={seed} repeats this run");
    let (environment, unlimited) = (TestEnvironment::new(1, LONG), u32::MAX);
    let limit = LoginLimit { burst: unlimited, ..LoginLimit::default() };
    let config =
        ManagerConfig { login_limit: limit, network_limit: limit, ..environment.config(1) };
    let server = environment.start_with(config).await;
    server.wait_until_ready().await;
    let users = TestUsers::create(&server).await;
    let settings = include_str!("../schemathesis.toml");
    std::fs::write(environment.directory.path().join("schemathesis.toml"), settings).unwrap();
    // The requests that end the session come last.
    let ending = "^/(logout|sessions/.*)$";
    for (filter, seconds) in [("--exclude-path-regex", "30"), ("--include-path-regex", "5")] {
        let mut fuzzer = Command::new(&program);
        fuzzer.current_dir(&environment.directory).env("TOKEN", &users.alice_token);
        fuzzer.args(["run", &format!("https://{}/openapi.json", server.manager.rest_addr())]);
        fuzzer.args(["--seed", &seed, filter, ending, "--max-time", seconds]);
        let status = tokio::task::block_in_place(|| fuzzer.status()).unwrap();
        assert!(status.success(), "SEED={seed} repeats this run");
    }
    server.manager.shutdown().await.unwrap();
}
