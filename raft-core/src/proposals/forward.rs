//! Forwarding of commands to the leader.
//!
//! A command is only sent again if it certainly was not proposed, that is, after a refusal or if no
//! connection was established. After any other failure its outcome is unknown, and the caller
//! receives that as an error.

use std::sync::Arc;

use raft_core_wire::error::ProposeError;
use raft_core_wire::member::NodeId;
use raft_core_wire::rpc::propose::{Patience, RETRY_PAUSE, complete};
use raft_core_wire::rpc::reply::{CallResult, Outcome};
use raft_core_wire::stop_reason::StopReason;
use telegraph_proto::raft as proto;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout_at};

use crate::consensus::Engine;
use crate::consensus::admission::refusal::NotLeading;
use crate::error::ReadError;
use crate::proposals::line::Offer;
use crate::proposals::proposer::{Proposer, late, own_deadline};
use crate::proposals::streams::ProposeStreams;
use crate::telemetry::metrics::Rpc;
use crate::types::status::{Role, Status};

/// Finds the leader and forwards commands to it.
#[derive(Debug)]
pub(crate) struct Forward {
    /// Propose streams to the other members.
    pub(crate) propose_streams: ProposeStreams,
    /// Proposes commands on this node.
    pub(crate) proposer: Arc<Proposer>,
    /// Consensus engine.
    pub(crate) engine: Engine,
    /// Status of the node, for changes of the leader.
    pub(crate) status: watch::Receiver<Status>,
}

impl Forward {
    /// Proposes a command on the leader, and waits for one if there is none. Sends it again only
    /// while it certainly was not proposed.
    pub(crate) async fn propose(&self, command: proto::Command, patience: Patience) -> Outcome {
        let deadline = patience.deadline;
        in_time(deadline)?;
        // A command that is too large would fail all others in its message.
        self.proposer.check(&command)?;
        let mut status = self.status.clone();
        let mut last = None;
        loop {
            if status.borrow_and_update().role == Role::Stopped {
                return Err(stopped());
            }
            if self.engine.guards().fence.is_up() {
                return Err(ProposeError::NoLeader { detail: ReadError::Fenced.to_string() });
            }
            match self.engine.leader() {
                Some(leader) if leader == self.proposer.node_id() => {
                    match self.proposer.propose(command.clone(), None, patience).await {
                        Ok(outcome) => return outcome,
                        Err(why) => last = Some(format!("node {leader}: {why}")),
                    }
                }
                Some(leader) => match self.forward(leader, command.clone(), patience).await {
                    Ok(outcome) => return outcome,
                    Err(why) => last = Some(format!("node {leader}: {why}")),
                },
                None => {}
            }
            if !pause(&mut status, deadline).await {
                let detail = last.unwrap_or_else(|| "no leader is known".to_owned());
                return Err(ProposeError::NoLeader { detail });
            }
        }
    }

    /// Proposes commands together. On the leader they share an append, and cost a third less than
    /// proposed alone. Those that were not proposed in this way are proposed alone, so that none of
    /// them waits for another. Returns the outcome of each, in order.
    pub(crate) async fn propose_all(
        &self,
        commands: Vec<proto::Command>,
        deadline: Instant,
    ) -> Vec<Outcome> {
        let mut outcomes = vec![None; commands.len()];
        if self.proposer.leads() && in_time(deadline).is_ok() {
            let own = own_deadline(Instant::now(), deadline);
            let offer = |command| Offer { command, term: None, deadline: own, outbox: None };
            let offers = commands.iter().cloned().map(offer).collect();
            let submitted = self.proposer.submit_all(offers).await;
            for (mut pending, outcome) in submitted.into_iter().zip(&mut outcomes) {
                let result = timeout_at(deadline, self.proposer.answer(&mut pending)).await;
                *outcome = result.unwrap_or_else(|_| late()).ok();
            }
        }
        complete(commands, outcomes, |command| self.propose(command, Patience::until(deadline)))
            .await
    }

    /// Proposes a command on this node only, if it leads `term`.
    pub(crate) async fn propose_in_term(
        &self,
        term: u64,
        command: proto::Command,
        deadline: Instant,
    ) -> Outcome {
        in_time(deadline)?;
        let patience = Patience::until(deadline);
        let mut status = self.status.clone();
        loop {
            let why = match self.proposer.propose(command.clone(), Some(term), patience).await {
                Ok(outcome) => return outcome,
                Err(NotLeading::NotLeader(leader)) => {
                    let leader = self.proposer.member(leader);
                    return Err(ProposeError::NotLeader { leader });
                }
                Err(NotLeading::Stopped) => return Err(stopped()),
                Err(why @ NotLeading::NotNow) => why,
            };
            if !pause(&mut status, deadline).await {
                return Err(ProposeError::NoLeader { detail: why.to_string() });
            }
        }
    }

    async fn forward(
        &self,
        leader: NodeId,
        command: proto::Command,
        patience: Patience,
    ) -> CallResult {
        self.engine.observer().metrics.forwarded_proposals.one();
        let began = Instant::now();
        let answer = self.propose_streams.to(leader).propose_with(command, patience).await;
        let unknown = matches!(answer, Ok(Err(ProposeError::Timeout { .. })));
        if unknown && Instant::now() >= patience.after(began) {
            self.engine.observer().metrics.deadline(Rpc::Propose);
        }
        answer
    }
}

/// Waits for a status change or for [`RETRY_PAUSE`]; returns false once the deadline has passed.
pub(crate) async fn pause(status: &mut watch::Receiver<Status>, deadline: Instant) -> bool {
    let changed = async {
        if status.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    };
    tokio::select! {
        () = changed => Instant::now() < deadline,
        () = sleep(RETRY_PAUSE) => Instant::now() < deadline,
        () = tokio::time::sleep_until(deadline) => false,
    }
}

/// Fails once the deadline has passed: a command is not sent if no caller waits for its outcome.
fn in_time(deadline: Instant) -> Result<(), ProposeError> {
    if Instant::now() < deadline {
        return Ok(());
    }
    Err(ProposeError::NoLeader {
        detail: "the deadline had passed before the command was sent".to_owned(),
    })
}

fn stopped() -> ProposeError {
    ProposeError::Stopped { reason: StopReason::Halted, proposed: false }
}
