//! No caller can use up what all share.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;

use serde_json::json;
use telegraph_test_support::until_some;

use crate::program::LARGE_BYTES;
use crate::support::{Feed, Node, Site, ok, refused, send};

fn connect(site: &Site, request: &str) -> TcpStream {
    let mut stream = TcpStream::connect((site.ip, 18000)).unwrap();
    stream.write_all(request.as_bytes()).unwrap();
    stream
}

#[tokio::test]
async fn one_address_gets_half_of_the_feeds_and_requests() {
    let site = Site::new("memory");
    let mut node = site.dev("--max-feeds 4 --max-requests 4 --request-timeout 1h").await;
    let feeds =
        [Feed::open(node.get("/v1/changes")).await, Feed::open(node.get("/v1/changes")).await];
    refused(node.get("/v1/changes"), 503, "too many open feeds").await;
    let _hanging = ["hang", "hang", "wait"]
        .map(|it| connect(&site, &format!("GET /{it} HTTP/1.1\r\nhost: localhost\r\n\r\n")));
    let (further, probe) = (node.get("/who"), node.get("/readyz"));

    node.client = site.client([127, 0, 1, 1]);
    node.until_metric("host_http_requests 2\n").await;
    refused(further, 503, "too many open requests").await;
    ok(probe).await;
    let mut feed = Feed::open(node.get("/v1/changes")).await;
    assert_eq!(node.add("a").await, feed.next().await.1["position"]);
    drop(feeds);
    node.until_metric("host_http_feeds 1\n").await;
}

#[tokio::test]
async fn idle_connections_give_way_to_callers_and_end_no_feed() {
    let site = Site::new("memory");
    let mut node = site.dev("--max-connections 8").await;
    let mut feed = Feed::open(node.get("/v1/changes")).await;
    let _idle = [(); 100].map(|()| connect(&site, ""));
    node.client = site.client([127, 0, 1, 1]);
    assert_eq!(node.add("a").await, feed.next().await.1["position"]);
    node.until_metric("host_http_connections 5\n").await;
}

#[tokio::test]
async fn large_answers_that_are_not_read_give_way_to_one_that_is() {
    let site = Site::new("memory");
    let node = site.dev("").await;
    let mut unread = Vec::new();
    for _ in 0..2 {
        unread.push(node.get("/large").send().await.unwrap().error_for_status().unwrap());
    }
    node.add("small answers need no room").await;

    let ask = async || node.get("/large").send().await.unwrap().error_for_status().ok();
    let answer = until_some("room for another", ask).await;
    assert_eq!(answer.bytes().await.unwrap().len(), LARGE_BYTES);

    let mut closed = 0;
    for answer in unread {
        closed += usize::from(answer.bytes().await.is_err());
    }
    assert!(closed > 0);
}

#[tokio::test]
async fn bodies_and_handlers_are_bounded() {
    let site = Site::new("memory");
    let node = site.dev("--tokens tokens --request-timeout 500ms").await;
    for (token, length, status) in
        [("other", 10, "401"), (&site.token, 10, "408"), (&site.token, (1 << 20) + 1, "413")]
    {
        let headers = format!("authorization: Bearer {token}\r\ncontent-length: {length}");
        let stream = connect(
            &site,
            &format!("POST /v1/commands HTTP/1.1\r\nhost: localhost\r\n{headers}\r\n\r\n"),
        );
        let line = BufReader::new(stream).lines().next().unwrap().unwrap();
        assert!(line.contains(status), "{line}");
    }
    assert_eq!(send(node.get("/hang")).await.1["code"], "outcome_unknown");
    assert_eq!(node.notes().await, json!([]));
}

#[tokio::test]
async fn a_full_table_of_keys_refuses_new_ones_without_waiting_for_the_timeout() {
    let site = Site::new("memory");
    let node = site.dev("--idempotency-keys 1 --request-timeout 30m").await;
    node.until_metric("raft_idempotency_keys_limit 1\n").await;
    let first = node.add("a").await;
    let both = "--idempotency-keys and --idempotency-ttl";
    refused(node.keyed("b", json!({"Add": "b"})), 503, both).await;
    assert_eq!(node.add("a").await, first);
}

/// Waits for a line of the log with these words, and checks its level and that it names both flags.
async fn logs(node: &Node, level: &str, words: &str) {
    let find = async || node.log().lines().find(|line| line.contains(words)).map(str::to_owned);
    let line = until_some(words, find).await;
    for part in [level, "--idempotency-keys", "--idempotency-ttl"] {
        assert!(line.contains(part), "{line}");
    }
}

#[tokio::test]
async fn a_node_logs_the_rate_of_keys_that_its_flags_allow_and_warns_if_they_lower_it() {
    for (ttl, level, rate) in [("", "WARN", 277), ("--idempotency-ttl 5m", "INFO", 3333)] {
        let site = Site::new("memory");
        let node = site.dev(&format!("--idempotency-keys 1000000 {ttl}")).await;
        logs(&node, level, &format!("allow {rate} new idempotency keys a second")).await;
    }
}

#[tokio::test]
async fn a_node_warns_before_its_table_of_keys_is_full_and_again_when_it_is() {
    let site = Site::new("memory");
    let node = site.dev("--idempotency-keys 4").await;
    node.until_metric("raft_idempotency_keys_limit 4\n").await;
    for note in ["a", "b", "c"] {
        node.add(note).await;
    }
    logs(&node, "WARN", "is three quarters full").await;

    // Both copies get the reply, although the first takes the last place.
    let (last, copy) = tokio::join!(node.add("d"), node.add("d"));
    assert_eq!(last, copy);
    logs(&node, "WARN", "is full, so new keys are refused").await;
}
