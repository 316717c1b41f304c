//! Proposes commands on this node as leader, and returns their results.

use std::sync::Arc;

use openraft::errors::{ClientWriteError, ForwardToLeader};
use openraft::raft::ClientWriteResult;
use raft_core_wire::applied::Applied;
use raft_core_wire::error::ProposeError;
use raft_core_wire::member::NodeId;
use raft_core_wire::rpc::reply::Outcome;
use raft_core_wire::stop_reason::StopReason;
use telegraph_proto::raft as proto;
use tokio::sync::oneshot;
use tokio::sync::oneshot::error::TryRecvError;

use crate::consensus::Engine;
use crate::consensus::adapter::queued::Queued;
use crate::consensus::adapter::responder::{Admit, Timed};
use crate::consensus::adapter::types::{CommittedLeader, LogId, Proposal, TypeConfig, position};
use crate::consensus::admission::in_flight::{Applying, Permit};
use crate::consensus::admission::outbox::Outbox;
use crate::consensus::admission::outcome::{ProposalOutcome, SessionRejection};
use crate::consensus::admission::pace::Pace;
use crate::consensus::admission::refusal::NotLeading;
use crate::consensus::admission::rounds::Rounds;
use crate::runtime::gathering::Hold;

/// Result of a proposal: the outcome of the command, or the reason why it certainly was not
/// proposed.
pub(crate) type ProposalResult = Result<Outcome, NotLeading>;

/// A command in consensus, whose answer is pending.
#[derive(Debug)]
pub(crate) struct Submitted {
    term: Option<u64>,
    reply: oneshot::Receiver<ClientWriteResult<TypeConfig>>,
}

/// Closes the queue however its task ends, even with the runtime.
struct CloseOnDrop(Engine);

impl Drop for CloseOnDrop {
    fn drop(&mut self) {
        self.0.close_queue();
    }
}

impl Engine {
    /// Submits a command with its timestamp to consensus. If `term` is set, it is proposed only if
    /// this node leads that term. `permit` is returned when consensus is done with the command.
    pub(crate) async fn submit(
        &self,
        command: &proto::Command,
        term: Option<u64>,
        permit: Permit,
    ) -> Result<Submitted, NotLeading> {
        self.submit_for(None, command, term, permit).await
    }

    /// The same for any caller. The reply to a remote one needs room in its `outbox`.
    pub(crate) async fn submit_for(
        &self,
        outbox: Option<Arc<Outbox>>,
        command: &proto::Command,
        term: Option<u64>,
        permit: Permit,
    ) -> Result<Submitted, NotLeading> {
        // A long batch must leave turns to other tasks.
        tokio::task::consume_budget().await;

        let (mut responder, reply) = Timed::new(&self.observer.metrics, permit);
        responder.outbox = outbox.map(|outbox| (outbox, admit as Admit<_>));
        let proposal = Proposal::new(command);
        let bytes = proposal.0.len();
        if !self.queue.push(Queued { proposal, term, responder }, bytes) {
            return Err(NotLeading::Stopped);
        }
        Ok(Submitted { term, reply })
    }

