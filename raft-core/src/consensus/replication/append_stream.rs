//! An open stream of append requests to one member.

use std::collections::VecDeque;
use std::time::Duration;

use openraft::RPCTypes;
use openraft::errors::NetworkError;
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult, ConflictHint};
use telegraph_proto::raft as proto;
use telegraph_proto::raft::append_reply::Result as Reply;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;

use crate::consensus::adapter::types::{LogId, TypeConfig, position};
use crate::consensus::adapter::wire::{
    Malformed, encode_entry, read_log_id, read_log_id_option, read_vote, wire_log_id,
    wire_position, wire_vote,
};
use crate::consensus::replication::peer::{CallError, PeerClient, malformed};
use crate::telemetry::event::Event;

/// Interval at which a member is sent checksums of the applied commands.
const DIGEST_INTERVAL: Duration = Duration::from_secs(1);

/// Age at which the stream for heartbeats is replaced, which costs no further round trip.
const RENEW_AFTER: Duration = Duration::from_secs(1);

/// Append request as openraft passes it on.
pub(crate) type Request = AppendEntriesRequest<TypeConfig>;

/// Stream of append requests in one term. Dropping it signals its end to the member.
#[derive(Debug)]
pub(crate) struct AppendStream {
    requests: mpsc::Sender<proto::AppendRequest>,
    replies: Streaming<proto::AppendReply>,
    /// Requests without a reply, oldest first.
    unanswered: VecDeque<Span>,
    /// Term in which this node leads.
    term: u64,
    opened: Instant,
    /// Time at which the member is to be sent the next checksums of the applied commands.
    digest_due: Instant,
}

/// Part of the log that a request covers. Both ends are equal if it has no entries.
#[derive(Clone, Copy, Debug)]
struct Span {
    previous: Option<LogId>,
    last: Option<LogId>,
}

impl Span {
    fn of(request: &Request) -> Span {
        let previous = request.prev_log_id;
        Span { previous, last: request.entries.last().map(|entry| entry.id).or(previous) }
    }

    /// Checks that a reply is about this request, which openraft assumes: a member has all of it,
    /// or lacks the entry before it.
    fn check(self, reply: &AppendResult<TypeConfig>) -> Result<(), Malformed> {
        let fits = match reply {
            Ok(matched) => *matched == self.last,
            Err(AppendError::Conflict { log_id: lacks, .. }) => Some(*lacks) == self.previous,
            Err(AppendError::HigherVote(_)) => true,
        };
        fits.ok_or_else(|| Malformed("the reply does not match the request".into()))
    }
}

impl AppendStream {
    /// Opens a stream for at most `window` unanswered requests and sends the first one.
    pub(crate) async fn open(
        peer: &PeerClient,
        first: &Request,
        window: usize,
    ) -> Result<AppendStream, CallError> {
        let (requests, outbox) = mpsc::channel(window);
        let term = first.vote.leader_id.term;
        let mut digest_due = Instant::now();
        let opened = async {
            let mut client = peer.client().await?;
            let first = proto::AppendRequest {
                caller: peer.caller(),
                acknowledged: peer.progress.acknowledged(term).map(wire_position),
                digest: next_digest(&mut digest_due, peer),
                log_clock_unix_ms: log_clock(peer, term),
                date_unix_ms: peer.outbound.clock.date(),
                audit: peer.outbound.progress.audit.request_for(peer.id, term),
                ..wire_request(first)
            };
            push(&requests, first)?;
            client.append(ReceiverStream::new(outbox)).await.map_err(|status| peer.failed(status))
        };
        let timeout = peer.outbound.call_timeout;
        let replies = peer.within(timeout, RPCTypes::AppendEntries, opened).await?.into_inner();
        let unanswered = VecDeque::from([Span::of(first)]);
        Ok(AppendStream { requests, replies, unanswered, term, opened: Instant::now(), digest_due })
    }

    /// Returns true if a heartbeat can use the stream: it belongs to the same term, and was opened
    /// a moment ago. The member checks this node's identity whenever a stream is opened, which
    /// exposes a leader whose data directory was copied.
    pub(crate) fn is_for(&self, heartbeat: &Request) -> bool {
        self.term == heartbeat.vote.leader_id.term && self.opened.elapsed() < RENEW_AFTER
    }

    /// Sends a request. Fails if the stream has ended.
    pub(crate) fn send(
        &mut self,
        peer: &PeerClient,
        request: &Request,
    ) -> Result<(), NetworkError<TypeConfig>> {
        let digest = next_digest(&mut self.digest_due, peer);
        self.unanswered.push_back(Span::of(request));
        let request = proto::AppendRequest {
            digest,
            log_clock_unix_ms: log_clock(peer, self.term),
            date_unix_ms: peer.outbound.clock.date(),
            audit: peer.outbound.progress.audit.request_for(peer.id, self.term),
            ..wire_request(request)
        };
        push(&self.requests, request)
    }

