//! The replicated state. Workers need only its commands, replies and queries.
//!
//! From version 2 on, leases outlast an outage. "Leases and outages" in raft-core's recipes
//! explains the method.

use raft_core::{Context, Position};
use raft_core_redb::{MachineError, RedbMachine, RedbQueries, Stored, Table};
use serde::{Deserialize, Serialize};

/// Maximum size of a name, so that every command about a job fits into the log.
const NAME_BYTES: usize = 1000;

/// Time that a worker gets after an outage, to find the leader and hand in its result.
const GRACE_MS: u64 = 10_000;

/// Time between checks while a lease is near its end. One that is late by more shows an outage.
const CHECK_MS: u64 = 1000;

/// Most extensions of one lease, so that frequent elections cannot keep a dead worker's job.
const EXTENSIONS_MAX: u8 = 5;

#[derive(Serialize, Deserialize)]
pub(crate) struct Queue {
    jobs: Table<String, Job>,
    waiting: Table<(Position, String), ()>,
    /// Leased jobs by the end of their lease: the timers.
    deadlines: Table<(u64, String), ()>,
    /// Time of the last wake-up.
    woken_ms: Table<(), u64>,
    /// Names and results that the leader has yet to announce.
    pub(crate) outbox: Table<Position, (String, String)>,
    /// Empty until the first command of version 2, so that older logs replay as they were applied.
    check: Table<(), Check>,
    /// How often outages have extended the present lease of a job.
    extensions: Table<String, u8>,
}

#[derive(Deserialize)]
struct QueueV1 {
    jobs: Table<String, Job>,
    waiting: Table<(Position, String), ()>,
    deadlines: Table<(u64, String), ()>,
    woken_ms: Table<(), u64>,
    outbox: Table<Position, (String, String)>,
}

/// When, and in which term, the next `Expire` comes if the cluster goes on serving.
#[derive(Serialize, Deserialize)]
struct Check {
    due_ms: u64,
    term: u64,
}

impl Check {
    /// Returns the next check that a lease with this end needs.
    fn before(until_ms: u64, context: &Context) -> Check {
        let near_ms = until_ms.saturating_sub(GRACE_MS + CHECK_MS);
        let due_ms = (context.time_unix_ms + CHECK_MS).clamp(near_ms, until_ms);
        Check { due_ms, term: context.position.term }
    }

    fn is_missed(&self, context: &Context) -> bool {
        let late_ms = context.time_unix_ms.saturating_sub(self.due_ms);
        late_ms > CHECK_MS || context.position.term != self.term
    }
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

    const VERSION: u32 = 2;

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
                self.lease(name.clone(), here, until_ms)?;

                // Postponing a check that is overdue would hide an outage.
                let check = Check::before(until_ms, context);
                if self.check.get(&())?.is_some_and(|planned| check.due_ms < planned.due_ms) {
                    self.check.insert(&(), &check)?;
                }
                return Ok(Reply::Taken { name, lease: here });
            }
            Command::Complete { name, lease: shown, result } => match self.jobs.get(&name)? {
                Some(Job::Leased { lease, until_ms }) if lease == shown => {
                    self.outbox.insert(&self.outbox_key(here)?, &(name.clone(), result.clone()))?;
                    self.jobs.insert(&name, &Job::Done { lease, result })?;
                    self.extensions.remove(&name)?;
                    self.deadlines.remove(&(until_ms, name))?;
                }
                Some(Job::Done { lease, .. }) if lease == shown => {}
                _ => return Ok(Reply::Refused),
            },
            Command::Expire if context.version < 2 => self.end_due_leases(context)?,
            Command::Expire => {
                // This comes first, because the leases may be due only through the outage.
                if self.check.get(&())?.is_none_or(|check| check.is_missed(context)) {
                    self.extend_leases(now_ms + GRACE_MS)?;
                }
                self.end_due_leases(context)?;
                self.check.insert(&(), &Check::before(self.first_deadline_ms()?, context))?;
            }
            Command::Announced { at } => drop(self.outbox.remove(&at)?),
        }
        Ok(Reply::Accepted)
    }

    fn next_wake_up(&self) -> Result<Option<(u64, Command)>, MachineError> {
        let due_ms = match self.check.get(&())? {
            Some(check) => check.due_ms,
            None => self.first_deadline_ms()?,
        };
        Ok((due_ms < u64::MAX).then_some((due_ms, Command::Expire)))
    }

    // The commands of workers stay at version 1, so they are accepted throughout an upgrade.
    fn version_of(command: &Command) -> u32 {
        if matches!(command, Command::Expire) { 2 } else { 1 }
    }

    fn decode_state(_version: u32, stored: &mut Stored<'_>) -> Result<Queue, MachineError> {
        let QueueV1 { jobs, waiting, deadlines, woken_ms, outbox } = stored.tables()?;
        let (check, extensions) = (stored.empty_table(), stored.empty_table());
        Ok(Queue { jobs, waiting, deadlines, woken_ms, outbox, check, extensions })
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

    fn first_deadline_ms(&self) -> Result<u64, MachineError> {
        Ok(self.deadlines.first()?.map_or(u64::MAX, |((until_ms, _), ())| until_ms))
    }

    fn lease(&mut self, name: String, lease: Position, until_ms: u64) -> Result<(), MachineError> {
        self.jobs.insert(&name, &Job::Leased { lease, until_ms })?;
        self.deadlines.insert(&(until_ms, name), &()).map(drop)
    }

    /// Lets each lease last at least until this time, unless it has used up its extensions.
    fn extend_leases(&mut self, until_ms: u64) -> Result<(), MachineError> {
        let ending = self.deadlines.range(..(until_ms, String::new()));
        for ((old_ms, name), ()) in ending.collect::<Result<Vec<_>, _>>()? {
            let extensions = self.extensions.get(&name)?.unwrap_or(0);
            if extensions < EXTENSIONS_MAX
                && let Some(Job::Leased { lease, .. }) = self.jobs.get(&name)?
            {
                self.extensions.insert(&name, &(extensions + 1))?;
                self.deadlines.remove(&(old_ms, name.clone()))?;
                self.lease(name, lease, until_ms)?;
            }
        }
        Ok(())
    }

    fn end_due_leases(&mut self, context: &Context) -> Result<(), MachineError> {
        let now_ms = context.time_unix_ms;
        self.woken_ms.insert(&(), &now_ms)?;
        while let Some((due, ())) = self.deadlines.first()?.filter(|it| it.0.0 <= now_ms) {
            self.deadlines.remove(&due)?;
            self.extensions.remove(&due.1)?;
            self.enqueue(due.1, context.position)?;
        }
        Ok(())
    }

    fn enqueue(&mut self, name: String, at: Position) -> Result<(), MachineError> {
        self.jobs.insert(&name, &Job::Waiting)?;
        self.waiting.insert(&(at, name), &()).map(drop)
    }
}
