//! Checks calls from other members and passes them to openraft.
//!
//! A member that follows the protocol never sends a message that is rejected here. Each message is
//! checked by itself: it must be well-formed and sent in the caller's own name, and its terms and
//! indexes must be consistent. A leader's entries must also match those committed on this node,
//! which openraft assumes. Messages are not checked against earlier ones; members trust each other
//! to that extent. TLS determines who is a member.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use futures_util::stream::{self, BoxStream, Stream, StreamExt as _};
use openraft::RaftLogReader as _;
use openraft::errors::{Fatal, RaftError};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, TransferLeaderRequest, VoteRequest,
};
use raft_core_wire::member::NodeId;
use raft_core_wire::position::Position;
use telegraph_proto::raft as proto;
use telegraph_proto::raft::append_reply::Result as Reply;
use tonic::Status;

use crate::consensus::adapter::log::{Log, id_of};
use crate::consensus::adapter::log_filter::LogScope;
use crate::consensus::adapter::types::{LogEntry, LogId, Payload, TypeConfig, Vote, position};
use crate::consensus::adapter::wire::{
    Malformed, decode_entry, read_log_id_option, read_position, read_vote, wire_log_id,
    wire_position, wire_vote,
};
use crate::consensus::apply::Raft;
use crate::consensus::apply::progress::Progress;
use crate::consensus::guards::Guards;
use crate::consensus::peers::catch_up::{CatchUp, Report};
use crate::consensus::peers::leader_contact::LeaderContact;
use crate::consensus::time::log_clock::LogClock;
use crate::identity::high_water::LostEntries;
use crate::runtime::blocking::spawn_blocking;
use crate::telemetry::event::Event;
use crate::telemetry::observer::Observer;

impl From<Malformed> for Status {
    fn from(error: Malformed) -> Status {
        Status::invalid_argument(error.0)
    }
}

/// State needed to answer calls from other members.
pub(crate) struct InboundCalls {
    /// openraft node.
    pub(crate) raft: Raft,
    /// Log scope for calls to openraft.
    pub(crate) log_scope: LogScope,
    /// Log of this node.
    pub(crate) log: Log,
    /// Record of the entries that the log has lost.
    pub(crate) lost: LostEntries,
    /// Time of the last message from a leader.
    pub(crate) heard: LeaderContact,
    /// How far this node is behind its cluster.
    pub(crate) catch_up: CatchUp,
    /// Progress of the applier.
    pub(crate) progress: Arc<Progress>,
    /// What keeps this node from serving or voting.
    pub(crate) guards: Arc<Guards>,
    /// State of this node's disk and of its calls to the leader, which is sent with replies.
    pub(crate) observer: Observer,
    /// Clocks of this node.
    pub(crate) clock: Arc<LogClock>,
}

impl InboundCalls {
    /// Answers a request for a vote.
    pub(crate) async fn vote(
        &self,
        from: NodeId,
        request: proto::VoteRequest,
        pre: bool,
    ) -> Result<proto::VoteReply, Status> {
        let vote = read_vote(request.vote)?;
        if vote.committed || vote.leader_id.voted_for != from {
            return Err(Status::invalid_argument("a candidate may request votes only for itself"));
        }
        let last_log = read_log_id_option(request.last_log)?;
        let is_bound = self.heard.has_restored_lease()
            || self.heard.awaited_candidate().is_some_and(|candidate| candidate != from);
        if !self.lost.permits(last_log.map(position)) || (pre && is_bound) {
            let ours = self.log.clone().read_vote().await.map_err(raft_storage)?;
            return Ok(proto::VoteReply {
                vote: Some(ours.as_ref().map(wire_vote).unwrap_or_default()),
                granted: false,
                last_log: self.lost.had().map(wire_position),
            });
        }
        let mut asked = VoteRequest::new(vote, last_log);
        if request.leader_transfer && !pre {
            // A successor campaigns in the term after that of the leader who asked it, and a term
            // has one leader. So the request need not name the leader whose lease it overrides.
            let ours = self.raft.with_raft_state(|state| *state.vote_ref());
            let ours = self.log_scope.wrap(ours).await.map_err(stopped)?;
            let is_predecessor = ours.leader_id.term + 1 == vote.leader_id.term;
            asked.leadership_transfer_from = is_predecessor.then_some(ours);
        }
        let reply = match pre {
            true => self.log_scope.wrap(self.raft.pre_vote(asked)).await,
            false => self.log_scope.wrap(self.raft.vote(asked)).await,
        };
        let reply = reply.map_err(raft_stopped)?;
        if reply.vote_granted && !pre {
            self.heard.record_vote(from, vote.leader_id.term);
        }
        Ok(proto::VoteReply {
            vote: Some(wire_vote(&reply.vote)),
            granted: reply.vote_granted,
            last_log: reply.last_log_id.map(wire_log_id),
        })
    }

