//! Takes the jobs of one member through their trials and into the log, one group at a time.
//!
//! The next group waits until the last one is applied here, so the jobs of one member never race
//! each other. They gather meanwhile.

use std::collections::VecDeque;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::join_all;
use raft_core::ReadLevel;
use raft_core::error::{CommandError, ProposeError, ReadError};
use raft_core::internal::{Marks, Turn};
use tokio::runtime::Handle;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use crate::database::command::{Command, Verdict, Writes};
use crate::database::group::{Entry, Grant, Group, Round};
use crate::database::job::{Attempted, Job, Order, Ticket};
use crate::database::member::{Member, Patience, Session};
use crate::database::mirror::Mirror;
use crate::database::plan::Cause;
use crate::database::trial::{Stop, overdue};
use crate::error::Error;
use crate::shared::lock;

/// Time between two looks whether a closure hangs.
const LOOK_PAUSE: Duration = Duration::from_millis(100);

/// Longest wait within a turn until this member has applied all before it.
const CATCH_UP: Duration = Duration::from_secs(1);

/// Time for which all closures take turns, once most have lost again. Each race would be wasted.
const CONTENDED_FOR: Duration = Duration::from_millis(250);

/// Time for which a caller outlasts its timeout, to learn whether its write was proposed.
const GRACE: Duration = Duration::from_millis(100);

pub(crate) struct Runner {
    pub(crate) member: Arc<Member>,
    runtime: Handle,
    waiting: Mutex<VecDeque<Job>>,
    /// Whether a task serves the jobs. It changes only while `waiting` is locked.
    is_served: AtomicBool,
    /// Whether this member has been current once. Before, its file may even be of a lost cluster.
    has_caught_up: AtomicBool,
    contended_until: Mutex<Option<Instant>>,
    mirror: Mutex<Option<Mirror>>,
}

impl Runner {
    /// Jobs will run on the present runtime.
    pub(crate) fn new(member: Member) -> Runner {
        Runner {
            member: Arc::new(member),
            runtime: Handle::current(),
            waiting: Mutex::default(),
            is_served: AtomicBool::new(false),
            has_caught_up: AtomicBool::new(false),
            contended_until: Mutex::default(),
            mirror: Mutex::default(),
        }
    }

    /// Makes one attempt. A repetition goes to the front of the line.
    pub(crate) async fn attempt(self: &Arc<Runner>, order: Order, is_repeated: bool) -> Attempted {
        /// Keeps the write from being proposed once its caller has left.
        struct Leaving(Ticket);

        impl Drop for Leaving {
            fn drop(&mut self) {
                self.0.take();
            }
        }

        let patience = order.patience;
        let leaving = Leaving(Ticket::default());
        let (done, mut attempted) = oneshot::channel();
        self.line_up(Job { order, ticket: leaving.0.clone(), done }, is_repeated);

        let error = match timeout(patience.left(), &mut attempted).await {
            Ok(Ok(attempted)) => return attempted,
            _ if leaving.0.take() => self.unproposed(),
            Ok(Err(_)) => unknown(),
            Err(_) => match timeout(GRACE, attempted).await {
                Ok(Ok(attempted)) => return attempted,
                _ => unknown(),
            },
        };
        Attempted::Stopped { stop: Stop::Failed(Error::Command(error.into())), migrations: 0 }
    }

    fn unproposed(&self) -> ProposeError {
        match self.member.node.node().status().leader {
            Some(_) => ProposeError::Overloaded,
            None => ProposeError::NoLeader { detail: "no leader is known".into() },
        }
    }

    fn line_up(self: &Arc<Runner>, job: Job, is_repeated: bool) {
        let mut waiting = lock(&self.waiting);
        if is_repeated {
            waiting.push_front(job)
        } else {
            waiting.push_back(job)
        }
        if !self.is_served.swap(true, Relaxed) {
            self.runtime.spawn(Arc::clone(self).serve());
        }
    }

    async fn serve(self: Arc<Runner>) {
        while let Some(patience) = self.first_patience() {
            if let Err(error) = Box::pin(self.round(patience)).await {
                // Its caller may have left meanwhile, and a repetition may have taken its place.
                let mut waiting = lock(&self.waiting);
                let place = waiting.iter().position(|job| job.order.patience == patience);
                if let Some(job) = place.and_then(|place| waiting.remove(place)) {
                    job.fail(error);
                }
            }
        }
    }

    fn first_patience(&self) -> Option<Patience> {
        let mut waiting = lock(&self.waiting);
        while waiting.pop_front_if(|job| job.done.is_closed()).is_some() {}
        self.is_served.store(!waiting.is_empty(), Relaxed);
        waiting.front().map(|job| job.order.patience)
    }

    /// Serves one group. An error is that of the first job, and precedes any proposal.
    async fn round(self: &Arc<Runner>, patience: Patience) -> Result<(), Error> {
        // Each of these could be an entry, or a wait, within the turn.
        let session = self.member.session(patience.left()).await?;
        let level = match self.has_caught_up.load(Relaxed) {
            true => ReadLevel::AtLeast(self.member.last_reply()),
            false => ReadLevel::Linearizable,
        };
        self.member.node.node().wait_for_read(level, patience.left()).await?;
        self.has_caught_up.store(true, Relaxed);

        let turn = match self.cause() {
            Some(cause) => Some(self.take_turn(cause, patience).await?),
            None => None,
        };
        let group = self.fill(turn.as_ref().map(Grant::of)).await?;
        self.propose(group, turn, session).await;
        Ok(())
    }

