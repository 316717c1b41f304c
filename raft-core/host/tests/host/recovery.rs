//! An operator's mistakes around backups and restores are refused or harmless.

use std::fs;

use serde_json::{Value, json};
use telegraph_test_support::until;

use crate::support::{Node, STORES, Site, operate, refused, send, three};

/// Writes the backup `file` of a lost cluster, with the note `a`.
async fn back_up_and_lose(site: &Site) {
    let node = site.start(0, 1, "").ready().await;
    node.add("a").await;
    site.ok("backup file --data-dir n0");
    drop(node);
    fs::remove_dir_all(site.path("n0")).unwrap();
}

/// Repeats a command until it succeeds and prints some words.
pub(crate) async fn until_said(site: &Site, arguments: &str, words: &str) {
    until(words, async || matches!(site.run(arguments), (0, text) if text.contains(words))).await;
}

async fn assert_held(site: &Site, node: &Node, nth: usize) {
    until_said(site, &format!("health --data-dir n{nth}"), "takes no writes").await;
    assert_eq!(send(node.get("/readyz")).await.0, 503);
    refused(node.post("commands", json!({"Add": "x"})), 503, "takes no writes").await;
}

#[tokio::test]
async fn the_backup_of_a_killed_node_has_its_last_write() {
    for store in STORES {
        let site = Site::new(store);
        site.start(0, 1, "").ready().await.add("last").await;
        site.ok("backup file --data-dir n0");
        site.ok(&format!("restore file {}", site.flags(1, 1)));
        assert_eq!(site.start(1, 1, "").ready().await.notes().await, json!(["last"]));
    }
}

#[tokio::test]
async fn a_restore_beside_a_running_cluster_is_refused_and_names_the_right_step() {
    let site = Site::new("memory");
    let [first, second, third] = three(&site, "").await;
    first.add("a").await;
    site.ok("backup file --data-dir n0");
    drop(third);
    fs::remove_dir_all(site.path("n2")).unwrap();
    first.add("b").await;
    let restore = format!("restore file {}", site.flags(2, 3));
    let refuses_with = |words: &str| {
        let (code, said) = site.run(&restore);
        assert!(code == 1 && said.contains("voters: 3; data up to T"), "{said}");
        said.contains(words)
    };
    until("the advice to join", async || refuses_with("with an empty data directory")).await;
    site.ends(&format!("{restore} --ca missing.pem"), 1, "needs --ca, --cert and --key");
    drop(second);
    until("the advice to recover", async || refuses_with("`recover`")).await;
    assert!(!site.path("n2").exists());

    site.ok(&format!("{restore} --ignore-other-clusters --no-hold"));
    let alone = site.start(2, 3, "").ready().await;
    alone.add("c").await;
    assert_eq!(alone.notes().await, json!(["a", "c"]));
    until_said(&site, "status --data-dir n2", "rival: another cluster").await;
}

#[tokio::test]
async fn nodes_that_were_each_restored_take_no_writes_until_one_has_a_majority() {
    let site = Site::new("tables");
    back_up_and_lose(&site).await;
    let empty = site.start(2, 3, "");
    until("the empty node", async || site.run("health --live --data-dir n2").0 == 0).await;
    for nth in [0, 1] {
        site.ends(&format!("restore file {}", site.flags(nth, 3)), 0, "until 2 of 3 nodes vote");
    }
    drop(empty);
    let mut first = site.start(0, 3, "");
    let second = site.start(1, 3, "");
    assert_held(&site, &first, 0).await;
    assert_held(&site, &second, 1).await;
    until_said(&site, "status --data-dir n0", "rival: another cluster").await;
    assert_eq!(first.notes().await, json!(["a"]));
    first.process.kill();
    first.process.start();
    assert_held(&site, &first, 0).await;

    drop(second);
    fs::remove_dir_all(site.path("n1")).unwrap();
    let second = site.start(1, 3, "").ready().await;
    second.add("b").await;
    let status: Value = serde_json::from_str(&site.ok("status --json --data-dir n1")).unwrap();
    assert_eq!(status["voters"]["voters"], 2);

    // The hold does not return when the voters become fewer.
    first = first.ready().await;
    operate(&site, "member remove n1 --data-dir n0").await;
    drop(second);
    first.process.kill();
    first.process.start();
    first.ready().await.add("c").await;
}

#[tokio::test]
async fn the_hold_lasts_when_a_node_that_has_joined_leads() {
    let site = Site::new("memory");
    back_up_and_lose(&site).await;
    site.ok(&format!("restore file {}", site.flags(0, 5)));
    let _first = site.start(0, 5, "");
    let second = site.start(1, 5, "--request-timeout 2s");
    until_said(&site, "status --data-dir n0", "voters: 2").await;
    operate(&site, "transfer n1 --data-dir n0").await;
    assert_held(&site, &second, 1).await;
    // A route of the application proposes without the gateway.
    assert_eq!(send(second.get("/add")).await, (200, json!("refused")));
    let _third = site.start(2, 5, "");
    let second = second.ready().await;
    assert_eq!(second.notes().await, json!(["a"]));
    until("the route's write", async || send(second.get("/add")).await.1 == "added").await;
}

#[tokio::test]
async fn a_member_ends_its_hold_when_the_leader_has_none() {
    let site = Site::new("memory");
    back_up_and_lose(&site).await;
    site.ok(&format!("restore file {}", site.flags(0, 5)));
    let first = site.start(0, 5, "");
    let second = site.start(1, 5, "");
    assert_held(&site, &second, 1).await;
    drop(first);
    let _first = site.start(0, 1, "--leader-priority 9");
    second.ready().await.add("b").await;
}

#[tokio::test]
async fn the_engines_own_entries_do_not_count_as_data_in_a_backup() {
    for store in STORES {
        let site = Site::new(store);
        let node = site.start(0, 1, "--idempotency-keys 777").ready().await;
        until("the entry with the limits", async || {
            send(node.get("/metrics")).await.1.to_string().contains("keys_limit 777")
        })
        .await;
        drop(node);
        site.ok("backup file --data-dir n0");
        site.ends("backups file", 0, "EMPTY");
    }
}
