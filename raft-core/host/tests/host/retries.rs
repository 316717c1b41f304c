//! Keys and positions after restores, new installations and upgrades.

use std::fs;

use serde_json::json;
use telegraph_test_support::until;

use crate::recovery::until_said;
use crate::support::{Node, STORES, Site, ok, patiently, refused};

async fn assert_foreign(node: &Node, position: &str) {
    refused(node.post(&format!("queries?at_least={position}"), json!("All")), 410, "gap").await;
    refused(node.get(&format!("/v1/changes?after={position}")), 410, "gap").await;
}

async fn restore(site: &Site, file: &str, lost: Node) -> Node {
    drop(lost);
    fs::remove_dir_all(site.path("n0")).unwrap();
    site.ok(&format!("restore {file} {}", site.flags(0, 1)));
    site.start(0, 1, "").ready().await
}

#[tokio::test]
async fn keys_and_positions_are_told_apart_after_restores_that_have_left_no_log() {
    let request = r#"{"Tag":{"from":"::1","tags":{"a":1,"é":2}}}"#;
    let respelt =
        "\u{feff} { \"Tag\": {\"tags\": {\"\\u00e9\": 2, \"a\": 1}, \"from\": \":\\u003a1\"}}\r\n";
    for store in STORES {
        let site = Site::new(store);
        let earlier = site.start(0, 1, "").ready().await.add("earlier").await;
        fs::remove_dir_all(site.path("n0")).unwrap();
        let node = site.start(0, 1, "").ready().await;
        let first = patiently(node.keyed("key", request)).await;
        site.ok("backup one --data-dir n0");
        let lost = node.add("lost").await;
        let node = restore(&site, "one", node).await;
        node.add("new").await;
        site.ok("backup two --snapshot --data-dir n0");
        let node = restore(&site, "two", node).await;

        assert_eq!(patiently(node.keyed("key", respelt)).await, first);
        refused(node.keyed("key", request.replace('2', "3")), 422, "key_reused").await;
        assert_foreign(&node, &earlier).await;
        assert_foreign(&node, &lost).await;
        let kept = first["position"].as_str().unwrap();
        ok(node.post(&format!("queries?at_least={kept}"), json!("All"))).await;
    }
}

#[tokio::test]
async fn the_hash_in_the_log_is_that_of_the_documented_form() {
    let site = Site::new("memory");
    let node = site.start(0, 1, "").ready().await;
    patiently(node.keyed("key", r#"{"Tag": {"x": [1.50, "\u000a\/"], "from": "::1"}}"#)).await;
    site.ok("backup file --with-log --data-dir n0");
    let canonical = r#"{"Tag":{"from":"::1","x":[1.50,"\n/"]}}"#;
    let hash = raft_core::command::KeyedRequest::new("any", canonical).hash.to_le_bytes();
    assert!(fs::read(site.path("file")).unwrap().windows(8).any(|bytes| bytes == hash));
}

#[tokio::test]
async fn the_switch_to_strict_mode_can_be_repeated_and_keeps_the_keys() {
    let site = Site::new("tables");
    let node = site.start(0, 1, "").ready().await;
    let before = node.add("a").await;
    for _ in 0..2 {
        site.ends("upgrade strict --data-dir n0", 0, "in strict mode");
    }
    assert_eq!(node.add("a").await, before);
}

#[tokio::test]
async fn a_standby_with_outdated_flags_shortens_no_key_but_the_voters_can() {
    let site = Site::new("memory");
    let shorter = "--idempotency-keys 200000 --idempotency-ttl 1m";
    let voter = site.start(0, 1, "").ready().await;
    let standby = site.start(1, 1, shorter).ready().await;
    until("the refusal", async || standby.log().contains("would lower them")).await;
    until_said(&site, "status --data-dir n0", "but the cluster has the defaults").await;
    drop(voter);
    let _voter = site.start(0, 1, shorter);
    standby.until_metric("raft_idempotency_keys_keep_seconds 60").await;
}

#[tokio::test]
async fn status_shows_that_a_snapshot_ends_the_rollback_and_a_backup_does_not() {
    let mut site = Site::new("memory");
    site.variables = vec![("RELEASE", "second")];
    let node = site.start(0, 1, "--backup-dir backups").ready().await;
    patiently(node.keyed("key", json!({"armed": false}))).await;
    until("the schedule", async || node.log().contains("made a backup")).await;
    site.ok("backup one --data-dir n0");
    site.ends("status --data-dir n0", 0, "rollback  possible to VERSION 1");
    site.ok("backup two --snapshot --data-dir n0");
    site.ends("status --data-dir n0", 0, "rollback  ended by a snapshot of VERSION 2");
    assert!(!site.ok("backups one").contains("FOREIGN"));
    site.variables.clear();
    site.ends("backups one", 0, "FOREIGN");
}
