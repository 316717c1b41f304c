//! Load of writes and reads on the members that are up, with a history of the results.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use identity_store::StoreError;
use raft_core::error::ProposeError;
use raft_core::membership::{NodeId, Role};
use raft_core::testing::{Random, Summary};
use raft_core::{Applied, Node, Position, ReadLevel};
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, timeout};

use crate::accounts;
use crate::bugs::Bug;
use crate::machines::SEPARATOR;
use crate::model::{self, Account, Request, Specified};
use crate::record::{Record, Verdict};
use crate::world::World;

/// Timeout of one call: several elections, so that most calls outlive a single fault.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Pause between two attempts of one caller. Between two calls, it is up to six times as long.
const PAUSE: Duration = Duration::from_millis(5);

/// Number of operations whose order is also searched, without trust in the log.
const SEARCHED: usize = 300;

/// Number of steps after which porcupine gives up, which fails the run.
const JUDGED_STEPS: i64 = 2_000_000;

/// Time for which a leader's lease lasts, if that bug is planted: no election ends earlier.
const LEASE: Duration = Duration::from_millis(500);

/// Time for which keys are kept: as long as sessions, because clocks are wrong by hours.
const KEYS_KEPT: Duration = Duration::from_secs(24 * 3600);

const CALLERS: u64 = 6;

/// Running callers.
pub(crate) struct Load {
    shared: Arc<Shared>,
    callers: Vec<JoinHandle<()>>,
}

#[derive(Default)]
struct Shared {
    record: Record,
    acknowledged: AtomicU64,
    stop: AtomicBool,
}

impl Load {
    pub(crate) fn start(world: &World) -> Load {
        let shared = Arc::<Shared>::default();
        let callers = (0..CALLERS).map(|number| {
            let (world, shared) = (world.clone(), Arc::clone(&shared));
            let random = Random::new(world.cluster.seed().wrapping_add(number));
            tokio::spawn(Caller { number, next: None, lease: None, world, shared, random }.run())
        });
        Load { callers: callers.collect(), shared }
    }

    pub(crate) fn record(&self) -> &Record {
        &self.shared.record
    }

    /// Number of writes acknowledged so far.
    pub(crate) fn count(&self) -> u64 {
        self.shared.acknowledged.load(Ordering::Relaxed)
    }

    /// Stops the callers.
    pub(crate) async fn stop(&mut self) {
        self.shared.stop.store(true, Ordering::Relaxed);
        join_all(self.callers.drain(..)).await;
    }

    /// Waits until the members agree, and checks the history against the log and the specification.
    pub(crate) async fn check(self, world: &World) -> Summary {
        let (log, history) = (world.agreed().await, &self.shared.record.history);
        let commands = Vec::from_iter(log.iter().map(|(_, command)| command.clone()));
        let verdict = self.shared.record.judge(&commands, JUDGED_STEPS);
        let steps = JUDGED_STEPS - self.shared.record.steps_left.load(Ordering::Relaxed);
        world.journal.fault("porcupine", &format!("{verdict:?} after {steps} steps"));
        let searched = history.search_with_hint(SEARCHED, &log, Specified::default());
        let checked = history.check(&log, &mut Specified::default());
        let summary = checked.and_then(|summary| searched.map(|()| summary));
        let summary = summary.unwrap_or_else(|anomaly| panic!("{anomaly}"));
        assert!(verdict == Verdict::Linearizable, "only porcupine objects: {verdict:?}");
        summary
    }
}

/// Returns whether a run has the rules of 0.1.1, by which old logs are replayed. Keys are then
/// sessions, which their callers open.
pub(crate) fn has_old_rules(seed: u64, bug: Option<Bug>) -> bool {
    seed.is_multiple_of(5) || bug == Some(Bug::ForgottenSessions)
}

struct Caller {
    number: u64,
    /// Number of the session's next command; `None` until the session is open.
    next: Option<u64>,
    /// Leader, number of its start, and end of its lease, for [`Bug::LeaseReads`].
    lease: Option<((NodeId, u64), Instant)>,
    world: World,
    shared: Arc<Shared>,
    random: Random,
}

impl Caller {
    async fn run(mut self) {
        // Numbers that no other caller uses.
        for unique in (self.number + 1..).step_by(CALLERS as usize) {
            if self.shared.stop.load(Ordering::Relaxed) {
                return;
            }
            // Callers compete for a few names, which change as the run goes on.
            let name = self.shared.acknowledged.load(Ordering::Relaxed) / 30 + self.random.below(3);
            match self.any() {
                Some((_, node)) if self.sets_key_limits(unique) => {
                    let set = node.set_key_limits(100_000, KEYS_KEPT, TIMEOUT / 10).await;
                    self.world.journal.add("key limits", set.is_ok().into());
                }
                Some((id, node)) if self.random.below(4) == 0 => self.read(id, &node, name).await,
                Some((id, node)) => self.write(id, &node, name, unique).await,
                None => {}
            }
            sleep(self.world.plan.stretch(PAUSE) * (1 + self.random.below(6) as u32)).await;
        }
    }

    /// With every other seed, one caller moves the keys to their own table, amid writes and faults.
    fn sets_key_limits(&self, unique: u64) -> bool {
        self.world.plan.once && self.world.cluster.seed() % 2 == 1 && unique % (20 * CALLERS) == 31
    }

