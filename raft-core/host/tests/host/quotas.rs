//! The limits of each token. All callers have one address, as behind a proxy.

use futures_util::future::join_all;
use raft_core_host::testing::{TestHost, TestResponse};
use telegraph_test_support::until;
use tokio::time::Instant;

use crate::tenants::{ALL, add, host, start, until_metric};

#[track_caller]
fn assert_limited(response: TestResponse, flag: &str) {
    assert_eq!(response.status, 429, "{}", response.body);
    assert!(response.body["detail"].as_str().unwrap().ends_with(flag), "{}", response.body);
    assert_eq!(response.body["may_have_happened"], false);
    assert!(response.headers["retry-after"].to_str().unwrap().parse::<u8>().unwrap() > 0);
}

#[tokio::test]
async fn a_token_has_its_share_of_requests_waits_and_feeds_and_metrics_always_answer() {
    let service =
        start("--token-requests 1 --token-waits 1 --token-feeds 1 --max-requests 4").await;
    let [acme, beta] = ["acme", "beta"].map(|name| service.caller(name, ALL));
    let feed = acme.get("/events").feed().await;
    assert_limited(acme.get("/v1/changes").await, "--token-feeds");
    beta.get("/v1/changes").feed().await;
    let again = acme.get("/v1/changes").header("accept", "text/event-stream");
    let mut again = again.header("last-event-id", "T0-I0").feed().await;
    assert_eq!(again.next().await.unwrap()["code"], "too_many_requests");
    drop(feed);
    acme.get("/v1/changes").feed().await;

    tokio::spawn(acme.post("/reach", &9).into_future());
    until_metric(&acme, "host_http_waits 1").await;
    assert_limited(acme.post("/reach", &9).await, "--token-waits");

    tokio::spawn(acme.get("/stay").into_future());
    until_metric(&acme, "host_http_requests 1").await;
    assert_limited(service.caller("acme", ALL).command(&add("acme", 1)).await, "--token-requests");
    assert_eq!(beta.command(&add("beta", 1)).await.status, 200);

    tokio::spawn(beta.get("/stay").into_future());
    until_metric(&acme, "host_http_requests 2").await;
    assert_eq!(service.caller("third", ALL).get("/stay").await.status, 503);
    assert_eq!(acme.get("/livez").await.status, 200);
    until_metric(&acme, r#"host_http_token_refusals_total{limit="requests"} 1"#).await;
    service.stop().await;
}

#[tokio::test]
async fn a_flood_gets_its_rate_and_no_more() {
    let service = start("--token-rate 2").await;
    let [acme, beta] = ["acme", "beta"].map(|name| service.caller(name, &["auditor"]));
    let began = Instant::now();
    let flood = join_all((0..500).map(|_| acme.get("/audit").into_future())).await;
    let (admitted, refused): (Vec<_>, _) = flood.into_iter().partition(|it| it.status == 200);
    assert!((2..=2 + began.elapsed().as_millis() as usize / 500).contains(&admitted.len()));
    refused.into_iter().for_each(|it| assert_limited(it, "--token-rate"));
    assert_eq!(beta.get("/audit").await.status, 200);
    until("the next turn", async || acme.get("/audit").await.status == 200).await;
    service.stop().await;
}

#[tokio::test]
async fn a_token_has_its_share_of_keys_and_can_always_retry() {
    let service = TestHost::start(host(), &["--token-keys=2", "--request-timeout=4m"]).await;
    let [acme, beta] = ["acme", "beta"].map(|name| service.caller(name, ALL));
    for (key, sum) in [("a", 1), ("a", 1), ("a", 1), ("b", 2), ("a", 1), ("b", 2)] {
        assert_eq!(acme.command(&add("acme", 1)).key(key).await.value::<u64>(), sum);
    }
    for _ in 0..2 {
        assert_limited(acme.command(&add("acme", 1)).key("c").await, "--token-keys");
    }
    assert_eq!(acme.command(&add("acme", 5)).key("a").await.body["code"], "key_reused");
    assert_eq!(acme.command(&add("acme", 1)).await.value::<u64>(), 3);
    assert_eq!(beta.command(&add("beta", 1)).key("c").await.status, 200);
    service.stop().await;
}
