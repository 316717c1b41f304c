//! Queries: each waits for its level, and then for its turn. The queries of one remote stream share
//! a turn, and so do those of this node's own callers. Turns run on the state machine's thread,
//! unless the machine can be read while it applies commands.

use std::collections::VecDeque;
use std::error::Error as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use raft_core_wire::answer::Answer;
use raft_core_wire::codec::with_nesting_levels;
use raft_core_wire::limits::NESTING_LEVELS;
use raft_core_wire::position::Position;
use raft_core_wire::rpc::query::{ANSWER_BYTES, MESSAGE_BYTES, QUERY_BYTES, WINDOW};
use raft_core_wire::schema::{QueryTypes, queries};
use telegraph_proto::raft as proto;
use telegraph_proto::raft::tagged_answer::Result as Outcome;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::{Instant, timeout_at};

use crate::config::{Config, QUERY_STREAMS};
use crate::consensus::Engine;
use crate::consensus::machine::worker::Machine;
use crate::reads::query_streams::QueryStreams;
use crate::reads::waiting_queries::{WaitingQueries, WaitingQuery};
use crate::runtime::blocking::spawn_blocking;
use crate::runtime::tasks::panic_text;
use crate::state_machine::OnDiskStateMachine;
use crate::types::query_error::QueryError;

/// Places for the queries of all clients: sixteen full streams, and at most 128 MiB.
const PLACES: usize = 16 * WINDOW as usize;

/// Time after which the queries of one turn give way to commands and other queries.
const TURN: Duration = Duration::from_millis(1);

/// Turns at a time on a machine that can be read while it applies commands. Each takes one of
/// tokio's blocking threads, which the engine needs too.
const CONCURRENT_TURNS: usize = 128;

/// Maximum length of the text of a failure, in characters.
const DETAIL_CHARS: usize = 1024;

const BUSY: &str = "the state machine was busy until the deadline";

/// Failure of a query that is beyond the limit of nesting.
pub(crate) const TOO_DEEP: &str =
    "the query is nested too deeply; use a list instead of a recursive type";

/// Answers the queries of all clients of a node.
#[derive(Debug)]
pub(crate) struct QueryRunner {
    /// Description for clients.
    pub(crate) types: proto::QueryTypes,
    pub(crate) places: Arc<Semaphore>,
    pub(crate) streams: QueryStreams,
    layouts: Arc<QueryTypes>,
    max_nesting: u32,
    engine: Engine,
    machine: Machine,
    /// Held while a turn is queued or runs. If turns run on the machine's thread, there is only
    /// one, so that commands wait for at most one.
    turns: Arc<Semaphore>,
    waiting: WaitingQueries,
}

/// A query whose level the state has reached.
pub(crate) struct ReadyQuery {
    pub(crate) tag: u64,
    pub(crate) payload: Bytes,
    pub(crate) deadline: Instant,
    pub(crate) _places: Option<[OwnedSemaphorePermit; 2]>,
}

impl QueryRunner {
    pub(crate) fn new(
        types: &QueryTypes,
        engine: &Engine,
        machine: &Machine,
        config: &Config,
    ) -> QueryRunner {
        let [query, found] = queries::to_texts(types);
        let is_concurrent = machine.typed.as_ref().is_some_and(|it| it.queries.is_some());
        QueryRunner {
            types: proto::QueryTypes { query, found },
            places: Arc::new(Semaphore::new(PLACES)),
            layouts: Arc::new(types.clone()),
            engine: engine.clone(),
            machine: machine.clone(),
            turns: Semaphore::new(if is_concurrent { CONCURRENT_TURNS } else { 1 }).into(),
            waiting: WaitingQueries::default(),
            streams: QueryStreams::new(config.max_query_streams.max(QUERY_STREAMS)),
            max_nesting: config.max_nesting.max(NESTING_LEVELS),
        }
    }

