//! State machines that are applied inline, on the tasks of the runtime.

use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::future::join_all;
use raft_core::error::StopReason;
use raft_core::testing::Cluster;
use raft_core::{Context, StateMachine};
use serde::{Deserialize, Serialize};

/// Whether a command that adds 1 was applied on a thread of the runtime.
static WAS_INLINE: AtomicBool = AtomicBool::new(false);

/// Sum that panics if 0 is added inline.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Sum(u64);

impl StateMachine for Sum {
    type Command = u64;
    type Reply = u64;

    const APPLIES_INLINE: bool = true;

    fn apply(&mut self, amount: u64, _: &Context) -> u64 {
        WAS_INLINE.fetch_or(amount == 1 && is_inline(), Ordering::Relaxed);
        assert!(amount > 0 || !is_inline(), "on purpose");
        self.0 += amount;
        self.0
    }
}

fn is_inline() -> bool {
    tokio::runtime::Handle::try_current().is_ok()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commands_are_applied_once_beside_snapshots_and_a_crash() {
    const WRITERS: u64 = 8;
    const COMMANDS: u64 = 40;
    let plan = Cluster::of(3).configure(|_, config| {
        (config.snapshot_after_entries, config.keep_entries) = (50, 1);
    });
    let cluster = plan.start_typed::<Sum>().await;
    cluster.agree().await;
    let crashed = cluster.leader().await;
    cluster.crash(crashed).await;
    let (member, timeout) = (cluster.member(cluster.leader().await), cluster.timeout());
    let write = async |writer| {
        let mut sums = Vec::new();
        for number in 0..COMMANDS {
            let key = format!("{writer} {number}");
            sums.push(member.propose_once(key.as_str(), &1, timeout).await.unwrap().value);
        }
        sums
    };
    let mut sums = join_all((0..WRITERS).map(write)).await.concat();
    sums.sort_unstable();
    assert!(sums.into_iter().eq(1..=WRITERS * COMMANDS));
    assert!(WAS_INLINE.load(Ordering::Relaxed));
    cluster.start(crashed).await;
    assert_eq!(cluster.agree_on_state(|sum| sum.0).await, WRITERS * COMMANDS);
}

#[tokio::test]
async fn a_panic_stops_the_node() {
    let cluster = Cluster::of(1).start_typed::<Sum>().await;
    let (member, timeout) = (cluster.member(cluster.leader().await), cluster.timeout());
    // A batch goes to the thread if that has not yet let go of the machine.
    let until_inline = async { while member.propose(&0, timeout).await.is_ok() {} };
    tokio::time::timeout(timeout, until_inline).await.unwrap();
    let reason = member.node().stopped().await;
    assert!(matches!(reason, StopReason::Failed(_)), "{reason}");
    assert!(member.read_local(|sum| sum.0).await.is_err());
}
