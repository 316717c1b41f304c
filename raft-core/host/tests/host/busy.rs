//! A service whose own tasks keep its runtime busy.

use std::sync::OnceLock;
use std::time::Duration;

use futures_util::future::join_all;
use raft_core::membership::Role;
use raft_core::{NodeBuilder, TypedNode};
use raft_core_host::embedded::Running;
use telegraph_test_support::{PATIENCE, until, until_some};
use tokio::runtime::Handle;
use tokio::task::{JoinSet, spawn_blocking};

use crate::embedded::{Total, operator, ready, settings};
use crate::support::Site;

/// Requests with a synchronous step each. Together they take twice as long as a failover.
async fn burst() {
    let request = async || std::thread::sleep(Duration::from_millis(10));
    JoinSet::from_iter((0..400).map(|_| request())).join_all().await;
}

#[tokio::test]
async fn the_load_of_a_service_costs_no_leadership() {
    let site = Site::new("memory");
    let mut all = Vec::new();
    for nth in 0..3 {
        let settings = settings(&site, nth).set("bootstrap-expect", "3");
        all.push(operator().start(settings, |it| it.start::<Total>()).await.unwrap());
    }
    for running in &all {
        ready(running.node()).await;
    }
    let leads = |it: &&Running<TypedNode<Total>>| it.node().status().role == Role::Leader;
    let leader = until_some("a leader", async || all.iter().find(leads)).await.node();
    let term = leader.status().term;

    let (written, ()) = tokio::join!(leader.propose(&1, PATIENCE), burst());
    written.unwrap();
    leader.propose(&1, PATIENCE).await.unwrap();
    assert_eq!(leader.status().term, term);
}

#[tokio::test]
async fn a_node_whose_threads_were_blocked_reports_it_in_status() {
    let site = Site::new("memory");
    let threads = OnceLock::new();
    let start = |builder: NodeBuilder| {
        threads.set(Handle::current()).unwrap();
        builder.start::<Total>()
    };
    let running = operator().start(settings(&site, 0), start).await.unwrap();
    ready(running.node()).await;

    let threads = threads.get().unwrap();
    until("the report", async || {
        let block = |_| threads.spawn(async { std::thread::sleep(Duration::from_secs(4)) });
        join_all((0..threads.metrics().num_workers()).map(block)).await;
        // The node notices it at its next look.
        tokio::time::sleep(Duration::from_millis(500)).await;
        running.node().node().task_errors().is_failing("runtime")
    })
    .await;
    let status = spawn_blocking(move || site.run("status --data-dir n0")).await.unwrap().1;
    assert!(status.contains("n0  runtime: the node's async runtime was blocked"), "{status}");
}

#[tokio::test]
async fn a_pause_of_the_whole_process_is_not_blamed_on_the_runtime() {
    let site = Site::new("memory");
    let node = site.start(0, 1, "").ready().await;
    // A busy machine may really hold up the runtime while the node starts.
    let warnings_at_start = node.log().matches("runtime was blocked").count();
    node.process.signal("STOP");
    burst().await;
    node.process.signal("CONT");

    let node = node.ready().await;
    node.add("afterwards").await;
    let log = node.log();
    assert_eq!(log.matches("runtime was blocked").count(), warnings_at_start, "{log}");
}
