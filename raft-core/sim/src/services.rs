//! Leader tasks, timers and remote queries of a run, and their checks after the faults.

use std::time::Duration;

use raft_core::internal::testing::WallClock as _;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::alarms;
use crate::leaders::Leaders;
use crate::record::Record;
use crate::remote::{LEVELS, Remote};
use crate::world::World;

/// Time in which a sound cluster serves them: a query that was under way, and another one.
const PATIENCE: Duration = Duration::from_secs(8);

/// Time for which a cluster without a due timer must write no wake-up.
const IDLE: Duration = Duration::from_millis(300);

pub(crate) struct Services {
    world: World,
    leaders: Leaders,
    remote: Remote,
    tasks: JoinSet<()>,
}

impl Services {
    pub(crate) fn start(world: &World, record: &Record) -> Services {
        let (leaders, remote) = (Leaders::new(world, record), Remote::new(world, record));
        let mut tasks = JoinSet::new();
        tasks.spawn(leaders.clone().run());
        tasks.spawn(remote.clone().run());
        Services { world: world.clone(), leaders, remote, tasks }
    }

    /// Waits until the task has written and each level was answered once more, and ends them.
    pub(crate) async fn stop(&mut self) {
        let journal = &self.world.journal;
        let before = journal.counts();
        for kind in LEVELS.into_iter().chain(["task write"]) {
            let has_come = || journal.counts().get(kind) > before.get(kind);
            self.soon(&format!("no {kind} succeeds"), has_come).await;
        }
        self.tasks.shutdown().await;
    }

    /// Checks what they did, and that the remaining timers fire although all callers have stopped.
    pub(crate) async fn check(self) {
        let World { cluster, machines, journal, plan, .. } = &self.world;
        let id = cluster.leader().await;
        let state = || machines.alarms(id, |alarms| alarms.clone());
        // A later timer was set while wrong clocks had moved log time ahead.
        let last = cluster.clock(id).now_unix_ms() + alarms::LONGEST.as_millis() as u64;
        let all_fired = || state().timers.next().is_none_or(|due| due > last);
        self.soon("a timer does not fire", all_fired).await;
        let log = self.world.agreed().await;
        self.leaders.check(&log);
        self.remote.check(&log);
        let alarms = state();
        sleep(plan.stretch(IDLE)).await;
        assert_eq!(state().futile, alarms.futile, "an idle cluster wakes up");
        // A timer may be cancelled while its wake-up is under way, and clocks are adjusted.
        assert!(alarms.futile <= alarms.fired.len() + 8, "wake-ups come early: {alarms:?}");
        journal.add("fired timer", alarms.fired.len() as u64);
        journal.add("futile wake-up", alarms.futile as u64);
        journal.trace(alarms.fired);
    }

    async fn soon(&self, otherwise: &str, holds: impl Fn() -> bool) {
        let plan = self.world.plan;
        let waiting = async {
            while !holds() {
                sleep(plan.stretch(Duration::from_millis(20))).await;
            }
        };
        assert!(timeout(plan.stretch(PATIENCE), waiting).await.is_ok(), "{otherwise}");
    }
}