    /// Takes and answers as many queries as fit into one turn and one message, and at least one.
    /// Returns `None` if the node has stopped.
    pub(crate) async fn take_turn(
        &self,
        ready: &mut VecDeque<ReadyQuery>,
    ) -> Option<Vec<proto::TaggedAnswer>> {
        let permit = Arc::clone(&self.turns).acquire_owned().await.ok()?;
        let mut queries = std::mem::take(ready);
        let answer_first = move |turn: &Turn<'_>| (turn.answer_stream(&mut queries), queries);
        let (answers, left) = self.run_turn(permit, answer_first).await?;
        *ready = left;
        Some(answers)
    }

    /// Answers a query of this node's own application, in its own turn or in that of another.
    pub(crate) async fn answer_one(
        &self,
        payload: Bytes,
        deadline: Instant,
    ) -> Result<Answer<Bytes>, QueryError> {
        if payload.len() > QUERY_BYTES {
            return Err(QueryError::TooLarge);
        }
        let (caller, answer) = oneshot::channel();
        let ticket = self.waiting.push(WaitingQuery { payload, deadline, caller });

        // A turn begins with its caller's query, so no caller needs a second one. Once it is queued
        // it hands out the answers itself, so no caller depends on the patience of another.
        let own_turn = async {
            let permit = Arc::clone(&self.turns).acquire_owned().await;

            // One answer of the leader wakes many readers. They must queue before the turn begins,
            // or the machine's thread would wake up for each of them.
            tokio::task::yield_now().await;

            if let Ok(permit) = permit
                && let Some(own) = ticket.withdraw()
            {
                let others = self.waiting.clone();
                self.run_turn(permit, move |turn| turn.answer_waiting(own, &others)).await;
            }
            std::future::pending().await
        };
        tokio::select! {
            biased;
            answer = timeout_at(deadline, answer) => match answer {
                Ok(outcome) => result_of(outcome.ok()),
                Err(_) => Err(QueryError::Unavailable(BUSY.into())),
            },
            never = own_turn => never,
        }
    }

    /// Answers as many of the first queries as fit into one turn, and at least one.
    pub(crate) async fn answer_some(
        &self,
        queries: Vec<Bytes>,
        deadline: Instant,
    ) -> Vec<Result<Answer<Bytes>, QueryError>> {
        let ready = |payload| ReadyQuery { tag: 0, payload, deadline, _places: None };
        match self.take_turn(&mut queries.into_iter().map(ready).collect()).await {
            Some(answers) => answers.into_iter().map(|it| result_of(it.result)).collect(),
            None => vec![result_of(None)],
        }
    }

    /// Runs `work` where the state can be read. Returns `None` if the node has stopped.
    async fn run_turn<T: Send + 'static>(
        &self,
        permit: OwnedSemaphorePermit,
        work: impl FnOnce(&Turn<'_>) -> T + Send + 'static,
    ) -> Option<T> {
        let (layouts, max_nesting) = (Arc::clone(&self.layouts), self.max_nesting);
        let (runtime, timed) = (Handle::current(), self.engine.clone());
        let run = move |ask: Ask<'_>| {
            let _permit = permit;
            let turn = Turn { ask, layouts, max_nesting, began: now(&runtime), runtime };
            let result = work(&turn);
            timed.observer().metrics.query_turn.time(now(&turn.runtime) - turn.began);
            result
        };

        let engine = self.engine.clone();
        if let Some(typed) = self.machine.typed.clone().filter(|it| it.queries.is_some()) {
            let ask = move |query: &[u8]| {
                // Read first. If the state has later entries, it names its last command.
                let applied = engine.applied().borrow().unwrap_or_default();
                let found = typed.queries.as_ref()?(query)?;
                Some(found.map(|it| Answer { position: it.position.max(applied), ..it }))
            };
            return spawn_blocking(move || run(&ask)).await.ok();
        }

        let on_machine = move |machine: &mut dyn OnDiskStateMachine| {
            run(&|query| {
                let (position, found) = (engine.in_machine()?, machine.answer_query(query));
                let found = found.map_err(|it| it.source().map(ToString::to_string));
                let found = found.map_err(Option::unwrap_or_default);
                Some(found.map(|value| Answer { position, value }))
            })
        };
        self.machine.run(on_machine).await.ok()
    }
}

