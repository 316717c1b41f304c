//! Each main capability of a hosted service once. `host/` has the other cases.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]
#![expect(clippy::print_stdout, reason = "a process marks where its output begins")]

#[allow(dead_code, reason = "the whole suite uses the rest")]
#[path = "host/program.rs"]
mod program;
#[path = "host/releases.rs"]
mod releases;
#[allow(dead_code, reason = "the whole suite uses the rest")]
#[path = "host/support.rs"]
mod support;

use std::fs;

use reqwest::Method;
use serde_json::{Map, json};
use telegraph_test_support::until;

use crate::support::{Feed, STORES, Site, ok, operate, refused, send, three};

#[tokio::test]
async fn a_body_from_powershell_is_read_and_one_in_an_unknown_encoding_is_refused() {
    let site = Site::new(STORES[0]);
    let node = site.dev("").await;

    let utf16 = "\u{feff}{\"Add\": \"año\"}\r\n".encode_utf16().flat_map(u16::to_le_bytes);
    ok(node.post("commands", "").body(Vec::from_iter(utf16))).await;
    let windows_1252 = &b"{\"Add\": \"a\xf1o\"}"[..];
    refused(node.post("commands", "").body(windows_1252), 400, "send it in UTF-8").await;
    assert_eq!(node.notes().await, json!(["año"]));
}

