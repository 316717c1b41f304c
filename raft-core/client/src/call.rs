//! Calls to one member.

use std::time::Duration;

use raft_core_wire::allowance::allowance_ms;
use raft_core_wire::error::ProposeError;
use raft_core_wire::position::Position;
use raft_core_wire::rpc::propose::Patience;
use raft_core_wire::rpc::reply::{CallResult, NotProcessed, Outcome};
use raft_core_wire::rpc::status::explain;
use telegraph_proto::raft;
use telegraph_proto::raft::read_index_reply::Result as Reply;
use tokio::time::{Instant, timeout_at};

use crate::connection::Connection;

/// Time that a read leaves for another attempt: a connection and a call at a round trip of 2 s.
const READ_RESERVE: Duration = Duration::from_secs(10);
/// Minimum time of an attempt to read. A member may wait for an election, however near it is.
const READ_MIN: Duration = Duration::from_secs(5);

/// A request to the leader.
pub(crate) trait Call {
    /// Result that ends the search for the leader.
    type Output;

    /// Calls `member` once and waits until `deadline` at the latest.
    fn ask(
        &self,
        member: &Connection,
        deadline: Instant,
    ) -> impl Future<Output = Result<Self::Output, NotProcessed>> + Send;

    /// Returns what the result reveals about the member.
    fn clue(output: &Self::Output) -> LeaderClue;
}

/// Information about the member from the result of a call.
pub(crate) enum LeaderClue {
    /// The member is the leader.
    Leads,
    /// The member gave no answer, so the connection is in doubt.
    Lost,
    Nothing,
}

/// A proposal of a command; the leader adds its timestamp.
pub(crate) struct Proposal {
    pub(crate) command: raft::Command,
    pub(crate) patience: Patience,
}

impl Call for Proposal {
    type Output = Outcome;

    async fn ask(&self, member: &Connection, _: Instant) -> CallResult {
        member.stream.propose_with(self.command.clone(), self.patience).await
    }

    fn clue(outcome: &Outcome) -> LeaderClue {
        match outcome {
            Ok(_) => LeaderClue::Leads,
            Err(ProposeError::Timeout { .. }) => LeaderClue::Lost,
            Err(_) => LeaderClue::Nothing,
        }
    }
}

/// A request for a read index. Every failure counts as not processed, because a read changes
/// nothing.
pub(crate) struct ReadIndex;

impl Call for ReadIndex {
    type Output = Position;

    async fn ask(&self, member: &Connection, deadline: Instant) -> Result<Position, NotProcessed> {
        let unavailable = |why: &str| NotProcessed::Unavailable(why.to_owned());
        let now = Instant::now();
        let left =
            read_time(deadline.saturating_duration_since(now), member.step + member.round_trip);
        let deadline = now + left;
        let deadline_ms = allowance_ms(left);
        let request = raft::ReadIndexRequest { caller: Some(member.caller.clone()), deadline_ms };
        let mut service = member.service.clone();
        let reply = timeout_at(deadline, service.read_index(request)).await;
        let reply = reply.map_err(|_| unavailable("there was no reply before the deadline"))?;
        match reply.map_err(|status| unavailable(&explain(&status)))?.into_inner().result {
            Some(Reply::Position(at)) => Ok(Position { term: at.term, index: at.index }),
            Some(Reply::NotLeader(hint)) => Err(NotProcessed::NotLeader(hint)),
            Some(Reply::Refused(refused)) => Err(NotProcessed::Unavailable(refused.detail)),
            None => Err(unavailable("the member sent an empty reply")),
        }
    }

    fn clue(_: &Position) -> LeaderClue {
        LeaderClue::Leads
    }
}

/// Returns the share of the time `left` for one attempt to read. It ends early only so that a
/// silent connection can be replaced before the deadline.
fn read_time(left: Duration, usual: Duration) -> Duration {
    left.saturating_sub(READ_RESERVE).max(usual).max(READ_MIN).min(left)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_read_has_time_however_short_the_connect_timeout_is() {
        for (left, expected) in [(3, 3), (15, 5), (60, 50)] {
            let time = read_time(Duration::from_secs(left), Duration::from_millis(50));
            assert_eq!(time, Duration::from_secs(expected));
        }
    }
}
