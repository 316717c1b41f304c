//! The simulated cluster with its supervisor, which takes out nodes that have ended.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt as _;
use raft_core::error::{StartError, StopReason};
use raft_core::membership::{NodeId, Role};
use raft_core::testing::{Cluster, Crash, Fault, SimDisk};
use raft_core::{Node, Position, ReadLevel};
use tokio::sync::Mutex as AsyncMutex;
use tokio::time::{Instant, sleep};

use crate::bugs::Bug;
use crate::journal::Journal;
use crate::machines::{MachineState, Machines};
use crate::plan::Plan;
use crate::taps::Recordings;
use crate::witness::Witness;

/// Timeout of the question whether a leader is one.
const CONFIRMATION: Duration = Duration::from_millis(300);

/// Interval at which a supervisor looks for nodes that have ended.
const PAUSE: Duration = Duration::from_millis(100);

/// Longest time that a sound disk takes for a write to the log.
pub(crate) const WRITE_TIME: Duration = Duration::from_millis(4);

/// A cluster and what is known about it; clones share it.
#[derive(Clone)]
pub(crate) struct World {
    pub(crate) cluster: Cluster,
    pub(crate) machines: Machines,
    pub(crate) recordings: Recordings,
    pub(crate) witness: Witness,
    pub(crate) journal: Journal,
    pub(crate) plan: Plan,
    pub(crate) bug: Option<Bug>,
    /// Members that should be running.
    on_duty: Arc<Mutex<BTreeMap<NodeId, Life>>>,
    /// Ids whose data was lost, each with the index of the last entry that it can have had.
    lost: Arc<Mutex<BTreeMap<NodeId, u64>>>,
    /// State of each machine at its last start. A power loss may take all that came later.
    synced: Arc<Mutex<BTreeMap<NodeId, MachineState>>>,
    /// Held while a node starts or its disk is exchanged.
    hands: Arc<AsyncMutex<()>>,
}

/// Way in which a member stops.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Stop {
    /// Kill of its process.
    Kill,
    /// Loss of its machine's power.
    PowerLoss(Crash),
    /// Shutdown on request.
    Shutdown,
}

/// Data of a member at some time.
#[derive(Clone, Default)]
pub(crate) struct Data {
    pub(crate) files: Vec<(PathBuf, Vec<u8>)>,
    pub(crate) state: MachineState,
}

/// Life of a member so far.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Life {
    /// Number of its starts.
    pub(crate) starts: u64,
    /// Id under which its data is known to the others; `None` if its data is lost or outdated.
    pub(crate) node_id: Option<NodeId>,
    /// Set if the data was restored from a copy, or lost, so that the others must refuse it.
    is_outdated: bool,
}

impl World {
    pub(crate) fn new(
        cluster: Cluster,
        machines: Machines,
        recordings: Recordings,
        witness: Witness,
        plan: Plan,
        bug: Option<Bug>,
    ) -> World {
        let (on_duty, lost, synced, hands) = Default::default();
        let journal = Journal::new();
        World {
            cluster,
            machines,
            recordings,
            witness,
            journal,
            plan,
            bug,
            on_duty,
            lost,
            synced,
            hands,
        }
    }

    /// Members that should be running.
    pub(crate) fn on_duty(&self) -> BTreeMap<NodeId, Life> {
        self.lives().clone()
    }

    /// Members that are running and should be.
    pub(crate) fn up(&self) -> Vec<NodeId> {
        let on_duty = self.lives();
        self.cluster.up().into_iter().filter(|id| on_duty.contains_key(id)).collect()
    }

    /// Declares that a member should no longer be running.
    pub(crate) fn dismiss(&self, id: NodeId) {
        self.lives().remove(&id);
    }

    /// Simulated disk of a member.
    pub(crate) fn disk(&self, id: NodeId) -> &SimDisk {
        self.cluster.disk(id).expect("all disks are simulated")
    }

    /// Declares that a member should be running.
    pub(crate) fn enlist(&self, id: NodeId) {
        self.lives().entry(id).or_default();
    }

    /// Starts a member that should be running and is not. Its disk may prevent that. Panics if the
    /// node takes its data for damaged, because no fault here damages what was synced.
    pub(crate) async fn start(&self, id: NodeId) {
        let _held = self.hands.lock().await;
        self.launch(id).await;
    }