    /// Answers a leader's request to take over leadership.
    pub(crate) async fn transfer_leader(
        &self,
        from: NodeId,
        request: proto::TransferLeaderRequest,
    ) -> Result<proto::TransferLeaderReply, Status> {
        let vote = leaders_vote(from, request.from)?;
        let last_log = read_log_id_option(request.last_log)?;
        if self.lost.had().is_some() {
            return Ok(proto::TransferLeaderReply { accepted: false });
        }
        let asked = TransferLeaderRequest::new(vote, request.to_node_id, last_log);
        let transfer = self.raft.handle_transfer_leader(asked);
        let reply = self.log_scope.wrap(transfer).await.map_err(stopped)?;
        if reply.is_ok() {
            self.heard.record_transfer(request.to_node_id, vote.leader_id.term);
            self.heard.end_lease();
        }
        Ok(proto::TransferLeaderReply { accepted: reply.is_ok() })
    }

    /// Answers append requests in order, until they end or until one is rejected or invalid.
    pub(crate) fn append(
        self: &Arc<InboundCalls>,
        from: NodeId,
        requests: impl Stream<Item = Result<proto::AppendRequest, Status>> + Send + 'static,
    ) -> impl Stream<Item = Result<proto::AppendReply, Status>> + Send + 'static {
        // openraft accepts a stream of requests without errors. An error that ends the stream is
        // returned after the last answer.
        let broken: Arc<Mutex<Option<Status>>> = Arc::default();
        let (slot, here) = (Arc::clone(&broken), Arc::clone(self));
        let mut requests =
            Requests { stream: requests.fuse().boxed(), from, heard: self.heard.clone() };
        let sound = stream::poll_fn(move |context| requests.poll_next(context))
            .then(move |request| {
                let here = Arc::clone(&here);
                async move { here.read(from, request?).await }
            })
            .scan((), move |(), request| {
                let request = request.map_err(|status| {
                    *slot.lock().unwrap_or_else(PoisonError::into_inner) = Some(status);
                });
                std::future::ready(request.ok())
            });
        let end =
            stream::once(
                async move { broken.lock().unwrap_or_else(PoisonError::into_inner).take() },
            );
        let here = Arc::clone(self);
        self.log_scope
            .wrap_stream(|| self.raft.stream_append(sound))
            .map(move |answer| Ok(here.answer(answer.map_err(stopped)?)))
            .chain(end.filter_map(|status| std::future::ready(status.map(Err))))
    }

    async fn read(
        &self,
        from: NodeId,
        request: proto::AppendRequest,
    ) -> Result<AppendEntriesRequest<TypeConfig>, Status> {
        let acknowledged = request.acknowledged.map(read_position);
        let (digest, log_clock) = (request.digest, request.log_clock_unix_ms);
        let audit = request.audit;
        let date_unix_ms = request.date_unix_ms;
        let request = read_append(from, request)?;
        if let Some(had) = acknowledged {
            self.remember(had).await?;
        }
        let term = request.vote.leader_id.term;
        let agrees = self.log.check_agrees(term, request.prev_log_id, &request.entries).await;
        agrees.map_err(|error| Status::data_loss(error.to_string()))?;
        if let Some(digest) = &digest {
            let committed = request.leader_commit.map_or(0, |id| id.index);
            let own = self.progress.applied.borrow().unwrap_or_default();
            self.catch_up.record(Report { term, committed, applied: digest.index }, own);
        }
        self.heard.record(from, term);
        self.clock.set(term, log_clock);
        if log_clock > 0 {
            self.clock.set_date(term, date_unix_ms);
        }
        if let Some(audit) = audit {
            self.progress.audit.receive(audit, &self.progress.history, &self.guards.fence);
        }
        if let Some(digest) = digest {
            self.progress.history.receive(digest, term);
            self.progress.history.compare(&self.observer);
        }
        Ok(request)
    }

    /// Records a loss if this node lacks an entry that it has acknowledged to a leader.
    async fn remember(&self, had: Position) -> Result<(), Status> {
        let last = self.log.store().state().last.map(|last| position(id_of(last)));
        if last >= Some(had) || self.lost.had() >= Some(had) {
            return Ok(());
        }
        let lost = self.lost.clone();
        let noted = spawn_blocking(move || lost.record(had)).await;
        noted.map_err(std::io::Error::other).and_then(|noted| noted).map_err(raft_storage)?;
        self.observer.events.emit(Event::EntriesLost { had, has: last.unwrap_or_default() });
        Ok(())
    }

    fn answer(&self, answer: AppendResult<TypeConfig>) -> proto::AppendReply {
        let clocks = self.clock.read(self.progress.log_time());
        let applied_index = self.progress.applied.borrow().map_or(0, |applied| applied.index);
        proto::AppendReply {
            result: Some(wire_answer(answer)),
            low_disk: self.observer.low_disk.is_low(),
            time_unix_ms: clocks.wall_ms,
            log_clock_unix_ms: clocks.log_ms,
            log_clock_term: clocks.term,
            log_floor_unix_ms: clocks.floor.reached_ms,
            log_floor_applied_unix_ms: clocks.floor.applied_ms,
            applied_index,
            has_fallen_behind: applied_index < self.catch_up.overdue_index(),
            leader_unreachable: self.observer.misses_leader.load(Ordering::Relaxed),
            leader_priority: self.observer.leader_priority(),
            has_handed_over: self.observer.has_handed_over(),
            // A fenced standby must not take the place of a sound voter.
            never_votes: self.guards.never_votes || self.guards.fence.is_up(),
            audit: self.progress.audit.take_report(),
            is_fenced: self.guards.fence.is_up(),
            has_room_to_free: self.observer.low_disk.has_room_to_free(),
            has_no_readers: !self.progress.has_readers.load(Ordering::Relaxed),
            build: self.progress.history.build().unwrap_or_default().0,
            compared_index: self.progress.history.compared_index(),
            room: self.observer.store.get().and_then(|store| store.lasting_room()),
            busy_micros: self.progress.busy_micros.load(Ordering::Relaxed),
        }
    }
}

