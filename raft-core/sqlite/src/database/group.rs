//! Tries the waiting jobs of a member one after the other, so that they build on one another, and
//! share an entry.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use raft_core::command::codec;
use raft_core::error::{CommandError, ProposeError};
use raft_core::internal::{Room, Turn};

use crate::database::command::Write;
use crate::database::job::{Attempted, Job, Order, Seen, Work};
use crate::database::member::Member;
use crate::database::mirror::Mirror;
use crate::database::transaction::Transaction;
use crate::database::trial::{Attempt, Kept, Stop, Trial};
use crate::database::watchdog::Budget;
use crate::error::Error;
use crate::limits::Limit;
use crate::shared::{Term, lock};

/// Time after which a trial takes no further job. Its member applies nothing meanwhile.
const GROUP_TIME: Duration = Duration::from_millis(50);

/// Number of the writes of one trial, which bounds what a lost race wastes.
const WRITES_MAX: usize = 256;

/// Size of the returned rows from which it takes no further one, so that the reply can be sent.
const RETURNED_BYTES_MAX: usize = 1 << 20;

/// Size of an entry beside its writes.
const ENVELOPE_BYTES: usize = 64;

/// What the trial needs to know of its turn.
#[derive(Clone, Copy)]
pub(crate) struct Grant {
    room: Room,
    may_grow: bool,
    is_disk_low: bool,
    has_mixed_builds: bool,
}

/// The writes of a trial. The runner closes it when the trial has ended, or a closure hangs.
#[derive(Default)]
pub(crate) struct Group {
    pub(crate) entries: Vec<Entry>,
    pub(crate) running: Option<Job>,
    is_closed: bool,
    loan: Option<Arc<Term>>,
    pub(crate) base: u64,
    pub(crate) migrations: u32,
    pub(crate) needed_bytes: u64,
    writes: usize,
    changed_rows: u64,
    changed_bytes: u64,
    returned_bytes: usize,
}

/// Writes that share an entry. One with a key has its own.
#[derive(Default)]
pub(crate) struct Entry {
    pub(crate) writes: Vec<Write>,
    pub(crate) jobs: Vec<Job>,
    bytes: usize,
}

pub(crate) struct Round<'a> {
    pub(crate) member: &'a Member,
    pub(crate) waiting: &'a Mutex<VecDeque<Job>>,
    pub(crate) group: &'a Mutex<Group>,
    pub(crate) mirror: &'a Mirror,
    pub(crate) grant: Option<Grant>,
}

impl Grant {
    pub(crate) fn of(turn: &Turn) -> Grant {
        let &Turn { room, may_grow, is_disk_low, has_mixed_builds, .. } = turn;
        Grant { room, may_grow, is_disk_low, has_mixed_builds }
    }
}

