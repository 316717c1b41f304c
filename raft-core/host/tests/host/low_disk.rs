//! A volume that runs low while the log is large.

use serde_json::json;
use telegraph_test_support::until;

use crate::mounted::{MIB, Room};
use crate::support::{Node, STORES, Site, ok, refused, send};

/// Starts a node with 35 MB of such commands in its log, and leaves 4 % of its volume free.
async fn cramped(site: &Site, command: &str) -> (Room, Node) {
    let room = Room::mount(&site.path("n0"), 200 * MIB);
    let node = site.start(0, 1, "--request-timeout 2m").ready().await;
    node.add("a").await;
    let large = format!("{{\"{command}\":\"{}\"}}", "x".repeat(1_000_000));
    for _ in 0..35 {
        assert_eq!(send(node.post("commands", &large)).await.0, 200);
    }
    room.fill(8 * MIB);
    (room, node)
}

#[tokio::test]
#[ignore = "needs root: .ci/run root-tests"]
async fn a_node_with_a_small_state_purges_its_log_and_takes_writes_again() {
    for store in STORES {
        let site = Site::new(store);
        let (room, mut node) = cramped(&site, "Echo").await;
        until("space from the log", async || room.free_bytes() > 20 * MIB).await;
        node.add("b").await;
        node.process.kill();
        node.process.start();
        assert_eq!(node.ready().await.notes().await, json!(["a", "b"]));
    }
}

#[tokio::test]
#[ignore = "needs root: .ci/run root-tests"]
async fn a_state_that_does_not_fit_refuses_all_but_the_command_that_shrinks_it() {
    let site = Site::new("memory");
    let (room, node) = cramped(&site, "Add").await;
    until("the attempt", async || node.log().contains("does not fit")).await;
    site.ends("status --data-dir n0", 0, "changes are refused");
    refused(node.post("commands", json!({"Add": "b"})), 503, "low disk").await;
    node.until_metric("raft_snapshots_without_room_total 0").await;
    ok(node.keyed("clear", json!("Clear"))).await;
    until("space from the log", async || room.free_bytes() > 20 * MIB).await;
    node.add("b").await;
}
