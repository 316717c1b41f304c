//! Queries that wait until their answer changes.

use raft_core_host::testing::TestHost;
use serde_json::{Value, json};
use telegraph_test_support::until;

use crate::support::{Site, operate, patiently, refused, send, three};
use crate::tenants::{ALL, add, host, start, sum, until_metric};

fn waiting(time: &str, last: &Value) -> String {
    format!("?wait={time}&hash={}", last["hash"].as_str().unwrap())
}

#[tokio::test]
async fn a_query_waits_for_its_own_change_and_takes_no_slot_from_requests() {
    let service = start("--max-requests 1").await;
    let [acme, beta] = ["acme", "beta"].map(|name| service.caller(name, ALL));
    let ask = |parameters: &str| acme.post(&format!("/v1/queries{parameters}"), &sum("acme"));
    assert_eq!(ask("").await.body.get("hash"), None);
    let first = ask("?wait=5m").await.body;
    assert_eq!(ask(&waiting("10ms", &first)).await.body["hash"], first["hash"]);
    let without_wait = waiting("", &first).replace("wait=&", "");
    for wrong in ["?wait=11m", "?wait=soon", "?wait=1s&hash=T1-I1", &without_wait] {
        assert_eq!(ask(wrong).await.status, 400, "{wrong}");
    }

    let all = [(); 50].map(|()| tokio::spawn(ask(&waiting("10m", &first)).into_future()));
    let goal = tokio::spawn(acme.post("/reach", &5).into_future());
    until_metric(&acme, "host_http_waits 51").await;
    beta.command(&add("beta", 1)).await.value::<u64>();
    acme.command(&add("acme", 0)).await.value::<u64>();
    acme.command(&add("acme", 3)).await.value::<u64>();
    until_metric(&acme, "host_http_waits 1").await;
    for waiter in all {
        assert_eq!(waiter.await.unwrap().body["value"]["1"], 3);
    }
    acme.command(&add("acme", 3)).await.value::<u64>();
    assert_eq!(goal.await.unwrap().value::<u64>(), 6);
    service.stop().await;
}

#[tokio::test]
async fn a_large_body_may_ask_but_not_wait() {
    let site = Site::new("memory");
    let node = site.dev("").await;
    let padded = format!("\"All\"{}", " ".repeat(64 << 10));
    patiently(node.post("queries", &padded)).await;
    refused(node.post("queries?wait=1s", &padded), 413, "64 KiB").await;
}

#[tokio::test]
async fn a_wait_outlasts_the_time_of_a_handler() {
    let service = TestHost::start(host(), &["--request-timeout=500ms"]).await;
    let acme = service.caller("acme", ALL);
    until("a whole wait", async || {
        let first = acme.post("/ask?wait=1s", &sum("acme")).await;
        let path = || format!("/ask{}", waiting("2100ms", &first.body));
        first.status == 200 && acme.post(&path(), &sum("acme")).await.status == 200
    })
    .await;
    service.stop().await;
}

#[tokio::test]
async fn a_revocation_and_a_stop_end_the_waits() {
    let service = start("").await;
    let callers = ["acme", "beta"].map(|name| service.caller(name, ALL));
    let [revoked, stopped] = callers.each_ref().map(|caller| {
        [caller.post("/reach", &1), caller.get("/stay")].map(|it| tokio::spawn(it.into_future()))
    });
    until_metric(&callers[0], "host_http_waits 2").await;
    until_metric(&callers[0], "host_http_requests 2").await;
    service.revoke("acme");
    for request in revoked {
        assert_eq!(request.await.unwrap().body["code"], "unauthorized");
    }
    service.stop().await;
    for request in stopped {
        assert_eq!(request.await.unwrap().body["code"], "unavailable");
    }
}

#[tokio::test]
async fn a_wait_misses_no_change_across_a_failover_and_ends_without_a_quorum() {
    let site = Site::new("memory");
    let [leader, second, third] = three(&site, "").await;
    operate(&site, "transfer n0 --data-dir n1").await;
    let first = patiently(leader.post("queries?wait=1s", json!("All"))).await;
    let path = format!("queries{}", waiting("10m", &first));
    let failover = async {
        second.until_metric("host_http_waits 1\n").await;
        drop(leader);
        third.add("a").await;
    };
    let (changed, ()) = tokio::join!(patiently(second.post(&path, json!("All"))), failover);
    assert_eq!(changed["value"], json!(["a"]));
    assert_eq!(patiently(third.post(&path, json!("All"))).await["hash"], changed["hash"]);

    let at = changed["position"].as_str().unwrap();
    let path = format!("queries{}&at_least={at}", waiting("10m", &changed));
    drop(third);
    assert_eq!(send(second.post(&path, json!("All"))).await.1["code"], "unavailable");

    // A standard EventSource would give up for good at status 503.
    let feed = || second.get("/v1/changes").header("last-event-id", at);
    assert_eq!(send(feed()).await.0, 503);
    let (status, events) = send(feed().header("accept", "text/event-stream")).await;
    assert_eq!(status, 200);
    assert!(events.as_str().unwrap().starts_with(&format!("retry: 1000\nid: {at}\nevent: end\n")));
}
