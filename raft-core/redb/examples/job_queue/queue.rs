//! The replicated state. Workers need only its commands, replies and queries.

use raft_core::{Context, Position};
use raft_core_redb::{MachineError, RedbMachine, RedbQueries, Table};
use serde::{Deserialize, Serialize};

/// Longest time between two wake-ups. Leaders before 0.1.1 need them to keep log time current.
const IDLE_MS: u64 = 30 * 60 * 1000;

/// Maximum size of a name, so that every command about a job fits into the log.
const NAME_BYTES: usize = 1000;

#[derive(Serialize, Deserialize)]
pub(crate) struct Queue {
    jobs: Table<String, Job>,
    waiting: Table<(Position, String), ()>,
    /// Leased jobs by the end of their lease: the timers.
    deadlines: Table<(u64, String), ()>,
    woken_ms: Table<(), u64>,
    /// Names and results that the leader has yet to announce.
    pub(crate) outbox: Table<Position, (String, String)>,
}

/// A lease is the position of its `Take`, so no two of one job are equal.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Job {
    Waiting,
    Leased { lease: Position, until_ms: u64 },
    Done { lease: Position, result: String },
}

/// Each is safe to repeat after a lost reply. A lease that no worker has received just expires.
#[derive(Serialize, Deserialize)]
pub(crate) enum Command {
    Submit { name: String },
    Take { lease_ms: u32 },
    Complete { name: String, lease: Position, result: String },
    Expire,
    Announced { at: Position },
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Reply {
    Accepted,
    Refused,
    Taken { name: String, lease: Position },
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Query {
    Counts,
    Job(String),
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Found {
    Counts { waiting: u64, leased: u64, done: u64 },
    Job(Option<Job>),
}

impl RedbMachine for Queue {
    type Command = Command;
    type Reply = Reply;

    fn apply(&mut self, command: Command, context: &Context) -> Result<Reply, MachineError> {
        let (here, now_ms) = (context.position, context.time_unix_ms);
        match command {
            Command::Submit { name } if name.len() > NAME_BYTES => return Ok(Reply::Refused),
            Command::Submit { name } if self.jobs.get(&name)?.is_some() => {}
            Command::Submit { name } => self.enqueue(name, here)?,
            Command::Take { lease_ms } => {
                let Some((first, ())) = self.waiting.first()? else { return Ok(Reply::Refused) };
                self.waiting.remove(&first)?;
                let (name, until_ms) = (first.1, now_ms.saturating_add(lease_ms.into()));
                self.jobs.insert(&name, &Job::Leased { lease: here, until_ms })?;
                self.deadlines.insert(&(until_ms, name.clone()), &())?;
                return Ok(Reply::Taken { name, lease: here });
            }
            Command::Complete { name, lease: shown, result } => match self.jobs.get(&name)? {
                Some(Job::Leased { lease, until_ms }) if lease == shown => {
                    self.outbox.insert(&self.outbox_key(here)?, &(name.clone(), result.clone()))?;
                    self.jobs.insert(&name, &Job::Done { lease, result })?;
                    self.deadlines.remove(&(until_ms, name))?;
                }
                Some(Job::Done { lease, .. }) if lease == shown => {}
                _ => return Ok(Reply::Refused),
            },
            Command::Expire => {
                self.woken_ms.insert(&(), &now_ms)?;
                while let Some((due, ())) = self.deadlines.first()?.filter(|it| it.0.0 <= now_ms) {
                    self.deadlines.remove(&due)?;
                    self.enqueue(due.1, here)?;
                }
            }
            Command::Announced { at } => drop(self.outbox.remove(&at)?),
        }
        Ok(Reply::Accepted)
    }

    fn next_wake_up(&self) -> Result<Option<(u64, Command)>, MachineError> {
        let idle_ms = self.woken_ms.get(&())?.unwrap_or(0) + IDLE_MS;
        let due_ms = self.deadlines.first()?.map_or(idle_ms, |(due, ())| due.0.min(idle_ms));
        Ok(Some((due_ms, Command::Expire)))
    }
}

impl RedbQueries for Queue {
    type Query = Query;
    type Found = Found;

    fn query(&self, query: Query) -> Result<Found, MachineError> {
        let (all, waiting, leased) = (self.jobs.len()?, self.waiting.len()?, self.deadlines.len()?);
        Ok(match query {
            Query::Counts => Found::Counts { waiting, leased, done: all - waiting - leased },
            Query::Job(name) => Found::Job(self.jobs.get(&name)?),
        })
    }
}

impl Queue {
    /// Returns a key that no other result has. The commands in a pack share a position, so the
    /// later ones count on from there. Each announcement takes an entry, so the log catches up.
    fn outbox_key(&self, here: Position) -> Result<Position, MachineError> {
        let last = self.outbox.iter().next_back().transpose()?;
        Ok(last.map_or(here, |(last, _)| here.max(Position { index: last.index + 1, ..last })))
    }

    fn enqueue(&mut self, name: String, at: Position) -> Result<(), MachineError> {
        self.jobs.insert(&name, &Job::Waiting)?;
        self.waiting.insert(&(at, name), &()).map(drop)
    }
}
