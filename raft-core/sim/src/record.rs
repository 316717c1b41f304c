//! The callers' history, kept twice: for our own checkers, and for porcupine, which is not ours.
//!
//! Porcupine sees no positions: only beginnings, ends, requests and replies.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use porcupine_rs::Operation;
use raft_core::Position;
use raft_core::testing::{self, History, Model as _};
use tokio::time::Instant;

use crate::model::{self, Specified};

/// The history; clones share it.
#[derive(Clone, Default)]
pub(crate) struct Record {
    pub(crate) history: History,
    calls: Arc<Mutex<Calls>>,
    /// Steps that porcupine had left after its last judgement.
    pub(crate) steps_left: Arc<AtomicI64>,
}

#[derive(Default)]
struct Calls {
    now: i64,
    /// Calls that were not refused, by their beginning, with their end and reply if they have one.
    all: BTreeMap<i64, (Request, Option<(i64, Bytes)>)>,
    acknowledged: Vec<(Instant, Position)>,
}

#[derive(Clone, Debug)]
enum Request {
    Write(Bytes),
    Read(Bytes),
}

/// A call in progress. If it is dropped, its outcome is unknown.
pub(crate) struct Call {
    ours: testing::Call,
    record: Record,
    began: i64,
}

/// Judgement of porcupine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Linearizable,
    Rejected,
    Undecided,
}

impl Record {
    pub(crate) fn write(&self, command: Bytes) -> Call {
        self.begin(self.history.write(command.clone()), Request::Write(command))
    }

    pub(crate) fn read(&self, question: Bytes) -> Call {
        self.begin(self.history.read(question.clone()), Request::Read(question))
    }

    /// Returns the highest position of a write that was acknowledged before `time`.
    pub(crate) fn acknowledged_before(&self, time: Instant) -> Position {
        let calls = self.calls.lock().expect("a panic ends the run");
        let earlier = calls.acknowledged.iter().filter(|(at, _)| *at < time);
        earlier.map(|(_, position)| *position).max().unwrap_or_default()
    }

    /// Lets porcupine judge the whole history, followed by a read that found `commands`. Its limit
    /// is a number of steps, because a run has no real clock.
    ///
    /// A write with an unknown outcome never ends. It takes effect where that last read has it, or
    /// not at all; porcupine would otherwise try all subsets of them. This only forbids orders, so
    /// it makes no wrong history pass.
    pub(crate) fn judge(&self, commands: &[Bytes], steps: i64) -> Verdict {
        let (calls, left) = (self.calls.lock().expect("a panic ends the run"), &self.steps_left);
        left.store(steps, Ordering::Relaxed);
        let numbers: BTreeMap<&Bytes, usize> = commands.iter().zip(1..).collect();
        let operation = |call_time, return_time, request: &Request, replies| {
            let op = Step { request: request.clone(), replies, left: Arc::clone(left) };
            Operation::<Step> { client_id: None, call_time, return_time, op, metadata: None }
        };
        let seen = calls.all.iter().filter_map(|(began, (request, end))| {
            let (ended, replies) = match (request, end) {
                (_, Some((ended, reply))) => (*ended, vec![reply.clone()]),
                (Request::Read(_), None) => return None,
                (Request::Write(command), None) => {
                    let number = *numbers.get(command)?;
                    (i64::MAX, vec![model::reply(number, false), model::reply(number, true)])
                }
            };
            Some(operation(*began, ended, request, replies))
        });
        let unused_name = Request::Read(u64::MAX.to_string().into());
        let count = vec![model::answer(commands.len(), None)];
        let last = operation(calls.now + 1, calls.now + 2, &unused_name, count);
        match porcupine_rs::check_operations(&Vec::from_iter(seen.chain([last]))) {
            true => Verdict::Linearizable,
            false if left.load(Ordering::Relaxed) < 0 => Verdict::Undecided,
            false => Verdict::Rejected,
        }
    }

    fn begin(&self, ours: testing::Call, request: Request) -> Call {
        let calls = &mut *self.calls.lock().expect("a panic ends the run");
        calls.now += 1;
        calls.all.insert(calls.now, (request, None));
        Call { ours, record: self.clone(), began: calls.now }
    }
}

impl Call {
    pub(crate) fn done(self, at: Position, reply: Bytes) {
        self.ours.done(at, reply.clone());
        let calls = &mut *self.record.calls.lock().expect("a panic ends the run");
        calls.now += 1;
        let (request, end) = calls.all.get_mut(&self.began).expect("it has begun");
        *end = Some((calls.now, reply));
        if let Request::Write(_) = request {
            calls.acknowledged.push((Instant::now(), at));
        }
    }

    pub(crate) fn refused(self) {
        self.ours.refused();
        self.record.calls.lock().expect("a panic ends the run").all.remove(&self.began);
    }
}

/// A request with the replies that it may have had.
#[derive(Clone, Debug)]
struct Step {
    request: Request,
    replies: Vec<Bytes>,
    /// Number of steps after which none is possible, which ends the search.
    left: Arc<AtomicI64>,
}

impl porcupine_rs::Model for Step {
    type State = Arc<Specified>;
    type Op = Step;
    type Metadata = ();

    fn init() -> Arc<Specified> {
        Arc::default()
    }

    fn step(state: &Arc<Specified>, step: &Step) -> (bool, Arc<Specified>) {
        let mut next = Arc::clone(state);
        let reply = match &step.request {
            Request::Write(command) => Arc::make_mut(&mut next).apply(command),
            Request::Read(question) => next.answer(question),
        };
        (step.left.fetch_sub(1, Ordering::Relaxed) > 0 && step.replies.contains(&reply), next)
    }
}
