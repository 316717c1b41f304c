//! One query's way through the members, until one of them answers it.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raft_core_wire::allowance::allowance;
use raft_core_wire::answer::Answer;
use raft_core_wire::position::Position;
use raft_core_wire::read_level::ReadLevel;
use raft_core_wire::rpc::propose::deadline;
use raft_core_wire::rpc::query::{QUERY_BYTES, write_level};
use raft_core_wire::schema::QueryTypes;
use raft_core_wire::schema::queries;
use telegraph_proto::raft::TaggedQuery;
use telegraph_proto::raft::tagged_answer::Result as Outcome;
use tokio::time::{Instant, timeout_at};

use crate::caller::Caller;
use crate::connection::Connection;
use crate::query::error::QueryError;
use crate::query_stream::QueryStream;
use crate::search::Search;

/// Longest time for which the first member may wait for the level: about an election. A member that
/// is cut off would otherwise use up the timeout. The time grows by half with each refusal.
const FIRST_WAIT: Duration = Duration::from_secs(1);

/// Round trips added to that time: for the confirmation under way, and for the query's own.
const WAIT_ROUND_TRIPS: u32 = 4;

type Ended = Result<Answer<Bytes>, QueryError>;

/// Returns the difference between the client's types and a member's, if there is one.
pub(super) type Check<'a> = &'a (dyn Fn(&Arc<QueryTypes>) -> Option<String> + Sync);

struct Asking<'a> {
    payload: Bytes,
    level: ReadLevel,
    check: Check<'a>,
    deadline: Instant,
    wait: Duration,
}

/// Reason to ask another member.
enum Miss {
    /// This build of the member can never answer.
    Unfit(QueryError),
    NotNow(String),
    Disconnected(String),
}

/// Asks the member that answered last, and then the others.
pub(super) async fn ask(
    caller: &Caller,
    payload: Bytes,
    level: ReadLevel,
    timeout: Duration,
    check: Check<'_>,
) -> Ended {
    if payload.len() > QUERY_BYTES {
        return Err(QueryError::TooLarge { bytes: payload.len(), limit: QUERY_BYTES });
    }
    let (deadline, wait) = (deadline(timeout), FIRST_WAIT.min(timeout / 4));
    let mut asking = Asking { payload, level, check, deadline, wait };
    let first = caller.route().reader();
    let mut search = Search::new(deadline).beginning_at(first.clone());
    // Members that were unfit since the last one that may yet answer, and the reason of that one.
    let (mut unfit, mut postponed) = (Vec::<(String, QueryError)>::new(), None);
    let detail = loop {
        let member = match Box::pin(caller.next_member(&mut search)).await {
            Ok(member) => member,
            Err(detail) => break detail,
        };
        let address = &member.address;
        // Two earlier meetings enclose a whole lap, although the first lap has another order.
        if let Some((_, error)) = unfit.iter().filter(|(known, _)| known == address).nth(1) {
            return Err(error.clone());
        }
        let silent = |_| Err(Miss::NotNow("there was no reply before the deadline".into()));
        let why = match timeout_at(deadline, asking.attempt(&member)).await.unwrap_or_else(silent) {
            Ok(ended) => {
                caller.route().read_at(address);
                return ended;
            }
            Err(Miss::Unfit(error)) => {
                unfit.push((address.clone(), error));
                "it cannot answer this query".to_owned()
            }
            Err(Miss::NotNow(why)) => {
                unfit.clear();
                asking.wait = timeout.min(asking.wait.saturating_add(asking.wait / 2));
                postponed = Some(format!("{address}: {why}"));
                why
            }
            Err(Miss::Disconnected(why)) => {
                unfit.clear();
                caller.route().lose(&member);
                why
            }
        };
        search.failed(address, format!("{address}: {why}"));
    };
    caller.route().pass_reader(first);
    Err(match (postponed, unfit.pop()) {
        (None, Some((_, error))) => error,
        (postponed, _) => QueryError::Unavailable { detail: postponed.unwrap_or(detail) },
    })
}

impl Asking<'_> {
    async fn attempt(&self, member: &Connection) -> Result<Ended, Miss> {
        let stream = match self.stream_of(member) {
            Ok(stream) => stream,
            Err(error) => {
                // The description is outdated if the member was restarted, as in an upgrade.
                Box::pin(member.probe()).await.map_err(Miss::Disconnected)?;
                return Err(Miss::Unfit(error));
            }
        };
        let left = self.deadline.saturating_duration_since(Instant::now());
        let wait = self.wait.saturating_add(member.round_trip * WAIT_ROUND_TRIPS);
        let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX).max(1);
        let query = TaggedQuery {
            tag: 0,
            payload: self.payload.clone(),
            deadline_ms: millis(left),
            wait_ms: millis(wait.min(allowance(left))),
            level: write_level(self.level),
        };
        Ok(match stream.ask(query).await.map_err(Miss::Disconnected)? {
            Outcome::Found(found) => {
                let at = found.position.unwrap_or_default();
                let position = Position { term: at.term, index: at.index };
                Ok(Answer { position, value: found.payload })
            }
            Outcome::NotNow(why) => return Err(Miss::NotNow(why)),
            Outcome::Failed(why) => {
                Err(QueryError::Failed { detail: format!("{}: {why}", member.address) })
            }
            Outcome::TooLarge(size) => {
                let (bytes, limit) = (size.bytes as usize, size.limit as usize);
                Err(QueryError::AnswerTooLarge { bytes, limit })
            }
        })
    }

    /// Returns the stream of a member that, by its own description, can answer the query.
    fn stream_of<'m>(&self, member: &'m Connection) -> Result<&'m QueryStream, QueryError> {
        let unsupported =
            |why| QueryError::Unsupported { detail: format!("{} {why}", member.address) };
        let Some(stream) = &member.queries else {
            return Err(unsupported(
                "answers no queries. Upgrade its raft-core, and start it with `start_with_queries` \
                 or with a state machine that has `query_types`",
            ));
        };
        if let Some(what) = (self.check)(&stream.types) {
            return Err(QueryError::Schema { what });
        }
        if queries::rejects(&stream.types, &self.payload) {
            return Err(unsupported(
                "does not know this query. Upgrade the members before their clients",
            ));
        }
        Ok(stream)
    }
}