fn result_of(outcome: Option<Outcome>) -> Result<Answer<Bytes>, QueryError> {
    match outcome {
        Some(Outcome::Found(proto::Found { position, payload })) => {
            let proto::Position { term, index } = position.unwrap_or_default();
            Ok(Answer { position: Position { term, index }, value: payload })
        }
        Some(Outcome::Failed(why)) => Err(QueryError::Failed(why)),
        Some(Outcome::TooLarge(_)) => Err(QueryError::AnswerTooLarge),
        Some(Outcome::NotNow(why)) => Err(QueryError::Unavailable(why)),
        None => Err(QueryError::Unavailable("the node has stopped".into())),
    }
}

/// Puts a query to the state. Returns `None` if the state is not available.
type Ask<'a> = &'a dyn Fn(&[u8]) -> Option<Result<Answer<Bytes>, String>>;

/// Access to the state, for as many queries as begin within [`TURN`].
struct Turn<'a> {
    ask: Ask<'a>,
    layouts: Arc<QueryTypes>,
    max_nesting: u32,
    began: Instant,
    runtime: Handle,
}

impl Turn<'_> {
    /// Takes and answers the first queries of a stream, as far as they fit into one message.
    fn answer_stream(&self, queries: &mut VecDeque<ReadyQuery>) -> Vec<proto::TaggedAnswer> {
        let (mut answers, mut bytes) = (Vec::new(), 0);
        while let Some(query) = queries.pop_front() {
            let outcome = self.answer(&query.payload, query.deadline);
            let answer = proto::TaggedAnswer { tag: query.tag, result: Some(outcome) };
            bytes += answer.encoded_len();
            answers.push(answer);
            if bytes >= MESSAGE_BYTES || self.is_over() {
                break;
            }
        }
        answers
    }

    /// Answers `first`, and then the queries that have waited longest.
    fn answer_waiting(&self, first: WaitingQuery, others: &WaitingQueries) {
        let mut next = Some(first);
        while let Some(query) = next {
            // Each answer leaves at once, because the next query may be slow.
            let _ = query.caller.send(self.answer(&query.payload, query.deadline));
            next = if self.is_over() { None } else { others.pop() };
        }
    }

    fn answer(&self, query: &[u8], deadline: Instant) -> Outcome {
        if deadline < self.began {
            Outcome::NotNow(BUSY.into())
        } else if queries::is_too_deep(&self.layouts, query, self.max_nesting) {
            Outcome::Failed(TOO_DEEP.into())
        } else {
            with_nesting_levels(self.max_nesting, || answer(self.ask, query))
        }
    }

    fn is_over(&self) -> bool {
        now(&self.runtime) >= self.began + TURN
    }
}

/// The machine's thread does not otherwise see a clock that a test has paused or advanced.
fn now(runtime: &Handle) -> Instant {
    let _entered = runtime.enter();
    Instant::now()
}

fn answer(ask: Ask<'_>, query: &[u8]) -> Outcome {
    // The machine is only read, so a panic leaves it whole.
    let failure = match catch_unwind(AssertUnwindSafe(|| ask(query))) {
        Ok(None) => return Outcome::NotNow("the state is being replaced".into()),
        Ok(Some(Ok(found))) if found.value.len() > ANSWER_BYTES => {
            let (bytes, limit) = (found.value.len() as u64, ANSWER_BYTES as u64);
            return Outcome::TooLarge(proto::AnswerTooLarge { bytes, limit });
        }
        Ok(Some(Ok(Answer { position: Position { term, index }, value: payload }))) => {
            let position = Some(proto::Position { term, index });
            return Outcome::Found(proto::Found { position, payload });
        }
        Ok(Some(Err(why))) => why,
        Err(panic) => format!("it panicked: {}", panic_text(panic.as_ref())),
    };
    Outcome::Failed(failure.chars().take(DETAIL_CHARS).collect())
}
