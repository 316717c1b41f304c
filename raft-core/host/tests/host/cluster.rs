//! The life of a cluster, in memory and in tables.

use std::fs;

use telegraph_test_support::{until};
use futures_util::future::join_all;
use serde_json::{Value, json};

use crate::support::{Feed, Node, STORES, Site, ok, refused, send};

async fn three(site: &Site, flags: &str) -> [Node; 3] {
    let nodes = join_all([0, 1, 2].map(|nth| site.start(nth, 3, flags).ready())).await;
    nodes.try_into().ok().unwrap()
}

/// Repeats an operator's command, which an election can interrupt.
async fn operate(site: &Site, arguments: &str) {
    until(arguments, async || site.run(arguments).0 == 0).await;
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
async fn members_are_added_replaced_and_rejoin_with_their_tables() {
    let site = Site::new("tables");
    let [first, mut second, third] = three(&site, "").await;
    first.add("a").await;
    let standby = site.start(3, 3, "").ready().await;
    site.ends("status --data-dir n3", 0, "standby");
    operate(&site, "member replace n1 n3 --data-dir n3").await;
    assert_eq!(second.exit_code().await, Some(4));

    // As in Swarm, the node moves to a machine with an empty volume, and later comes back.
    drop(third);
    fs::rename(site.path("n2"), site.path("left")).unwrap();
    let moved = site.start(2, 3, "").ready().await;
    until("the moved node has the vote", async || {
        let status: Value =
            serde_json::from_str(&site.run("status --json --data-dir n0").1).unwrap();
        status["voters"] == json!({"voters": 3, "answering": 3, "spare": 1})
    })
    .await;
    drop(moved);
    standby.add("b").await;
    fs::remove_dir_all(site.path("n2")).unwrap();
    fs::rename(site.path("left"), site.path("n2")).unwrap();
    let back = site.start(2, 3, "").ready().await;
    assert_eq!(back.notes().await, json!(["a", "b"]));
    assert_eq!(ok(back.get("/who")).await, "all");
    assert!(back.log().contains("joins again"));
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
