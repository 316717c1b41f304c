//! What each caller sees, and what an application's own routes get from the host.

use raft_core_host::axum::http::Method;
use raft_core_host::testing::TestHost;
use raft_core_host::{Operation, Sample};
use serde_json::{Value, json};

use crate::tenants::{ALL, Add, Query, add, host, start, sum, until_metric};

#[tokio::test]
async fn a_tenant_sees_only_its_own_on_the_hosts_routes_and_on_the_applications() {
    let service = start("").await;
    let [acme, beta] = ["acme", "beta"].map(|name| service.caller(name, ALL));
    let auditor = service.caller("auditor", &["auditor", "changes"]);
    assert_eq!(beta.post("/add", &[7]).await.value::<u64>(), 7);
    assert_eq!(acme.command(&add("beta", 1)).await.status, 403);
    assert_eq!(acme.command(&add("acme", 2)).await.value::<u64>(), 2);
    for path in ["/v1/queries", "/v1/queries?wait=1s", "/ask"] {
        assert_eq!(acme.post(path, &sum("beta")).await.status, 403);
        assert_eq!(acme.post(path, &sum("acme")).await.body["value"]["1"], 2);
    }
    assert_eq!(acme.post("/ask?at_least=T9-I99", &sum("acme")).await.status, 410);
    assert_eq!(acme.get("/audit").await.status, 403);
    assert_eq!(auditor.get("/audit").await.status, 200);
    let seen = auditor.get("/events?after=T0-I0").feed().await.next().await.unwrap();
    assert_eq!(seen["command"], json!({"tenant": "beta", "amount": 7, "note": ""}));

    let mut feeds = Vec::new();
    for path in ["/v1/changes?after=T0-I0", "/events?after=T0-I0"] {
        feeds.push(acme.get(path).feed().await);
        assert_eq!(feeds.last_mut().unwrap().next().await.unwrap()["reply"], 2);
    }
    service.revoke("acme");
    assert_eq!(service.caller("acme", ALL).command(&add("acme", 1)).await.status, 200);
    for mut feed in feeds {
        assert_eq!(feed.next().await.unwrap()["code"], "unauthorized");
        assert_eq!(feed.next().await, None);
    }
    service.stop().await;
}

#[tokio::test]
async fn an_own_route_applies_its_commands_once_and_admits_what_it_has_done() {
    let service = start("").await;
    let acme = service.caller("acme", &["commands", "queries"]);
    let first = acme.post("/add", &[1, 2]).key("k").await;
    assert_eq!(first.value::<u64>(), 3);
    assert_eq!(acme.post("/add", &[1, 2]).key("k").await.body, first.body);
    for (path, amounts) in [("/add", [2, 1]), ("/add?wait", [1, 2]), ("/nested/add", [1, 2])] {
        assert_eq!(acme.post(path, &amounts).key("k").await.body["code"], "key_reused");
    }
    assert_eq!(acme.post("/add", &"one").await.body["code"], "bad_request");
    let early = acme.post("/add", &[0, 4]).await;
    assert_eq!((early.status.as_u16(), &early.body["may_have_happened"]), (503, &json!(false)));
    let late = acme.post("/add", &[4, 0]).await;
    assert_eq!((late.status.as_u16(), &late.body["may_have_happened"]), (504, &json!(true)));
    assert_eq!(acme.post("/ask", &sum("acme")).await.body["value"]["1"], 7);

    let one = add("acme", 1);
    assert_eq!(acme.post("/press-on", &[&one]).key("p").await.value::<u64>(), 8);
    assert_eq!(acme.post("/press-on", &[&one, &one]).key("p").await.body["code"], "key_reused");
    assert_eq!(acme.post("/ask", &sum("acme")).await.body["value"]["1"], 8);

    // After a failure, only a request without a key goes on.
    let after_a_refusal = [add("beta", 1), one];
    assert_eq!(acme.post("/press-on", &after_a_refusal).key("q").await.status, 403);
    assert_eq!(acme.post("/press-on", &after_a_refusal).await.value::<u64>(), 9);
    service.stop().await;
}

#[tokio::test]
async fn own_metrics_keep_a_callers_text_within_its_label_and_cannot_fail_the_page() {
    let service = start("").await;
    let auditor = service.caller("auditor", &["auditor", "commands", "metrics"]);
    auditor.command(&add("a\"} 1\nraft_is_leader \\", 5)).await.value::<u64>();
    until_metric(&auditor, r#"sum{of="a\"} 1\nraft_is_leader \\"} 5"#).await;
    until_metric(&auditor, r#"host_http_request_seconds_count{route="/v1/commands"} 1"#).await;
    service.stop().await;

    for broken in [
        host().metrics(async |_| Ok(vec![Sample::counter("raft_term", "Taken.", 1.0)])),
        host().metrics(async |_| panic!("a mistake in the metrics")),
    ] {
        let service = TestHost::start(broken, &[]).await;
        until_metric(&service.caller("acme", ALL), "host_application_metrics_up 0").await;
        service.stop().await;
    }
}

#[tokio::test]
async fn the_document_has_own_routes_wide_integers_and_no_boolean_schema() {
    let echo = Operation::new(Method::PUT, "/echo/{id}", "echo").parameter::<u32>("id");
    let host = host().operation(echo.body::<Vec<Value>>().json::<Add>());
    let service = TestHost::start(host, &[]).await;
    let document = service.caller("acme", &[]).get("/openapi.json").await.body;
    let echo = "/paths/~1echo~1{id}/put";
    let schema = "content/application~1json/schema";
    for (pointer, expected) in [
        ("/paths/~1add/post/parameters/0/name".into(), json!("Idempotency-Key")),
        ("/components/schemas/HostChange/properties/time_unix_ms/format".into(), json!("int64")),
        ("/components/schemas/Add-AsWritten/properties/amount/format".into(), json!("int64")),
        (format!("{echo}/parameters/0/in"), json!("path")),
        (format!("{echo}/parameters/0/schema/format"), json!("int64")),
        (format!("{echo}/requestBody/{schema}/items"), json!({})),
        (
            format!("{echo}/responses/200/{schema}/$ref"),
            json!("#/components/schemas/Add-AsWritten"),
        ),
    ] {
        assert_eq!(document.pointer(&pointer), Some(&expected), "{pointer}");
    }
    service.stop().await;
}

#[tokio::test]
async fn queries_on_tables_run_beside_each_other() {
    let service = start("--table-cache-bytes 1MB --table-buffer-bytes 4MB").await;
    let acme = service.caller("acme", ALL);
    let (one, other) = tokio::join!(acme.query(&Query::Meet), acme.query(&Query::Meet));
    assert_ne!(one.value::<Value>(), other.value::<Value>());
    service.stop().await;
}