    /// Receives the next reply and records what the member says about itself. Fails if it does not
    /// answer the oldest request. Cancel safe.
    pub(crate) async fn reply(
        &mut self,
        peer: &PeerClient,
    ) -> Result<AppendResult<TypeConfig>, CallError> {
        let reply = self.replies.message().await.map_err(|status| peer.failed(status))?;
        let Some(reply) = reply else {
            return Err(NetworkError::from_string("the member closed the stream").into());
        };
        let Some(asked) = self.unanswered.pop_front() else {
            return Err(NetworkError::from_string("the member sent an unexpected reply").into());
        };
        let result = read_reply(reply).map_err(malformed)?;
        asked.check(&result).map_err(malformed)?;
        peer.answered();
        peer.outbound.clocks.record(peer.id, self.term, &reply);
        peer.metrics.low_disk.set(reply.low_disk.into());
        let before = peer.progress.record(&reply);
        if reply.is_fenced && !before.is_fenced {
            let progress = &peer.outbound.progress;
            progress.distrust_replay_upto(progress.applied.borrow().unwrap_or_default().index);
        }
        peer.outbound.progress.audit.record(peer.id, reply.audit, reply.is_fenced);
        match result {
            Ok(Some(matched)) => peer.progress.record_acknowledged(self.term, position(matched)),
            Err(AppendError::Conflict { log_id: lacks, .. }) => self.report_lost(peer, lacks),
            _ => {}
        }
        Ok(result)
    }

    /// Reports a member that lacks an entry it has acknowledged, because it has lost it.
    fn report_lost(&self, peer: &PeerClient, lacks: LogId) {
        if let Some(had) = peer.progress.acknowledged(self.term)
            && position(lacks) <= had
        {
            peer.outbound.observer.events.emit(Event::MemberLostEntries { member: peer.id, had });
        }
    }
}

/// Returns the checksums of the applied commands if they are due.
fn next_digest(due: &mut Instant, peer: &PeerClient) -> Option<proto::HistoryDigest> {
    let now = Instant::now();
    if now < *due {
        return None;
    }
    *due = now + DIGEST_INTERVAL;
    Some(peer.outbound.progress.history.digest(peer.progress.report().compared_index))
}

fn push(
    requests: &mpsc::Sender<proto::AppendRequest>,
    request: proto::AppendRequest,
) -> Result<(), NetworkError<TypeConfig>> {
    requests.try_send(request).map_err(|_| NetworkError::from_string("the stream has ended"))
}

pub(crate) fn wire_request(request: &Request) -> proto::AppendRequest {
    proto::AppendRequest {
        caller: None,
        acknowledged: None,
        digest: None,
        audit: None,
        log_clock_unix_ms: 0,
        date_unix_ms: 0,
        vote: Some(wire_vote(&request.vote)),
        previous: request.prev_log_id.map(wire_log_id),
        leader_commit: request.leader_commit.map(wire_log_id),
        entries: request.entries.iter().map(encode_entry).collect(),
    }
}

pub(crate) fn read_reply(reply: proto::AppendReply) -> Result<AppendResult<TypeConfig>, Malformed> {
    Ok(match reply.result {
        Some(Reply::Matched(matched)) => Ok(read_log_id_option(matched.position)?),
        Some(Reply::Conflict(conflict)) => {
            let expected =
                conflict.expected.ok_or_else(|| missing("the position of the log conflict"))?;
            let last = read_log_id_option(conflict.last_log)?;
            let hint = (last.is_some() || conflict.is_empty)
                .then(|| ConflictHint::new(Vec::from_iter(last)));
            Err(AppendError::Conflict { log_id: read_log_id(expected)?, hint })
        }
        Some(Reply::HigherVote(vote)) => Err(AppendError::HigherVote(read_vote(Some(vote))?)),
        None => return Err(missing("the result")),
    })
}

fn missing(what: &str) -> Malformed {
    Malformed(format!("{what} is missing"))
}

/// Returns this leader's log clock, or 0 until it has set that in `term`.
fn log_clock(peer: &PeerClient, term: u64) -> u64 {
    peer.outbound.clock.in_term(term, peer.outbound.progress.log_time()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use raft_core_wire::position::Position;

    use super::*;
    use crate::consensus::adapter::types::log_id;

    #[test]
    fn an_empty_log_is_a_hint_and_silence_is_none() {
        let log_id = log_id(Position { term: 1, index: 9 });
        for (is_empty, hint) in [(true, Some(ConflictHint::new(vec![]))), (false, None)] {
            let expected = Some(wire_log_id(log_id));
            let result =
                Some(Reply::Conflict(proto::Conflict { expected, last_log: None, is_empty }));
            let read = read_reply(proto::AppendReply { result, ..Default::default() });
            assert_eq!(read, Ok(Err(AppendError::Conflict { log_id, hint })));
        }
    }

    #[test]
    fn a_reply_must_name_an_end_of_its_request() {
        let at = |term, index| log_id(Position { term, index });
        let span = Span { previous: Some(at(1, 4)), last: Some(at(2, 6)) };
        let conflict = |log_id| Err(AppendError::Conflict { log_id, hint: None });
        for fitting in [Ok(span.last), conflict(at(1, 4))] {
            assert_eq!(span.check(&fitting), Ok(()));
        }
        for other in [Ok(None), Ok(span.previous), Ok(Some(at(1, 6))), conflict(at(1, 3))] {
            assert!(span.check(&other).is_err(), "{other:?}");
        }
    }
}
