//! The life of a cluster, in memory and in tables.

use std::fs;

use serde_json::{Value, json};
use telegraph_test_support::until;

use crate::support::{Site, ok, operate, three};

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