impl Round<'_> {
    /// Fills the group. Blocks, and for good if a closure does.
    pub(crate) fn run(&self) -> Result<(), Error> {
        let trial = Trial::begin(self.member, self.grant.map(|grant| grant.room))?;
        let began = Instant::now();
        let mut group = lock(self.group);
        group.loan = Some(Arc::clone(&trial.loan.term));
        group.base = trial.base;
        group.migrations = trial.migrations;

        while let Some(job) = self.next(&group) {
            let order = job.order.clone();
            let budget = self.budget(&job);
            let seen = Seen { base: trial.base, is_committed: group.entries.is_empty() };
            group.running = Some(job);
            drop(group);

            let attempted = self.attempt(&trial, &order, budget, seen);
            group = lock(self.group);
            let Some(job) = group.running.take() else { break };
            let goes_on = match attempted {
                Ok(kept) => self.add(&mut group, job, kept),
                Err(attempted) => {
                    job.end(attempted);
                    true
                }
            };
            if !goes_on || began.elapsed() > GROUP_TIME || trial.is_over() {
                break;
            }
        }
        Ok(())
    }

    /// Takes the first job, if it can join the group.
    fn next(&self, group: &Group) -> Option<Job> {
        let is_full = group.writes >= WRITES_MAX
            || group.returned_bytes >= RETURNED_BYTES_MAX
            || Limit::ORDINARY.check(group.changed_rows, group.changed_bytes).is_err();
        if is_full || group.is_closed {
            return None;
        }

        let mut waiting = lock(self.waiting);
        while waiting.pop_front_if(|job| job.done.is_closed()).is_some() {}
        waiting.pop_front_if(|job| {
            // Only the first entry of a turn can find the very state of the trial.
            let is_in_first =
                group.entries.is_empty() || (group.entries.len() == 1 && group.shares_with(job));
            match self.grant {
                Some(grant) => {
                    is_in_first || !(grant.has_mixed_builds || self.is_tried(&job.order))
                }
                None => job.order.turn().is_none(),
            }
        })
    }

    fn is_tried(&self, order: &Order) -> bool {
        let is_tight = |grant: Grant| grant.is_disk_low || grant.room.ordinary_commands == 0;
        order.cause.is_some() || self.grant.is_some_and(is_tight)
    }

    fn budget(&self, Job { order, ticket, .. }: &Job) -> Budget {
        let ordinary = Budget::ordinary(Arc::clone(&ticket.0));
        match self.is_tried(order) {
            // The log needs as long again, and other writes wait for both.
            true => ordinary.tried(order.patience.left() / 3, order.patience.is_half_over()),
            false => ordinary,
        }
    }

    fn attempt(
        &self,
        trial: &Trial<'_>,
        order: &Order,
        budget: Budget,
        seen: Seen,
    ) -> Result<Kept, Attempted> {
        let is_closure = matches!(order.work, Work::Closure(_));
        let mut attempt = trial.attempt(budget, is_closure, order.term);
        let is_disk_low = self.grant.is_some_and(|grant| grant.is_disk_low);

        let mut value = Some(Vec::new());
        match &order.work {
            Work::List(steps) if is_disk_low && !steps.frees_space() => {
                return Err(refuse(attempt));
            }
            Work::List(steps) => attempt.run_list(steps),
            Work::Closure(closure) => {
                let shared = RefCell::new(attempt);
                value = lock(closure)(&Transaction::new(&shared, self.mirror));
                attempt = shared.into_inner();
            }
        }

        // A closure with a key must store its value, even if it has only read.
        let is_for_log = !is_closure || attempt.has_written() || order.key.is_some();
        let has_own_error = value.is_none();
        let stop = match value.filter(|_| is_for_log && !attempt.has_stopped()) {
            Some(_) if is_disk_low && !attempt.steps().frees_space() => {
                return Err(refuse(attempt));
            }
            Some(value) => match attempt.keep(value) {
                Ok(kept) => return Ok(kept),
                Err(stop) => Some(stop),
            },
            None => attempt.undo(),
        };

        let may_grow = self.grant.is_some_and(|grant| grant.may_grow);
        Err(match stop {
            None => Attempted::Unwritten(seen, None),
            Some(Stop::Rejected(error)) => {
                Attempted::Unwritten(seen, (!has_own_error).then_some(error))
            }
            Some(Stop::WithoutRoom(_)) if !seen.is_committed => Attempted::Again,
            Some(Stop::WithoutRoom(error)) if may_grow => Attempted::Crowded(error),
            Some(stop) => Attempted::Stopped { stop, migrations: trial.migrations },
        })
    }

    /// Returns `false` if the write is left out. The trial has it, so no other one may follow.
    fn add(&self, group: &mut Group, job: Job, kept: Kept) -> bool {
        let Kept { write, rows, bytes, returned_bytes, needed_bytes } = kept;
        let encoded_bytes = codec::encode(&write).map_or(0, |encoded| encoded.len());
        let limit = self.member.node.node().internal().max_entry_bytes();
        let shares = group.shares_with(&job);
        let entry_bytes = group.entries.last().map_or(0, |entry| entry.bytes);
        if shares && entry_bytes + encoded_bytes + ENVELOPE_BYTES > limit {
            job.end(Attempted::Again);
            return false;
        }
        if !job.ticket.take() {
            return false;
        }

        group.writes += 1;
        group.changed_rows += rows;
        group.changed_bytes += bytes;
        group.returned_bytes += returned_bytes;
        group.needed_bytes = needed_bytes;
        let mut entry = group.entries.pop_if(|_| shares).unwrap_or_default();
        entry.writes.push(write);
        entry.jobs.push(job);
        entry.bytes += encoded_bytes;
        group.entries.push(entry);
        true
    }
}

impl Group {
    /// Returns whether the running closure has lost the writer.
    pub(crate) fn hangs(&self) -> bool {
        self.running.is_some() && self.loan.as_ref().is_some_and(|loan| loan.has_ended())
    }

    /// Takes all that the trial has done. It can add nothing afterwards.
    pub(crate) fn close(&mut self) -> Group {
        std::mem::replace(self, Group { is_closed: true, ..Group::default() })
    }

    /// Returns whether a job would go into the last entry.
    fn shares_with(&self, job: &Job) -> bool {
        let last = self.entries.last().and_then(|entry| entry.jobs.last());
        last.is_some_and(|last| last.order.key.is_none() && job.order.key.is_none())
    }
}

fn refuse(attempt: Attempt<'_>) -> Attempted {
    attempt.undo();
    let stop = Stop::Failed(CommandError::from(ProposeError::LowDisk).into());
    Attempted::Stopped { stop, migrations: 0 }
}