    /// Counts a single caller, who may have to gather the others of its round.
    pub(crate) fn arrive(&self) -> Option<Hold<'_>> {
        self.queue.callers.arrive()
    }

    /// Notes that this many commands were just submitted together, so they need no gathering.
    pub(crate) fn end_batch(&self, commands: usize) {
        self.queue.end_batch(commands);
    }

    /// Passes the submitted commands to openraft (`rounds.rs`), until the node has stopped.
    pub(crate) fn run_rounds(self) -> impl Future<Output = ()> {
        let guard = CloseOnDrop(self);
        async move {
            let engine = &guard.0;
            let mut rounds = Rounds::of(&engine.queue);
            loop {
                let (mut round, under_way) = rounds.next().await;
                let Some(last) = round.last_mut() else { return };
                last.responder.round = Some(under_way);

                let mut rest = round.into_iter();
                if engine.write(&mut rest).await.is_err() {
                    engine.close_queue();
                    return rest.for_each(Queued::refuse);
                }
            }
        }
    }

    /// Sends one message for each run of commands with the same term. openraft checks that term and
    /// its leadership as it appends, so both hold however long the commands have waited.
    async fn write(&self, rest: &mut std::vec::IntoIter<Queued>) -> Result<(), NotLeading> {
        while let Some(term) = rest.as_slice().first().map(|first| first.term) {
            // A message that cannot be sent is dropped with its commands.
            self.view.stopped().map_err(|_| NotLeading::Stopped)?;

            let alike = rest.as_slice().iter().take_while(|it| it.term == term).count();
            let commands = rest.by_ref().take(alike).map(Queued::into_write);
            let mut write = self.raft.write_many(commands);
            if let Some(term) = term {
                write = write.with_leader(CommittedLeader::from(term));
            }
            write.await.map_err(|_| NotLeading::Stopped)?;
        }
        Ok(())
    }

    /// Refuses the queued commands and all later ones.
    pub(super) fn close_queue(&self) {
        self.queue.close().into_iter().for_each(Queued::refuse);
    }

    /// Waits for the answer to a submitted command. Cancel safe.
    pub(crate) async fn answer(&self, submitted: &mut Submitted) -> ProposalResult {
        let reply = (&mut submitted.reply).await;
        self.read(reply.ok(), submitted)
    }

    /// Returns the answer to a submitted command if it is known.
    pub(crate) fn try_answer(&self, submitted: &mut Submitted) -> Option<ProposalResult> {
        match submitted.reply.try_recv() {
            Ok(reply) => Some(self.read(Some(reply), submitted)),
            Err(TryRecvError::Closed) => Some(self.read(None, submitted)),
            Err(TryRecvError::Empty) => None,
        }
    }

    fn read(
        &self,
        reply: Option<ClientWriteResult<TypeConfig>>,
        submitted: &Submitted,
    ) -> ProposalResult {
        let unknown = || ProposeError::Timeout { detail: "another leader took over".to_owned() };
        match reply {
            Some(Ok(applied)) => Ok(outcome(applied.log_id, applied.data)),
            Some(Err(ClientWriteError::ForwardToLeader(to))) => {
                Err(self.not_leading(&to, submitted.term))
            }
            // The entry was in this node's log and was replaced by another leader's. It may still
            // be in the log of another member.
            Some(Err(_)) => Ok(Err(unknown())),
            // The engine drops the responder only when it stops.
            None => Ok(Err(ProposeError::Stopped { reason: StopReason::Halted, proposed: true })),
        }
    }

    /// Reserves this command version for a proposal, if all voters and all members that are
    /// becoming voters can read it. Otherwise returns the members that cannot; these include this
    /// node if its program is too old.
    pub(crate) fn claim(&self, version: u32) -> Result<(), Vec<NodeId>> {
        // Members that have not reported a version read version 1.
        if version <= 1 {
            return Ok(());
        }
        self.change_lock.versions.claim(version, || self.view.not_reading(version))
    }

    /// Returns the voters that have not reported that they read commands of this version.
    pub(crate) fn not_reading(&self, version: u32) -> Vec<NodeId> {
        self.view.not_reading(version)
    }

    /// Returns `true` if the state machine has never been given an entry.
    pub(crate) fn has_no_history(&self) -> bool {
        self.progress.history.is_empty()
    }

    /// Returns whether a member votes in the newest membership.
    pub(crate) fn has_voter(&self, id: NodeId) -> bool {
        self.view.seen().membership.membership().voter_ids().any(|voter| voter == id)
    }

    pub(crate) fn not_leading(
        &self,
        to: &ForwardToLeader<TypeConfig>,
        term: Option<u64>,
    ) -> NotLeading {
        if self.queue.is_closed() {
            return NotLeading::Stopped;
        }
        let seen = self.view.seen();
        if seen.leads && term.is_none_or(|term| term == seen.vote.leader_id.term) {
            return NotLeading::NotNow;
        }
        NotLeading::NotLeader(to.leader_id.or(seen.leader))
    }
}

impl Applying for Engine {
    fn pace(&self) -> Pace {
        *self.progress.pace()
    }

    fn unapplied(&self) -> usize {
        let logged = self.log.store().state().last.map_or(0, |last| last.index);
        let applied = self.progress.applied.borrow().map_or(0, |last| last.index);
        logged.saturating_sub(applied) as usize
    }

    fn room(&self) -> usize {
        self.ordinary_room() as usize
    }
}

fn admit(outbox: &Outbox, result: &mut ClientWriteResult<TypeConfig>) {
    if let Ok(applied) = result {
        applied.data = outbox.admit(position(applied.log_id), std::mem::take(&mut applied.data));
    }
}

fn outcome(at: LogId, outcome: ProposalOutcome) -> Outcome {
    match outcome {
        ProposalOutcome::Applied(reply) => Ok(Applied::new(position(at), reply, false)),
        ProposalOutcome::Replayed(first, reply) => Ok(Applied::new(first, reply, true)),
        ProposalOutcome::Compared(request, reply) => {
            let mut applied = Applied::new(request.first, reply, true);
            applied.is_same_request = Some(request.is_same);
            Ok(applied)
        }
        ProposalOutcome::ReplyNotKept(position) => Err(ProposeError::ReplyNotKept { position }),
        ProposalOutcome::Refused(SessionRejection::Expired) => {
            Err(ProposeError::SessionExpired { proposed: false })
        }
        ProposalOutcome::Refused(SessionRejection::Forgotten) => Err(ProposeError::ReplyForgotten),
        ProposalOutcome::Refused(SessionRejection::Crowded) => Err(ProposeError::Overloaded),
    }
}
