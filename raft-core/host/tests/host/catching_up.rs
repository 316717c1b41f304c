//! A voter that returns and has not caught up yet.

use std::fs;

use futures_util::future::join_all;
use telegraph_test_support::until;

use crate::support::{Site, send};

#[tokio::test]
async fn a_voter_that_catches_up_is_alive_but_unready_and_is_waited_for() {
    let site = Site::new("memory");
    let start = |nth| {
        let flags = format!("--tokens tokens --stop-wait 1h {}", site.flags(nth, 3));
        site.serve("https", nth, &flags)
    };
    let mut nodes = join_all([0, 1, 2].map(|nth| start(nth).ready())).await;
    nodes.remove(2).process.kill();
    nodes[0].add("held").await;
    nodes[0].notes().await;
    nodes[1].notes().await;

    fs::write(site.path("hold"), "").unwrap();
    let behind = start(2);
    let is_alive = async || behind.get("/livez").send().await.is_ok_and(|it| it.status() == 200);
    until("its start", is_alive).await;
    let health = || site.run("health --data-dir n2");
    until("its reason", async || matches!(health(), (3, why) if why.contains("catching up"))).await;
    assert_eq!(send(behind.get("/readyz")).await.0, 503);
    assert!(is_alive().await);
    site.ok("health --live --data-dir n2");
    let can_restart = |name| site.run(&format!("member can-restart {name} --data-dir n0"));
    until("the refusal", async || can_restart("n1").1.ends_with("n2 is catching up")).await;
    until("the permission", async || can_restart("n2").0 == 0).await;

    nodes[1].process.signal("TERM");
    until("the wait", async || nodes[1].log().contains("the quorum needs this node")).await;
    nodes[0].add("meanwhile").await;
    nodes[1].process.assert_running();

    fs::remove_file(site.path("hold")).unwrap();
    assert_eq!(nodes[1].exit_code().await, Some(0));
    behind.ready().await.add("afterwards").await;
}

#[tokio::test]
async fn a_voter_that_has_only_just_fallen_behind_lets_no_other_restart() {
    let site = Site::new("memory");
    let start = |nth| site.serve("https", nth, &format!("--tokens tokens {}", site.flags(nth, 3)));
    let nodes = join_all([0, 1, 2].map(|nth| start(nth).ready())).await;
    let can_restart = |name| site.run(&format!("member can-restart {name} --data-dir n0"));
    until("the permission", async || can_restart("n1").0 == 0).await;
    until("the leader", async || site.run("transfer n0 --data-dir n0").0 == 0).await;

    // For some seconds, the voter still calls itself caught up.
    fs::write(site.path("hold-n2"), "").unwrap();
    nodes[0].add("held").await;
    let (code, why) = can_restart("n1");
    assert!(code == 3 && why.ends_with("n2 is catching up"), "{why}");

    fs::remove_file(site.path("hold-n2")).unwrap();
    until("the permission", async || can_restart("n1").0 == 0).await;
}
