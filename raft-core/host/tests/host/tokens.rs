//! Who may call what.

use std::fs;

use serde_json::json;
use telegraph_test_support::until;

use crate::support::{Feed, Site, ok, refused, send};

#[tokio::test]
async fn a_running_node_follows_its_tokens_and_certificates() {
    let site = Site::new("memory");
    let mut node = site.start(0, 1, "").ready().await;
    let (mut feed, saved) = (
        Feed::open(node.get("/v1/changes")).await,
        fs::read_to_string(site.path("tokens")).unwrap(),
    );
    let hash = saved.split_whitespace().last().unwrap();
    refused(node.client.get(format!("{}/who", node.url)).bearer_auth(hash), 401, "as a hash").await;
    let next = site.ok("token add all --another --tokens tokens");
    let (next, note) = next.split_once('\n').unwrap();
    assert!(note.contains("commands,queries,changes,metrics"), "{note}");
    site.ok("token revoke all --older --tokens tokens");
    assert_eq!(feed.next().await.1["code"], "unauthorized");
    refused(node.get("/who"), 401, "does not know").await;
    let with_next = || node.client.get(format!("{}/who", node.url)).bearer_auth(next);
    ok(node.client.get(format!("{}/metrics", node.url)).bearer_auth(next)).await;
    assert_eq!(ok(with_next()).await, "all");
    site.ok("token revoke all --tokens tokens");
    until("no token is left", async || send(with_next()).await.0 == 401).await;
    fs::write(site.path("tokens"), format!("\u{feff}# shop\r\nbroken\r\n{}\r\n", saved.trim()))
        .unwrap();
    until("the token is back", async || send(node.get("/who")).await.0 == 200).await;
    // The tokens take effect before the error is logged.
    until("the broken line is named", async || node.log().contains("line 2")).await;

    for step in ["Step 1", "Step 2", "Step 3"] {
        site.ends("certs rotate", 0, step);
    }
    node.client = site.client([127, 0, 0, 1]);
    assert_eq!(node.ready().await.notes().await, json!([]));
}

#[tokio::test]
async fn a_line_with_a_comma_after_its_name_is_revoked_too() {
    let site = Site::new("memory");
    let line = fs::read_to_string(site.path("tokens")).unwrap();
    fs::write(site.path("tokens"), line.replace(' ', ",") + &line).unwrap();
    site.ok("token revoke all --tokens tokens");
    assert_eq!(fs::read_to_string(site.path("tokens")).unwrap(), "");
}

#[tokio::test]
async fn a_web_page_cannot_call_a_development_node() {
    let site = Site::new("memory");
    let node = site.dev("").await;
    for (name, value) in
        [("host", "example.org:8000"), ("origin", "https://example.org"), ("origin", "null")]
    {
        refused(node.post("commands", json!({"Add": "a"})).header(name, value), 403, "localhost")
            .await;
    }
    assert_eq!(node.notes().await, json!([]));
}
