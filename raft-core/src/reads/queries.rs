//! Queries of remote clients: each waits for its level, and then for the state machine's thread.

use std::collections::VecDeque;
use std::error::Error as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use raft_core_rpc::query::{ANSWER_BYTES, MESSAGE_BYTES, WINDOW};
use raft_core_types::position::Position;
use raft_core_types::schema::QueryTypes;
use telegraph_proto::raft as proto;
use telegraph_proto::raft::tagged_answer::Result as Outcome;
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use crate::consensus::Engine;
use crate::consensus::apply::machine::Machine;
use crate::runtime::tasks::panic_text;
use crate::state_machine::OnDiskStateMachine;

/// Places for the queries of all clients: sixteen full streams, and at most 128 MiB.
const PLACES: usize = 16 * WINDOW as usize;

/// Time after which the queries of one stream give way to commands and other streams.
const TURN: Duration = Duration::from_millis(1);

/// Maximum length of the text of a failure, in characters.
const DETAIL_CHARS: usize = 1024;

/// Answers the queries of all clients of a node.
#[derive(Debug)]
pub(crate) struct QueryRunner {
    /// Description for clients.
    pub(crate) types: proto::QueryTypes,
    pub(crate) places: Arc<Semaphore>,
    layouts: Arc<QueryTypes>,
    engine: Engine,
    machine: Machine,
    /// Held while a turn is queued or runs, so that commands wait for at most one.
    turn: Mutex<()>,
}

/// A query whose level the state has reached.
pub(crate) struct ReadyQuery {
    pub(crate) tag: u64,
    pub(crate) payload: Bytes,
    pub(crate) deadline: Instant,
    pub(crate) _places: [OwnedSemaphorePermit; 2],
}

impl QueryRunner {
    pub(crate) fn new(types: &QueryTypes, engine: &Engine, machine: &Machine) -> QueryRunner {
        let [query, found] = types.to_texts();
        QueryRunner {
            types: proto::QueryTypes { query, found },
            places: Arc::new(Semaphore::new(PLACES)),
            layouts: Arc::new(types.clone()),
            engine: engine.clone(),
            machine: machine.clone(),
            turn: Mutex::default(),
        }
    }

    /// Takes and answers as many queries as fit into one turn and one message, and at least one.
    /// Returns `None` if the node has stopped.
    pub(crate) async fn take_turn(
        &self,
        ready: &mut VecDeque<ReadyQuery>,
    ) -> Option<Vec<proto::TaggedAnswer>> {
        let _turn = self.turn.lock().await;
        let (mut queries, engine) = (std::mem::take(ready), self.engine.clone());
        let layouts = Arc::clone(&self.layouts);
        // The machine's thread does not see a clock that a test has paused or advanced.
        let runtime = tokio::runtime::Handle::current();
        let turn = self.machine.run(move |machine| {
            let now = || {
                let _entered = runtime.enter();
                Instant::now()
            };
            let (position, began) = (engine.in_machine(), now());
            let (mut answers, mut bytes) = (Vec::new(), 0);
            while let Some(query) = queries.pop_front() {
                let outcome = match position {
                    _ if query.deadline < began => {
                        Outcome::NotNow("the state machine was busy until the deadline".into())
                    }
                    _ if layouts.is_too_deep(&query.payload) => {
                        Outcome::Failed("it is nested too deeply. Use a list for a chain".into())
                    }
                    None => Outcome::NotNow("the state is being replaced".into()),
                    Some(position) => answer(machine, position, &query.payload),
                };
                let answer = proto::TaggedAnswer { tag: query.tag, result: Some(outcome) };
                bytes += answer.encoded_len();
                answers.push(answer);
                if bytes >= MESSAGE_BYTES || now() >= began + TURN {
                    break;
                }
            }
            engine.observer().metrics.query_turn.time(now() - began);
            (answers, queries)
        });
        let (answers, left) = turn.await.ok()?;
        *ready = left;
        Some(answers)
    }
}

fn answer(machine: &dyn OnDiskStateMachine, at: Position, query: &[u8]) -> Outcome {
    // The machine is only read, so a panic leaves it whole.
    let failure = match catch_unwind(AssertUnwindSafe(|| machine.answer_query(query))) {
        Ok(Ok(found)) if found.len() > ANSWER_BYTES => {
            let (bytes, limit) = (found.len() as u64, ANSWER_BYTES as u64);
            return Outcome::TooLarge(proto::AnswerTooLarge { bytes, limit });
        }
        Ok(Ok(payload)) => {
            let position = Some(proto::Position { term: at.term, index: at.index });
            return Outcome::Found(proto::Found { position, payload });
        }
        Ok(Err(error)) => error.source().map(ToString::to_string).unwrap_or_default(),
        Err(panic) => format!("it panicked: {}", panic_text(panic.as_ref())),
    };
    Outcome::Failed(failure.chars().take(DETAIL_CHARS).collect())
}