    fn any(&mut self) -> Option<(NodeId, Node)> {
        let up = self.world.cluster.up();
        let id = *up.get(self.random.below(up.len() as u64) as usize)?;
        Some((id, self.world.cluster.find(id)?))
    }

    async fn write(&mut self, id: NodeId, node: &Node, name: u64, unique: u64) {
        let (mut text, mut command) = (unique.to_string().into_bytes(), Vec::new());
        if let Some(lineage) = self.world.machines.lineage() {
            let found = self.find(id, name).flatten();
            let (key, action) = accounts::draw(&mut self.random, found, node.status().term);
            let request = Request { id: unique, name, key, action };
            text = serde_json::to_vec(&request).expect("it has only numbers");
            command = [&[SEPARATOR], &*accounts::command(request, *lineage.as_bytes())].concat();
            self.world.journal.add("account command", 1);
        }
        let payload = [&*text, &command].concat().into();
        let call = self.shared.record.write(text.into());
        let outcome = match self.world.plan.once && !self.has(Bug::ReplayedWrites) {
            true => Ok(self.insist(unique, payload).await),
            false => node.propose(payload, TIMEOUT).await,
        };
        match outcome {
            Ok(applied) => {
                call.done(applied.position, applied.reply);
                self.shared.acknowledged.fetch_add(1, Ordering::Relaxed);
                self.world.journal.add("replayed", applied.replayed.into());
            }
            Err(error) if error.may_have_happened() && !self.has(Bug::RashFailures) => {}
            Err(_) => call.refused(),
        }
    }

    /// Retries a write through any member until its success is certain. Some replies are lost.
    async fn insist(&mut self, unique: u64, payload: Bytes) -> Applied {
        let deadline = Instant::now() + self.world.cluster.timeout();
        while Instant::now() < deadline {
            let limit = match self.random.below(10) {
                0 => Duration::from_millis(self.random.below(50)),
                _ => TIMEOUT * 2,
            };
            if let Some((_, node)) = self.any() {
                match timeout(limit, self.attempt(&node, unique, payload.clone())).await {
                    Ok(Ok(applied)) => return applied,
                    Ok(Err(ProposeError::SessionExpired { .. } | ProposeError::ReplyForgotten)) => {
                        panic!("the session of write {unique} is gone")
                    }
                    Ok(Err(_)) => {}
                    Err(_) => continue,
                }
            }
            sleep(PAUSE).await;
        }
        panic!("write {unique} has no outcome")
    }

    /// Callers with an odd number use an idempotency key for each write, the others a session.
    async fn attempt(
        &mut self,
        node: &Node,
        unique: u64,
        payload: Bytes,
    ) -> Result<Applied, ProposeError> {
        if self.has(Bug::CarelessRetries) {
            return node.propose(payload, TIMEOUT).await;
        }
        if self.number % 2 == 1 {
            let key = if self.has(Bug::FreshKeys) { self.random.number() } else { unique };
            let key = u128::from(key).to_be_bytes();
            if has_old_rules(self.world.cluster.seed(), self.world.bug) {
                node.open_session_as(key, TIMEOUT).await?;
            }
            return node.propose_once(key, payload, TIMEOUT).await;
        }
        let session = [0xAA ^ self.number as u8; 16];
        if self.next.is_none() {
            node.open_session_as(session, TIMEOUT).await?;
        }
        let next = *self.next.get_or_insert(1);
        let applied = node.resume_session(session.into(), next).propose(payload, TIMEOUT).await?;
        self.next = Some(next + 1);
        Ok(applied)
    }

    async fn read(&mut self, id: NodeId, node: &Node, name: u64) {
        let call = self.shared.record.read(name.to_string().into());
        let Some(barrier) = self.barrier(id, node).await else { return };
        let (count, last) = self.world.machines.ledgers.count(id);
        let Some(found) = self.find(id, name) else { return };
        let account = found.map(|(account, _)| account);
        // Another node may have rebuilt the state in the meantime, but only after this one has
        // stopped.
        if node.status().role != Role::Stopped {
            call.done(last.max(barrier), model::answer(count, account.as_ref()));
        }
    }

    /// Waits until a member may answer a read, and returns the position of its state.
    async fn barrier(&mut self, id: NodeId, node: &Node) -> Option<Position> {
        let (began, leads) = (Instant::now(), node.status().role == Role::Leader);
        let process = (id, self.world.on_duty().get(&id).map_or(0, |life| life.starts));
        let has_lease = self.lease.is_some_and(|(leader, end)| leader == process && began < end);
        if self.has(Bug::LeaderReads) {
            return leads.then(|| node.applied());
        }
        if has_lease || self.has(Bug::LocalReads) {
            return Some(node.applied());
        }
        let barrier = node.wait_for_read(ReadLevel::Linearizable, TIMEOUT).await.ok()?;
        if self.has(Bug::LeaseReads) && leads {
            self.lease = Some((process, began + LEASE));
        }
        Some(barrier)
    }

    /// Looks an account up at a member; `None` if that has stopped.
    fn find(&self, id: NodeId, name: u64) -> Option<Option<(Account, u64)>> {
        match self.world.machines.reader(id).map_or(Ok(None), |it| accounts::find(&it, name)) {
            Err(StoreError::Closed) => None,
            found => Some(found.expect("the accounts can be read")),
        }
    }

    fn has(&self, bug: Bug) -> bool {
        self.world.bug == Some(bug)
    }
}