    /// Cuts the power of a member amid the change of its disk after the next `skip`, or after a
    /// while without one. Starts the member first if it is down.
    pub(crate) async fn interrupt(&self, id: NodeId, skip: u64) {
        let _held = self.hands.lock().await;
        let (disk, end) = (self.disk(id), Instant::now() + PAUSE);
        self.cluster.set_write_time(id, Some(WRITE_TIME));
        disk.fail_after(skip, Fault::PowerOff);
        self.launch(id).await;
        while disk.has_power() && Instant::now() < end {
            sleep(Duration::from_millis(1)).await;
        }
        self.journal.add("interrupted write", (!disk.has_power()).into());
        match self.cluster.find(id) {
            Some(_) => self.cluster.power_off(id, Crash::PowerTorn).await,
            None => disk.crash(Crash::PowerTorn),
        }
    }

    async fn launch(&self, id: NodeId) {
        if self.cluster.find(id).is_some() || !self.lives().contains_key(&id) {
            return;
        }
        // A start waits for the disk and the replay, and so would the other faults for it.
        self.cluster.set_write_time(id, Some(WRITE_TIME));
        self.cluster.set_apply_time(id, Duration::ZERO);
        lock(&self.synced).insert(id, self.machines.state(id));
        match self.cluster.try_start(id).await {
            Ok(()) => {
                let node = self.cluster.node(id);
                self.journal.follow(id, &node);
                if let Some(life) = self.lives().get_mut(&id) {
                    life.starts += 1;
                    life.node_id = (!life.is_outdated).then(|| node.status().node_id);
                }
                // As services do at each start.
                tokio::spawn(async move { node.bootstrap().await });
            }
            Err(_) if !self.disk(id).has_power() => self.journal.add("interrupted start", 1),
            Err(StartError::Retired { why, .. }) => self.give_up(id, &why),
            Err(error) if !error.is_final() && is_injected(&error) => {
                self.journal.fault("failed start", &format!("{id}: {error}"));
            }
            Err(error) => panic!("member {id} does not start: {error}"),
        }
    }

    /// Stops a member, if it is running.
    pub(crate) async fn stop(&self, id: NodeId, how: Stop) {
        let _held = self.hands.lock().await;
        if self.cluster.find(id).is_none() {
            return;
        }
        // A node that shuts down, also after its removal, waits for its disk.
        self.cluster.set_write_time(id, Some(WRITE_TIME));
        match how {
            Stop::Kill => self.cluster.crash(id).await,
            Stop::PowerLoss(crash) => self.cluster.power_off(id, crash).await,
            // It may have ended before.
            Stop::Shutdown => drop(self.cluster.shutdown(id).await),
        }
        if let Stop::PowerLoss(Crash::PowerNothing) = how {
            self.machines.set(id, lock(&self.synced).remove(&id).unwrap_or_default());
        }
    }

    /// Waits until the running members have applied the same entries. Panics unless they have the
    /// same state then. Returns its commands.
    pub(crate) async fn agreed(&self) -> Vec<(Position, Bytes)> {
        let commands = self.cluster.agree_on(|id| self.machines.ledgers.commands(id)).await;
        let mut first = None;
        for id in self.cluster.up() {
            self.machines.compare(id);
            let own = self.machines.alarms(id, |alarms| alarms.clone());
            let first = first.get_or_insert_with(|| own.clone());
            assert!(own == *first, "member {id} has other timers: {own:?}, {first:?}");
            let agrees = self.cluster.node(id).metrics().contains("raft_replica_differs 0\n");
            assert!(agrees, "member {id} takes itself for wrong");
        }
        commands
    }

    /// Waits until all members are running and are the voters, so that lost ones are replaced.
    pub(crate) async fn settled(&self) {
        let is_settled = |id: NodeId| {
            let Some(node) = self.cluster.find(id) else { return false };
            let members = node.members();
            let voters: BTreeSet<_> = members.voters.iter().map(|it| Some(it.member.id)).collect();
            let sound = self.lives().values().map(|life| life.node_id).collect();
            voters == sound && !members.changing && node.stopped().now_or_never().is_none()
        };
        let all = || self.on_duty().into_keys().all(is_settled);
        self.cluster.wait("all members to be running and sound", all).await;
    }

    /// Starts all members that are down or have ended.
    pub(crate) async fn start_all(&self) {
        self.supervise().await;
        for id in self.on_duty().into_keys() {
            self.start(id).await;
        }
    }

    /// Keeps all members running.
    pub(crate) async fn keep_up(self) {
        loop {
            self.start_all().await;
            sleep(PAUSE).await;
        }
    }

