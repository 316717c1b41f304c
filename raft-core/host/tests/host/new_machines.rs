//! A service moves to machines with other names, by orderly stops alone.

use futures_util::future::join_all;
use serde_json::{Value, json};

use crate::support::{Node, Site};

/// Starts three voters, and then three standbys of which the first never votes.
async fn old_and_new(site: &Site) -> (Vec<Node>, Vec<Node>) {
    let start = |nth| {
        let more = if nth == 3 { "--stays-learner" } else { "" };
        let flags = format!("--tokens tokens --stop-wait 1h --dead-after 1h {more}");
        site.serve("https", nth, &format!("{flags} {}", site.flags(nth, 3))).ready()
    };
    let old = join_all([0, 1, 2].map(start)).await;
    old[0].add("before").await;
    (old, join_all([3, 4, 5].map(start)).await)
}

fn voters(site: &Site) -> String {
    let list: Value = serde_json::from_str(&site.ok("member list --json --data-dir n4")).unwrap();
    let voters = list["members"].as_array().unwrap().iter().filter(|it| it["votes"] == true);
    voters.map(|it| it["name"].as_str().unwrap()).collect()
}

#[tokio::test]
async fn a_vote_is_passed_only_when_a_stop_would_lose_the_quorum() {
    let site = Site::new("memory");
    let (mut old, new) = old_and_new(&site).await;

    assert!(old[0].process.terminate().success());
    new[1].add("one has gone").await;
    assert_eq!(voters(&site), "n0n1n2");

    assert!(old[1].process.terminate().success());
    assert!(old[2].process.terminate().success());
    new[1].add("after").await;
    assert_eq!(new[1].notes().await, json!(["before", "one has gone", "after"]));
    assert_eq!(voters(&site), "n2n4n5");
}

#[tokio::test]
async fn voters_that_are_stopped_together_leave_in_turn() {
    let site = Site::new("memory");
    let (mut old, new) = old_and_new(&site).await;

    // A machine without power refuses no connection, and only stays silent.
    old[0].process.signal("STOP");
    old[1..].iter().for_each(|node| node.process.signal("TERM"));
    for node in &mut old[1..] {
        assert_eq!(node.exit_code().await, Some(0));
    }
    new[1].add("after").await;
    assert_eq!(new[2].notes().await, json!(["before", "after"]));
}