    fn cause(&self) -> Option<Cause> {
        let is_contended = lock(&self.contended_until).is_some_and(|until| Instant::now() < until);
        let own = lock(&self.waiting).iter().find_map(|job| job.order.turn());
        own.or(is_contended.then_some(Cause::Contention))
    }

    /// Returns a turn in which this member has applied all earlier entries.
    async fn take_turn(&self, cause: Cause, patience: Patience) -> Result<Turn, Error> {
        let node = self.member.node.node();
        loop {
            let turn =
                node.internal().take_turn(patience.left()).await.map_err(CommandError::from)?;
            self.member.shared()?.disks.link.get().inspect(|link| link.turns.one(cause.name()));

            // An entry of a leader that has been replaced may never come.
            match node.wait_for_read(ReadLevel::AtLeast(turn.after), CATCH_UP).await {
                Ok(_) => return Ok(turn),
                Err(error @ (ReadError::Fenced | ReadError::Stopped(_))) => {
                    return Err(error.into());
                }
                Err(_) => drop(turn),
            }
            node.wait_for_read(ReadLevel::Linearizable, patience.left()).await?;
        }
    }

    /// Runs a trial on a blocking thread, and leaves that behind if a closure hangs.
    async fn fill(self: &Arc<Runner>, grant: Option<Grant>) -> Result<Group, Error> {
        let group = Arc::<Mutex<Group>>::default();
        let (runner, shared) = (Arc::clone(self), Arc::clone(&group));
        let mut filling = self.runtime.spawn_blocking(move || {
            let kept = lock(&runner.mirror).take();
            let mirror = kept.map_or_else(Mirror::new, Ok)?;
            let Runner { member, waiting, .. } = &*runner;
            Round { member, waiting, group: &shared, mirror: &mirror, grant }.run()?;
            *lock(&runner.mirror) = Some(mirror).filter(Mirror::is_light);
            Ok(())
        });

        let ended = loop {
            match timeout(LOOK_PAUSE, &mut filling).await {
                Ok(ended) => {
                    break ended.unwrap_or_else(|panic| Err(Error::File(panic.to_string())));
                }
                Err(_) if lock(&group).hangs() => break Err(overdue()),
                Err(_) => {}
            }
        };

        let mut group = lock(&group).close();
        match (ended, group.running.take()) {
            (Err(error), Some(job)) => job.fail(error),
            (Err(error), None) if group.entries.is_empty() => return Err(error),
            _ => {}
        }
        Ok(group)
    }

    async fn propose(&self, mut group: Group, turn: Option<Turn>, session: Option<&Session>) {
        let Some(last) = group.entries.len().checked_sub(1) else { return };
        let is_in_turn = turn.is_some();
        let mut marks = vec![turn.as_ref().map(|turn| turn.mark(0)).unwrap_or_default(); last];
        marks.push(turn.map(|turn| turn.mark_last(group.needed_bytes)).unwrap_or_default());

        // Later entries build on the first, so they have to be compared wherever they land.
        let mut base = Some(group.base);
        let entries = std::mem::take(&mut group.entries).into_iter().zip(marks);
        let proposals = entries.map(|(Entry { writes, jobs, .. }, marks)| {
            let command = Command::Writes(Writes::new(group.migrations, base.take(), writes));
            self.propose_entry(command, jobs, session, marks, is_in_turn)
        });
        let mut losses = Vec::new();
        join_all(proposals).await.into_iter().for_each(|it| losses.extend(it));

        let lost = Vec::from_iter(losses.iter().flatten());
        if !is_in_turn && lost.len() * 2 > losses.len() && lost.iter().any(|before| **before > 0) {
            *lock(&self.contended_until) = Some(Instant::now() + CONTENDED_FOR);
        }
    }

    /// Answers the jobs of one entry. For each that has lost, it returns its earlier losses.
    async fn propose_entry(
        &self,
        command: Command,
        jobs: Vec<Job>,
        session: Option<&Session>,
        marks: Marks,
        is_in_turn: bool,
    ) -> Vec<Option<u32>> {
        let key = jobs.first().and_then(|job| job.order.key);
        let patience = jobs.iter().map(|job| job.order.patience.left()).max().unwrap_or_default();
        let answers =
            match self.member.propose(command.into(), (key, session), marks, patience).await {
                Ok(answers) => answers,
                Err(CommandError::Propose(ProposeError::LowDisk)) if !is_in_turn => {
                    let needs_turn =
                        || Attempted::Stopped { stop: Stop::NeedsTurn(Cause::Disk), migrations: 0 };
                    jobs.into_iter().for_each(|job| job.end(needs_turn()));
                    return Vec::new();
                }
                Err(error) => {
                    jobs.into_iter().for_each(|job| job.fail(error.clone()));
                    return Vec::new();
                }
            };

        let mut losses = Vec::new();
        for (job, answered) in jobs.into_iter().zip(answers) {
            losses.push(matches!(answered.verdict, Verdict::Lost).then_some(job.order.losses));
            job.end(Attempted::Answered(answered));
        }
        losses
    }
}

fn unknown() -> ProposeError {
    ProposeError::Timeout { detail: "the write was not applied before the deadline".into() }
}