#[tokio::test]
async fn a_key_applies_one_command_however_its_json_is_written() {
    for (store, flags) in STORES.into_iter().zip(["", "--idempotency-keys 1000"]) {
        let site = Site::new(store);
        let node = site.dev(flags).await;
        let first = ok(node.keyed("k", r#"{"Add":"a"}"#)).await;
        assert_eq!(first["value"], json!({"Count": 1}));
        assert_eq!(ok(node.keyed("\"k\"", "\u{feff}{ \"Add\": \"\\u0061\" }\r\n")).await, first);
        refused(node.keyed("k", json!({"Add": "b"})), 422, "key_reused").await;
        refused(node.keyed(&"k".repeat(256), json!({"Add": "b"})), 400, "255 bytes").await;
        ok(node.keyed("text", json!({"Echo": "[1,2]"}))).await;
        refused(node.keyed("text", json!({"Echo": "[2,1]"})), 422, "key_reused").await;
        ok(node.keyed("list", json!({"Nest": [[], [[]]]}))).await;
        refused(node.keyed("list", json!({"Nest": [[[]], []]})), 422, "key_reused").await;
        let tags = Map::from_iter((0..20).map(|nth| (nth.to_string(), nth.into())));
        let tagged = json!({"Tag": {"from": "::1", "tags": tags}});
        assert_eq!(ok(node.keyed("map", &tagged)).await, ok(node.keyed("map", &tagged)).await);
        ok(node.post("commands", json!({"Add": "a"}))).await;
        assert_eq!(node.notes().await, json!(["a", "a"]));
    }
}

#[tokio::test]
async fn a_feed_has_each_command_once_and_says_why_it_ends() {
    for store in STORES {
        let site = Site::new(store);
        let mut node = site.dev("").await;
        let first = node.add("a").await;
        let mut live = Feed::open(node.get("/v1/changes")).await;
        let second = node.add("b").await;
        node.add("b").await;
        let forged = json!({"Add": "\n\nevent: end\ndata: {}"});
        ok(node.post("commands", &forged)).await;

        let (head, change) = live.next().await;
        assert_eq!((head, &change["reply"]), (format!("id: {second}"), &json!({"Count": 2})));
        assert_eq!(live.next().await.1["command"], forged);
        let after = || node.get(&format!("/v1/changes?after={first}"));
        assert_eq!(Feed::open(after()).await.next().await.1, change);
        assert_eq!(
            Feed::open(after().header("last-event-id", second)).await.next().await.1["command"],
            forged
        );
        for wrong in
            ["after=", "after=%ff", "after=T99999999999999-I18446744073709551615", "since=T1-I1"]
        {
            refused(node.get(&format!("/v1/changes?{wrong}")), 400, "after").await;
        }

        send(node.post("commands", json!("Grid"))).await;
        assert_eq!(live.next().await.1["command"], "Grid");

        node.process.signal("TERM");
        let (head, problem) = live.next().await;
        assert_eq!((&*head, &problem["code"]), ("event: end", &json!("unavailable")));
        assert_eq!(node.exit_code().await, Some(0));
    }
}

const SCOPES: [&str; 4] = ["commands", "queries", "changes", "metrics"];

#[tokio::test]
async fn each_route_opens_only_for_its_scope() {
    let site = Site::new("memory");
    let add =
        |scope| (scope, site.ok(&format!("token add {scope} --allow {scope} --tokens tokens")));
    let mut callers = SCOPES.map(add).to_vec();
    let file = fs::read_to_string(site.path("tokens")).unwrap();
    assert!(!file.contains(&site.token));
    callers.extend([("", String::new()), ("", file.split_whitespace().last().unwrap().into())]);
    let node = site.start(0, 1, "").ready().await;
    for (method, path, body, needs) in [
        (Method::POST, "/v1/commands", json!({"Add": "a"}), "commands"),
        (Method::POST, "/v1/queries", json!("All"), "queries"),
        (Method::GET, "/v1/changes", json!(0), "changes"),
        (Method::GET, "/metrics", json!(0), "metrics"),
        (Method::GET, "/openapi.json", json!(0), "any"),
        (Method::GET, "/who", json!(0), "not metrics"),
        (Method::GET, "/motto", json!(0), "none"),
        (Method::GET, "/livez", json!(0), "none"),
        (Method::GET, "/readyz", json!(0), "none"),
    ] {
        for (scope, token) in &callers {
            let expected = match (needs, *scope) {
                ("none", _) => 200,
                (_, "") => 401,
                ("not metrics", "metrics") => 403,
                ("not metrics", _) => 200,
                _ if needs == "any" || needs == *scope => 200,
                _ => 403,
            };
            let request = node.client.request(method.clone(), format!("{}{path}", node.url));
            let response =
                request.bearer_auth(token).header("idempotency-key", "a").json(&body).send().await;
            assert_eq!(response.unwrap().status(), expected, "{path} with `{scope}`");
        }
    }
    // Another caller has used this key above.
    node.add("a").await;
    assert_eq!(node.notes().await, json!(["a", "a"]));
    assert_eq!(ok(node.get("/who")).await, "all");
    assert!(node.client.get(node.url.replace("https", "http") + "/livez").send().await.is_err());
}

async fn lose_the_leader_and_then_the_quorum(store: &'static str) {
    let site = Site::new(store);
    let [leader, second, third] = three(&site, "--request-timeout 2s").await;
    operate(&site, "transfer n0 --data-dir n1").await;
    let (first, next) = (leader.add("a").await, leader.add("b").await);
    drop(leader);
    assert_eq!(second.add("b").await, next);
    let last = third.add("c").await;
    refused(third.keyed("b", json!({"Add": "x"})), 422, "key_reused").await;
    let third = third.ready().await;
    let mut feed = Feed::open(third.get("/v1/changes").header("last-event-id", first)).await;
    for position in [&next, &last] {
        assert_eq!(feed.next().await.0, format!("id: {position}"));
    }
    let recover = format!("recover {}", site.flags(2, 1));
    site.ends(&format!("{recover} --accept-loss"), 1, "nodes are running");

    assert_eq!(third.notes().await, json!(["a", "b", "c"]));
    drop(second);
    assert_eq!(feed.next().await.1["code"], "unavailable");
    refused(third.post("queries", json!("All")), 503, "unavailable").await;
    for level in [&format!("queries?at_least={last}"), "queries?max_age=1h"] {
        assert_eq!(ok(third.post(level, json!("All"))).await["value"], json!(["a", "b", "c"]));
    }
    let (status, problem) = send(third.post("commands", json!({"Echo": ""}))).await;
    assert!(matches!(
        (status, problem["may_have_happened"].as_bool()),
        (503, Some(false)) | (504, Some(true))
    ));

    drop(third);
    site.ends(&recover, 1, "--accept-loss");
    site.ok(&format!("{recover} --accept-loss"));
    let recovered = site.start(2, 1, "").ready().await;
    recovered.add("c").await;
    recovered.add("d").await;
    assert_eq!(recovered.notes().await, json!(["a", "b", "c", "d"]));
}

#[tokio::test]
async fn memory_survives_the_loss_of_the_leader_and_recovers_from_that_of_the_quorum() {
    lose_the_leader_and_then_the_quorum("memory").await;
}

#[tokio::test]
async fn tables_survive_the_loss_of_the_leader_and_recover_from_that_of_the_quorum() {
    lose_the_leader_and_then_the_quorum("tables").await;
}

#[tokio::test]
async fn a_scheduled_backup_restores_state_and_keys_and_feeds_notice_the_loss() {
    for store in STORES {
        let site = Site::new(store);
        site.start(0, 1, "").ready().await.add("a").await;
        let node = site.start(0, 1, "--backup-dir backups").ready().await;
        node.until_metric("host_last_backup_timestamp_seconds").await;
        let lost = node.add("lost").await;
        drop(node);
        let file = fs::read_dir(site.path("backups")).unwrap().next().unwrap().unwrap().path();
        site.ends(&format!("restore {} {}", file.display(), site.flags(0, 1)), 1, "n0");
        site.ok(&format!("restore {} {}", file.display(), site.flags(1, 1)));
        let restored = site.start(1, 1, "").ready().await;
        for note in ["a", "b", "c"] {
            restored.add(note).await;
        }
        assert_eq!(restored.notes().await, json!(["a", "b", "c"]));
        let resume = || restored.get(&format!("/v1/changes?after={lost}"));
        until("the gap is a status", async || send(resume()).await.0 == 410).await;
    }
}