    /// Takes out the nodes that have ended by themselves, and those of removed members.
    pub(crate) async fn supervise(&self) {
        for id in self.cluster.up() {
            let Some(node) = self.cluster.find(id) else { continue };
            if !self.lives().contains_key(&id) {
                self.journal.fault("end", &format!("{id} was removed"));
                self.stop(id, Stop::Kill).await;
                continue;
            }
            let Some(reason) = node.stopped().now_or_never() else { continue };
            self.journal.fault("end", &format!("{id} has ended: {reason}"));
            self.stop(id, Stop::Kill).await;
            match reason {
                StopReason::Retired(why) => self.give_up(id, &why),
                StopReason::Removed if self.plan.assembled => self.wipe(id),
                StopReason::Removed => self.dismiss(id),
                _ => assert!(is_injected(&reason), "member {id} ends without a fault: {reason}"),
            }
        }
    }

    /// Takes a member down, if it is up, and replaces its data by a copy, or by none.
    pub(crate) async fn exchange(&self, id: NodeId, copy: Option<Data>) {
        let _held = self.hands.lock().await;
        if self.cluster.find(id).is_some() {
            self.cluster.set_write_time(id, Some(WRITE_TIME));
            self.cluster.crash(id).await;
        }
        let mut identity = self.data(id).files;
        identity.retain(|(path, _)| path.ends_with("identity") || path.ends_with("starts"));
        self.wipe(id);
        let Some(copy) = copy else { return };
        self.put(id, copy);
        if self.bug == Some(Bug::UnnoticedRestore) {
            identity.into_iter().for_each(|(path, bytes)| self.disk(id).put(&path, bytes));
        }
        if let Some(life) = self.lives().get_mut(&id) {
            life.is_outdated = true;
        }
    }

    /// Returns a copy of a member's data.
    pub(crate) fn data(&self, id: NodeId) -> Data {
        let disk = self.disk(id);
        let paths = disk.paths().into_iter();
        let files = paths.filter_map(|path| Some((path.clone(), disk.bytes(&path)?))).collect();
        Data { files, state: self.machines.state(id) }
    }

    /// Replaces the data of a member that is down.
    pub(crate) fn put(&self, id: NodeId, data: Data) {
        self.disk(id).clear();
        data.files.into_iter().for_each(|(path, bytes)| self.disk(id).put(&path, bytes));
        self.machines.set(id, data.state);
    }

    fn wipe(&self, id: NodeId) {
        self.put(id, Data::default());
        self.witness.forget_votes(id);
        if let Some(life) = self.lives().get_mut(&id) {
            if let Some(node_id) = life.node_id {
                lock(&self.lost).insert(node_id, self.witness.last(id));
            }
            // In a fixed list, the member keeps its id, and the others refuse it.
            (life.node_id, life.is_outdated) = (None, !self.plan.assembled);
        }
    }

    /// Replaces the data of a member that must not start again, as its error demands.
    fn give_up(&self, id: NodeId, why: &str) {
        let is_outdated = self.lives().get(&id).is_some_and(|life| life.is_outdated);
        assert!(is_outdated, "member {id} is retired, and its data was never exchanged: {why}");
        self.journal.fault("retired", &format!("{id}: {why}"));
        self.wipe(id);
    }

    /// Returns the index of the last entry that a node may have had before it lost its data; `None`
    /// if it has not lost it.
    pub(crate) fn lost(&self, node_id: NodeId) -> Option<u64> {
        lock(&self.lost).get(&node_id).copied()
    }

    /// Returns the leader, if there is one that a majority confirms.
    pub(crate) async fn leader(&self) -> Option<Node> {
        let up = self.cluster.up().into_iter().filter_map(|id| self.cluster.find(id));
        let timeout = self.plan.stretch(CONFIRMATION);
        for node in up.filter(|node| node.status().role == Role::Leader) {
            if node.wait_for_read(ReadLevel::Linearizable, timeout).await.is_ok() {
                return Some(node);
            }
        }
        None
    }

    /// Returns `true` if the voters without their data would still be a minority after the loss of
    /// one more. Otherwise, acknowledged writes could be lost, which is outside the fault model.
    pub(crate) async fn can_lose_one(&self) -> bool {
        let Some(leader) = self.leader().await else { return false };
        if leader.members().changing {
            return false;
        }
        let voters = leader.status().voters;
        let known: Vec<NodeId> = self.lives().values().filter_map(|life| life.node_id).collect();
        let sound = voters.iter().filter(|voter| known.contains(&voter.id)).count();
        sound.saturating_sub(1) * 2 > voters.len()
    }

    fn lives(&self) -> MutexGuard<'_, BTreeMap<NodeId, Life>> {
        lock(&self.on_duty)
    }
}

/// Returns `true` if an error names a fault of a simulated disk as its cause.
fn is_injected(error: &dyn Error) -> bool {
    let text = error.to_string();
    ["simulated I/O error", "no storage space"].iter().any(|cause| text.contains(cause))
        || error.source().is_some_and(is_injected)
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
