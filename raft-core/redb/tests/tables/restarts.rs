//! Regular restarts postpone no snapshot, although they replay nothing.

use raft_core::{Config, Node};
use raft_core_redb::Store;
use telegraph_test_support::until;

use super::bank::Bank;
use super::member::{TIMEOUT, UNUSED};

/// Runs a member several times. Each run writes so many commands of this size, which the tables
/// refuse. Returns the node of the last run.
async fn restarted(
    directory: &std::path::Path,
    adjust: fn(&mut Config),
    runs: usize,
    [count, bytes]: [usize; 2],
) -> Node {
    let mut last: Option<Node> = None;
    for _ in 0..runs {
        if let Some(node) = last.take() {
            node.shutdown().await.unwrap();
        }
        let builder = Node::builder(1).data_dir(directory).member(1, UNUSED).allow_plaintext();
        let bank = Store::<Bank>::new().start(builder.configure(adjust)).await.unwrap();
        bank.bootstrap().await.unwrap();
        for _ in 0..count {
            bank.node().propose(vec![0xff; bytes], TIMEOUT).await.unwrap();
        }
        last = Some(bank.node().clone());
    }
    last.unwrap()
}

#[tokio::test]
async fn the_default_thresholds_count_the_log_of_earlier_runs() {
    let directory = tempfile::tempdir().unwrap();
    let node = restarted(directory.path(), |_| {}, 3, [24, 1_000_000]).await;
    until("a snapshot", async || node.status().snapshot.is_some()).await;
}

#[tokio::test]
async fn the_log_is_purged_by_its_size_although_no_run_reaches_the_threshold() {
    let directory = tempfile::tempdir().unwrap();
    let adjust = |config: &mut Config| config.snapshot_after_bytes = 1 << 20;
    let node = restarted(directory.path(), adjust, 12, [6, 100_000]).await;
    let is_purged =
        |line: &str| line.strip_prefix("raft_purged_index ").is_some_and(|it| it != "0");
    until("a purge", async || node.metrics().lines().any(is_purged)).await;
}
