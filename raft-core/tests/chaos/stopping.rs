//! Shutdowns that fail or hang.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use raft_core::error::StopReason;
use raft_core::internal::testing::simulate_on_this_thread;
use raft_core::testing::{Cluster, LogKind};
use raft_core::{Context, StateMachine};
use raft_core_base::disk::sim::Fault;
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;

use super::ledger::Ledgers;
use super::partitions::propose;

static DISK: Mutex<()> = Mutex::const_new(());
static IS_WRITING: AtomicBool = AtomicBool::new(false);

/// Counter that hangs while [`DISK`] is held.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Hanging(u64);

impl StateMachine for Hanging {
    type Command = u64;
    type Reply = u64;

    fn apply(&mut self, more: u64, _: &Context) -> u64 {
        IS_WRITING.store(true, Ordering::Release);
        drop(DISK.blocking_lock());
        self.0 += more;
        self.0
    }
}

#[tokio::test(start_paused = true)]
async fn a_log_that_fails_to_close_fails_the_shutdown() {
    simulate_on_this_thread();
    let ledgers = Ledgers::default();
    let cluster = Cluster::of(1).log(LogKind::Simulated).start(move |id, _| ledgers.open(id)).await;
    propose(&cluster, 1, "kept").await;
    cluster.disk(1).unwrap().fail_after(0, Fault::Io);
    let reason = cluster.shutdown(1).await.unwrap_err();
    assert!(reason.to_string().contains("the log could not be closed"), "{reason}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_shutdown_with_a_limit_returns_while_a_write_hangs_and_loses_nothing() {
    let cluster = Cluster::of(1).start_typed::<Hanging>().await;
    let (member, patience) = (cluster.member(1), cluster.timeout());
    let hung = DISK.lock().await;
    tokio::spawn(async move { member.propose(&5, patience).await });
    cluster.wait("the write", || IS_WRITING.load(Ordering::Acquire)).await;
    let node = cluster.take(1);
    let stopped = node.shutdown_within(Duration::from_millis(50)).await;
    let Err(StopReason::Failed(cause)) = stopped else { panic!("{stopped:?}") };
    assert_eq!(cause.downcast_ref::<io::Error>().unwrap().kind(), io::ErrorKind::TimedOut);
    drop(hung);
    node.stopped().await;
    cluster.start(1).await;
    assert_eq!(cluster.member(1).propose(&1, patience).await.unwrap().value, 6);
    cluster.take(1).shutdown_within(Duration::MAX).await.unwrap();
}
