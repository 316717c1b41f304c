//! Proposals from other members and from clients.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::OptionFuture;
use futures_util::stream::{self, Stream, StreamExt as _};
use prost::Message as _;
use raft_core_wire::error::ProposeError;
use raft_core_wire::limits::{REPLY_BYTES, SESSION_REPLY_BYTES};
use raft_core_wire::member::NodeId;
use raft_core_wire::rpc::propose_stream::{MESSAGE_COMMANDS, WINDOW};
use raft_core_wire::rpc::reply::write_reply;
use raft_core_wire::stop_reason::StopReason;
use telegraph_proto::raft::{
    NotLeader, ProposeReply, ProposeStreamReply, ProposeStreamRequest, TaggedCommand, TaggedReply,
};
use tokio::time::{Instant, sleep_until};
use tonic::{Status, Streaming};

use crate::consensus::admission::outbox::Outbox;
use crate::consensus::admission::refusal::NotLeading;
use crate::consensus::peers::tracker::FollowerProgress;
use crate::consensus::propose::ProposalResult;
use crate::error::CallerRejected;
use crate::proposals::line::{Offer, Pending};
use crate::proposals::proposer::{Proposer, late};
use crate::server::{DEADLINE_MAX, ProposeReplies, Service, first_message, requested_timeout};
use crate::telemetry::metrics::Rpc;
use crate::transport::channels::MESSAGE_MAX_BYTES;
use crate::transport::socket::Remote;

/// Maximum number of commands in a message; a message with more is invalid.
const MESSAGE_COMMANDS_MAX: usize = 4096;

/// Size from which a message takes no further reply, in bytes. The largest reply and the framing of
/// all still fit after it.
const FULL_BYTES: usize = (MESSAGE_MAX_BYTES - REPLY_BYTES) / 2;

/// Interval at which commands behind an unanswered one are checked. Normally commands are applied,
/// and answered, in their order. Without a quorum, one may wait while later ones are refused.
const SWEEP_INTERVAL: Duration = Duration::from_millis(100);

/// Interval at which a leader tells a caller that it still works on its commands. It is a quarter
/// of the silence after which a session takes a command for lost.
const SIGN_INTERVAL: Duration = Duration::from_millis(500);

/// Member's side of a proposal stream.
struct ProposalStream<R> {
    proposer: Arc<Proposer>,
    outbox: Arc<Outbox>,
    /// Present if the caller is a member.
    follower: Option<Arc<FollowerProgress>>,
    /// The large replies of the last message. They keep their room in the outbox while their copy
    /// waits in the connection, which asks for the next message only afterwards.
    unsent: Vec<TaggedReply>,
    requests: R,
    /// Whether the caller has sent its last message.
    has_ended: bool,
    /// Commands without a reply, in the order in which they are applied. While there are more than
    /// [`WINDOW`], further ones wait in the connection.
    pending: VecDeque<PendingReply>,
    next_sweep: Instant,
    next_sign: Instant,
}

/// A command whose caller waits for the reply.
struct PendingReply {
    tag: u64,
    deadline: Instant,
    command: Pending,
}

/// Replies that are sent in one message.
#[derive(Default)]
struct Replies {
    replies: Vec<TaggedReply>,
    bytes: usize,
}

impl Service {
    /// Answers a proposal stream. Commands are answered as they are applied; those that are applied
    /// together share a message. The first invalid message ends the stream.
    pub(crate) async fn answer_propose_stream(
        &self,
        at: Remote,
        mut requests: Streaming<ProposeStreamRequest>,
    ) -> Result<ProposeReplies, Status> {
        // It may hold large commands, which take long on a narrow link.
        let first = first_message(&mut requests, DEADLINE_MAX).await?;
        let caller = self.admit(Rpc::Propose, at, first.caller.as_ref()).await?;

        let service = self.clone();
        let requests = stream::iter([Ok(first)]).chain(requests);
        let requests = requests.map(move |request| service.admit_commands(at, request?));
        let proposals = ProposalStream {
            proposer: Arc::clone(&self.proposer),
            outbox: self.proposer.outboxes.open(at.has_member_rights),
            follower: caller.is_member.then(|| self.engine.follower(caller.id)),
            unsent: Vec::new(),
            requests,
            has_ended: false,
            pending: VecDeque::new(),
            next_sweep: Instant::now() + SWEEP_INTERVAL,
            next_sign: Instant::now() + SIGN_INTERVAL,
        };
        Ok(Box::pin(stream::unfold(proposals, |mut proposals| async move {
            let replies = proposals.next().await?;
            Some((replies, proposals))
        })))
    }

    /// Refuses a message with a command that the caller's certificate does not allow.
    fn admit_commands(
        &self,
        from: Remote,
        request: ProposeStreamRequest,
    ) -> Result<ProposeStreamRequest, Status> {
        let mut commands = request.commands.iter().filter_map(|tagged| tagged.command.as_ref());
        if !from.has_member_rights && commands.any(|it| self.proposer.is_for_members(it)) {
            return Err(self.refuse(from, None, &CallerRejected::ClientCertificate));
        }
        Ok(request)
    }

    pub(crate) fn not_leader(&self, leader: Option<NodeId>) -> NotLeader {
        hint(&self.proposer, leader)
    }
}