/// Append requests of one member. Reports it if their connection breaks.
struct Requests {
    stream: BoxStream<'static, Result<proto::AppendRequest, Status>>,
    from: NodeId,
    heard: LeaderContact,
}

impl Requests {
    fn poll_next(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<proto::AppendRequest, Status>>> {
        let next = self.stream.poll_next_unpin(context);
        if let Poll::Ready(Some(Err(_))) = next {
            self.heard.record_disconnect(self.from);
        }
        next
    }
}

impl Drop for Requests {
    /// Looks for an unread error: openraft stops reading as soon as replies cannot be sent.
    fn drop(&mut self) {
        let mut context = Context::from_waker(Waker::noop());
        while let Poll::Ready(Some(Ok(_))) = self.poll_next(&mut context) {}
    }
}

/// Decodes the vote of a leader. It must belong to the caller and be granted by a quorum.
pub(crate) fn leaders_vote(from: NodeId, vote: Option<proto::Vote>) -> Result<Vote, Malformed> {
    let vote = read_vote(vote)?;
    if !vote.committed || vote.leader_id.voted_for != from {
        return Err(Malformed(
            "the caller must be the elected leader that its request names".into(),
        ));
    }
    Ok(vote)
}

pub(crate) fn read_append(
    from: NodeId,
    request: proto::AppendRequest,
) -> Result<AppendEntriesRequest<TypeConfig>, Malformed> {
    let vote = leaders_vote(from, request.vote)?;
    let prev_log_id = read_log_id_option(request.previous)?;
    let leader_commit = read_log_id_option(request.leader_commit)?;
    let term = vote.leader_id.term;
    for known in [prev_log_id, leader_commit].into_iter().flatten() {
        if known.leader_id.term > term {
            return Err(Malformed("an entry's term must not exceed its leader's term".into()));
        }
    }
    let entries = read_entries(prev_log_id, term, request.entries)?;
    Ok(AppendEntriesRequest { vote, prev_log_id, entries, leader_commit })
}

/// Decodes entries. Their indexes must be consecutive, and their terms must not decrease or exceed
/// `term`.
fn read_entries(
    mut previous: Option<LogId>,
    term: u64,
    encoded: Vec<Bytes>,
) -> Result<Vec<LogEntry>, Malformed> {
    let mut entries = Vec::with_capacity(encoded.len());
    for bytes in encoded {
        let entry = decode_entry(bytes)?;
        if let Payload::Normal(proposal) = &entry.payload {
            // The applier relies on the command being decodable.
            proposal.command()?;
        }
        let (index, of_term) = (entry.id.index, entry.id.leader_id.term);
        let expected = previous.map_or(0, |previous| previous.index.saturating_add(1));
        let terms = previous.map_or(0, |previous| previous.leader_id.term)..=term;
        if index != expected || !terms.contains(&of_term) {
            return Err(Malformed(format!("entry {} does not continue the log", entry.id)));
        }
        previous = Some(entry.id);
        entries.push(entry);
    }
    Ok(entries)
}

fn wire_answer(answer: AppendResult<TypeConfig>) -> Reply {
    match answer {
        Ok(matched) => Reply::Matched(proto::Matched { position: matched.map(wire_log_id) }),
        Err(AppendError::Conflict { log_id: expected, hint }) => {
            let is_empty = hint.as_ref().is_some_and(|hint| hint.log_ids.is_empty());
            let last_log = hint.and_then(|hint| hint.log_ids.last().copied()).map(wire_log_id);
            Reply::Conflict(proto::Conflict {
                expected: Some(wire_log_id(expected)),
                last_log,
                is_empty,
            })
        }
        Err(AppendError::HigherVote(vote)) => Reply::HigherVote(wire_vote(&vote)),
    }
}

/// Returns the status for callers after this node has stopped.
pub(crate) fn stopped(_: Fatal<TypeConfig>) -> Status {
    Status::unavailable("the node has stopped")
}

fn raft_stopped(_: RaftError<TypeConfig>) -> Status {
    Status::unavailable("the node has stopped")
}

fn raft_storage(error: std::io::Error) -> Status {
    Status::internal(error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::adapter::types::{Proposal, log_id};
    use crate::consensus::adapter::wire::encode_entry;
    use openraft::entry::RaftEntry as _;

    fn encoded(term: u64, index: u64) -> Bytes {
        encode_entry(&LogEntry::new(log_id(Position { term, index }), Payload::Blank))
    }

    fn unreadable(term: u64, index: u64) -> Bytes {
        let command = Payload::Normal(Proposal(Bytes::from_static(b"garbage")));
        encode_entry(&LogEntry::new(log_id(Position { term, index }), command))
    }

    fn sound() -> proto::AppendRequest {
        proto::AppendRequest {
            vote: Some(proto::Vote { term: 5, node_id: 2, committed: true }),
            previous: Some(proto::Position { term: 3, index: 7 }),
            leader_commit: Some(proto::Position { term: 3, index: 6 }),
            entries: vec![encoded(3, 8), encoded(5, 9)],
            ..proto::AppendRequest::default()
        }
    }

    #[test]
    fn a_sound_append_is_read_with_its_bytes_kept() {
        let request = read_append(2, sound()).unwrap();
        assert_eq!(request.entries.len(), 2);
        assert_eq!(request.entries[0].encoded, encoded(3, 8));
    }

    #[test]
    fn what_no_leader_sends_is_refused() {
        let faults: [fn(&mut proto::AppendRequest); 12] = [
            |r| r.vote = None,
            |r| r.vote = Some(proto::Vote { term: 5, node_id: 3, committed: true }),
            |r| r.vote = Some(proto::Vote { term: 5, node_id: 2, committed: false }),
            |r| r.vote = Some(proto::Vote { term: u64::MAX, node_id: 2, committed: true }),
            |r| r.previous = Some(proto::Position { term: 6, index: 7 }),
            |r| r.previous = Some(proto::Position { term: 3, index: u64::MAX }),
            |r| r.leader_commit = Some(proto::Position { term: 6, index: 1 }),
            |r| r.entries.remove(0).clear(),
            |r| r.entries.swap(0, 1),
            |r| r.entries[1] = encoded(6, 9),
            |r| r.entries[1] = Bytes::from_static(b"garbage"),
            |r| r.entries[1] = unreadable(5, 9),
        ];
        for (number, spoil) in faults.iter().enumerate() {
            let mut request = sound();
            spoil(&mut request);
            assert!(read_append(2, request).is_err(), "fault {number}");
        }
    }
}
