//! A task on the leader, which writes under its fencing token, and the members' priorities.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt as _;
use raft_core::Position;
use raft_core::leader::Lead;
use raft_core::membership::{NodeId, Role};
use tokio::time::{sleep, timeout};

use crate::bugs::Bug;
use crate::record::Record;
use crate::world::World;

/// Interval at which members that have started get their task, and runs are checked.
const LOOK: Duration = Duration::from_millis(50);

/// Pause between two writes of a run.
const PAUSE: Duration = Duration::from_millis(150);

const TIMEOUT: Duration = Duration::from_secs(10);

/// Election timeouts in which a leader hands over to a favourite: a little more than two looks.
const HANDOVER: u32 = 7;

/// The tasks of all members; clones share what is known about them.
#[derive(Clone)]
pub(crate) struct Leaders {
    world: World,
    record: Record,
    known: Arc<Mutex<Known>>,
}

#[derive(Default)]
struct Known {
    /// All runs, each with its member and the number of commands in its state at the beginning.
    runs: Vec<(NodeId, Position, usize)>,
    /// Last run of each member.
    last: BTreeMap<NodeId, Lead>,
    /// Highest token that a resource outside the cluster has seen.
    fence: Position,
    /// Token of each write.
    writes: BTreeMap<Bytes, Position>,
}

impl Leaders {
    pub(crate) fn new(world: &World, record: &Record) -> Leaders {
        Leaders { world: world.clone(), record: record.clone(), known: Arc::default() }
    }

    /// Keeps a task on every member until it is dropped. Panics if a run outlasts its leadership.
    pub(crate) async fn run(self) {
        let (mut tasks, mut outdated) = (BTreeMap::new(), Vec::new());
        loop {
            let before = std::mem::take(&mut outdated);
            for (id, life) in self.world.on_duty() {
                let Some(node) = self.world.cluster.find(id) else { continue };
                tasks.entry((id, life.starts)).or_insert_with(|| {
                    // It changes with each start, which causes more handovers.
                    prefer(&self.world, id, ((id + life.starts) % 3) as u8);
                    let leaders = self.clone();
                    node.while_leading(move |lead| leaders.clone().lead(id, lead))
                });
                let (Some(token), status) = (self.running(id), node.status()) else { continue };
                if (status.role, status.term) != (Role::Leader, token.term) {
                    assert!(!before.contains(&token), "the task of {token} goes on: {status:?}");
                    outdated.push(token);
                }
            }
            sleep(self.world.plan.stretch(LOOK)).await;
        }
    }

    /// Panics unless each run began with all commands of earlier terms, and wrote only in its own.
    pub(crate) fn check(&self, log: &[(Position, Bytes)]) {
        let known = self.known.lock().expect("a panic ends the run");
        for (id, token, had) in &known.runs {
            let needed = log.partition_point(|(at, _)| at.term < token.term || at <= token);
            assert!(*had >= needed, "the task of {id} began at {token} with {had} of {needed}");
        }
        for (at, command) in log {
            let is_foreign = known.writes.get(command).is_some_and(|token| token.term != at.term);
            assert!(!is_foreign, "a task has written outside its term: {command:?} at {at}");
        }
    }

    fn running(&self, id: NodeId) -> Option<Position> {
        let known = self.known.lock().expect("a panic ends the run");
        known.last.get(&id).filter(|lead| lead.lost().now_or_never().is_none()).map(Lead::token)
    }

    async fn lead(self, id: NodeId, lead: Lead) {
        self.begin(id, &lead);
        // Work that the run has handed on, and that misses its end.
        let (leaders, late) = (self.clone(), lead.clone());
        tokio::spawn(async move {
            late.lost().await;
            leaders.write(id, &late).await;
            sleep(leaders.world.plan.stretch(PAUSE) * 10).await;
            leaders.write(id, &late).await;
        });
        loop {
            self.write(id, &lead).await;
            sleep(self.world.plan.stretch(PAUSE)).await;
        }
    }

    fn begin(&self, id: NodeId, lead: &Lead) {
        let token = lead.token();
        assert_eq!(self.running(id), None, "two runs overlap on {id}");
        let mut known = self.known.lock().expect("a panic ends the run");
        for (other, earlier, _) in &known.runs {
            let fences = if *other == id { *earlier <= token } else { earlier.term != token.term };
            assert!(fences, "{id} gets the token {token} after {other} had {earlier}");
        }
        known.runs.push((id, token, self.world.machines.ledgers.count(id).0));
        known.last.insert(id, lead.clone());
        self.world.journal.fault("leader task", &format!("{id} has the token {token}"));
    }

    /// Shows the token to the resource, and writes. The cluster must refuse what the resource does.
    async fn write(&self, id: NodeId, lead: &Lead) {
        let token = lead.token();
        let (command, is_fenced) = {
            let mut known = self.known.lock().expect("a panic ends the run");
            let command = Bytes::from(format!("{} under {token}", known.writes.len()));
            known.writes.insert(command.clone(), token);
            known.fence = known.fence.max(token);
            (command, token < known.fence)
        };
        self.world.journal.add("fenced write", is_fenced.into());
        let call = self.record.write(command.clone());
        let is_careless = self.world.bug == Some(Bug::UnfencedTasks);
        let outcome = match self.world.cluster.find(id) {
            Some(node) if is_careless => node.propose(command, TIMEOUT).await,
            // As from a run that has not heard of its end, which only the term stops.
            Some(node) if node.status().term > token.term => {
                node.internal().propose_in_term(token.term, command, TIMEOUT).await
            }
            _ => lead.propose(command, TIMEOUT).await,
        };
        match outcome {
            Ok(applied) => {
                assert!(!is_fenced, "a task has written outside its term, under {token}");
                call.done(applied.position, applied.reply);
                self.world.journal.add("task write", 1);
            }
            Err(error) if error.may_have_happened() => {}
            Err(_) => call.refused(),
        }
    }
}

/// Panics unless a member of the highest priority soon leads, and stays. All members must have just
/// started, so that no earlier transfer holds.
pub(crate) async fn check_preference(world: &World) {
    let (cluster, all) = (&world.cluster, world.up());
    let former = cluster.leader().await;
    let priority = |id: NodeId| if id == former { 0 } else { 1 + (id % 2) as u8 };
    all.iter().for_each(|id| prefer(world, *id, priority(*id)));
    let highest = all.iter().map(|id| priority(*id)).max();
    let is_favourite = |id: NodeId| Some(priority(id)) == highest;
    let leads = |id: NodeId| cluster.node(id).status().role == Role::Leader;
    let has_it = || all.iter().any(|id| is_favourite(*id) && leads(*id));
    world.journal.add("preferred leader", 1);
    let handover = cluster.config(all[0]).election_timeout_max * HANDOVER;
    let moved = async {
        while !has_it() {
            sleep(world.plan.stretch(LOOK)).await;
        }
    };
    // It may go by way of a member whose priority was heard first.
    assert!(timeout(handover * 3, moved).await.is_ok(), "no preferred member leads");
    let term = cluster.agree().await.term;
    sleep(handover).await;
    assert_eq!(cluster.agree().await.term, term, "the preferred leader does not stay");
    all.iter().for_each(|id| cluster.node(*id).set_leader_priority(0));
}

fn prefer(world: &World, id: NodeId, priority: u8) {
    if world.plan.priorities && world.bug != Some(Bug::IgnoredPriorities) {
        world.cluster.node(id).set_leader_priority(priority);
    }
}