impl<R> ProposalStream<R>
where
    R: Stream<Item = Result<ProposeStreamRequest, Status>> + Unpin,
{
    /// Proposes commands as they arrive until some have an answer, and returns these. Returns
    /// `None` when all commands are answered and no more can arrive. A message without replies is
    /// a sign of life.
    async fn next(&mut self) -> Option<Result<ProposeStreamReply, Status>> {
        self.unsent.clear();
        loop {
            let has_room = self.pending.len() < WINDOW;
            let waits = !self.pending.is_empty();
            let first = self.pending.front_mut();
            let first = first.map(|first| self.proposer.answer(&mut first.command));
            let replies = tokio::select! {
                request = self.requests.next(), if has_room && !self.has_ended => {
                    match request {
                        None => self.has_ended = true,
                        Some(request) => if let Err(status) = self.propose(request).await {
                            return Some(Err(status));
                        }
                    }
                    continue;
                }
                Some(answer) = OptionFuture::from(first) => self.next_answers(answer),
                () = sleep_until(self.next_sweep), if waits => {
                    // The sweep stays due, so it follows at the next call.
                    if self.takes_sign() {
                        return Some(Ok(ProposeStreamReply::default()));
                    }
                    self.sweep()
                }
                else => return None,
            };
            if !replies.is_empty() {
                if let Some(follower) = self.follower.as_ref().filter(|_| self.pending.is_empty()) {
                    follower.note_all_answered();
                }
                let large = replies.iter().filter(|it| it.encoded_len() > SESSION_REPLY_BYTES);
                self.unsent.extend(large.cloned());
                return Some(Ok(ProposeStreamReply { replies }));
            }
        }
    }

    /// Returns whether a sign of life is to be sent now. A member that no longer leads sends none,
    /// so that its callers repeat their commands at the next leader.
    fn takes_sign(&mut self) -> bool {
        let now = Instant::now();
        if now < self.next_sign {
            return false;
        }
        self.next_sign = now + SIGN_INTERVAL;
        self.proposer.leads()
    }

    async fn propose(
        &mut self,
        request: Result<ProposeStreamRequest, Status>,
    ) -> Result<(), Status> {
        let (now, request) = (Instant::now(), request?);
        if request.commands.len() > MESSAGE_COMMANDS_MAX {
            return Err(Status::invalid_argument(
                "too many commands in one message; send smaller batches",
            ));
        }
        let mut callers = Vec::with_capacity(request.commands.len());
        let mut offers = Vec::with_capacity(request.commands.len());
        for TaggedCommand { tag, command, deadline_ms } in request.commands {
            let command =
                command.ok_or_else(|| Status::invalid_argument("a command is missing"))?;
            let deadline = now + requested_timeout(deadline_ms);
            callers.push((tag, deadline));
            let outbox = Some(Arc::clone(&self.outbox));
            offers.push(Offer { command, term: None, deadline, outbox });
        }
        if self.pending.is_empty() {
            self.next_sign = now + SIGN_INTERVAL;
        }
        let submitted = self.proposer.submit_all(offers).await;
        let pending = callers.into_iter().zip(submitted);
        self.pending.extend(pending.map(|((tag, deadline), command)| PendingReply {
            tag,
            deadline,
            command,
        }));
        Ok(())
    }

    /// Returns the reply to the oldest command, which has this answer, and those to the next ones
    /// as far as they are known.
    fn next_answers(&mut self, first: ProposalResult) -> Vec<TaggedReply> {
        let (mut replies, mut next) = (Replies::default(), Some(first));
        while let Some(answer) = next {
            let Some(PendingReply { tag, .. }) = self.pending.pop_front() else { break };
            replies.add(tag, write(&self.proposer, answer));
            let following = self.pending.front_mut().filter(|_| !replies.is_full());
            next = following.and_then(|next| self.proposer.try_answer(&mut next.command));
        }
        replies.replies
    }

    /// Returns the replies to all commands that have an answer or whose deadline has passed.
    fn sweep(&mut self) -> Vec<TaggedReply> {
        let (now, mut replies) = (Instant::now(), Replies::default());
        self.pending.retain_mut(|pending| {
            if replies.is_full() {
                return true;
            }
            let answer = self.proposer.try_answer(&mut pending.command);
            let answer = answer.or_else(|| (pending.deadline <= now).then(late));
            let is_pending = answer.is_none();
            if let Some(answer) = answer {
                replies.add(pending.tag, write(&self.proposer, answer));
            }
            is_pending
        });
        self.next_sweep = if replies.is_full() { now } else { now + SWEEP_INTERVAL };
        replies.replies
    }
}

impl Replies {
    fn add(&mut self, tag: u64, reply: ProposeReply) {
        self.bytes = self.bytes.saturating_add(reply.encoded_len());
        self.replies.push(TaggedReply { tag, reply: Some(reply) });
    }

    /// Returns whether further replies belong into the next message.
    fn is_full(&self) -> bool {
        self.replies.len() >= MESSAGE_COMMANDS || self.bytes >= FULL_BYTES
    }
}

fn write(proposer: &Proposer, answer: ProposalResult) -> ProposeReply {
    write_reply(match answer {
        Ok(outcome) => Ok(outcome),
        Err(NotLeading::NotLeader(leader)) => Err(hint(proposer, leader)),
        // The caller then asks this node again.
        Err(NotLeading::NotNow) => Err(hint(proposer, Some(proposer.node_id()))),
        Err(NotLeading::Stopped) => {
            Ok(Err(ProposeError::Stopped { reason: StopReason::Halted, proposed: false }))
        }
    })
}

fn hint(proposer: &Proposer, leader: Option<NodeId>) -> NotLeader {
    let address = proposer.member(leader).map(|member| member.address);
    NotLeader {
        leader_node_id: leader.unwrap_or_default(),
        leader_address: address.unwrap_or_default(),
    }
}
