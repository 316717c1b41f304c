//! Calls one other member, and tracks whether it can be reached.

use std::future::Future;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use openraft::RPCTypes;
use openraft::errors::{NetworkError, RPCError, Timeout, Unreachable};
use raft_core_wire::member::NodeId;
use raft_core_wire::rpc::receipts::ReceiptCount;
use telegraph_proto::raft as proto;
use tonic::{Code, Status};

use crate::config::Config;
use crate::consensus::adapter::types::TypeConfig;
use crate::consensus::adapter::wire::Malformed;
use crate::consensus::apply::progress::Progress;
use crate::consensus::guards::Guards;
use crate::consensus::peers::leader_contact::LeaderContact;
use crate::consensus::peers::tracker::{FollowerProgress, ProgressTracker};
use crate::consensus::time::clocks::MemberClocks;
use crate::consensus::time::log_clock::LogClock;
use crate::membership::client::{MemberClient, RaftClient, raft_client};
use crate::runtime::task_errors::ScopedError;
use crate::storage::snapshot::offer::SnapshotOffers;
use crate::telemetry::event::Event;
use crate::telemetry::metrics::Rpc;
use crate::telemetry::metrics::peer::PeerMetrics;
use crate::telemetry::observer::Observer;
use crate::telemetry::reachability::CallOutcome;

/// State needed to call other members.
#[derive(Debug)]
pub(crate) struct OutboundCalls {
    /// Client for calls to the other members.
    pub(crate) members: MemberClient,
    /// Maximum number of pending append requests to one member.
    pub(crate) append_window: usize,
    /// Maximum time between two replies to append requests. A member whose disk needs longer to
    /// sync counts as unavailable; a faster one is merely slow.
    pub(crate) append_stall: Duration,
    /// Timeout of a small call, for which a connection may have to be established.
    pub(crate) call_timeout: Duration,
    /// Time without progress after which the transfer of a snapshot or of large entries is aborted.
    pub(crate) transfer_stall: Duration,
    /// Term in which this leader keeps quiet at present; otherwise 0. See `timer.rs`.
    pub(crate) quiet_term: Arc<AtomicU64>,
    /// Snapshots offered to the members.
    pub(crate) offers: SnapshotOffers,
    /// Progress of this node's applier.
    pub(crate) progress: Arc<Progress>,
    /// Clocks of this node.
    pub(crate) clock: Arc<LogClock>,
    /// Messages from leaders and candidates.
    pub(crate) heard: LeaderContact,
    /// Clock readings of the members.
    pub(crate) clocks: Arc<MemberClocks>,
    /// Progress of the members.
    pub(crate) followers: Arc<ProgressTracker>,
    /// What keeps this node from serving or voting.
    pub(crate) guards: Arc<Guards>,
    /// Receiver of measurements, events and faults.
    pub(crate) observer: Observer,
}

impl OutboundCalls {
    /// Creates the state from the node's configuration.
    pub(crate) fn new(
        members: MemberClient,
        (offers, progress): (SnapshotOffers, Arc<Progress>),
        (clock, heard): (Arc<LogClock>, LeaderContact),
        config: &Config,
        guards: Arc<Guards>,
        observer: Observer,
    ) -> OutboundCalls {
        // Even with short election timeouts, a busy disk may take a second.
        let append_stall = (config.election_timeout_max * 2).max(Duration::from_secs(1));
        OutboundCalls {
            members,
            append_window: config.append_window,
            append_stall,
            call_timeout: config.connect_timeout.max(append_stall),
            transfer_stall: config.snapshot_stall_timeout,
            quiet_term: Arc::default(),
            offers,
            progress,
            clock,
            heard,
            clocks: Arc::default(),
            followers: Arc::default(),
            guards,
            observer,
        }
    }
}

/// Client of one member.
#[derive(Clone, Debug)]
pub(crate) struct PeerClient {
    /// Id of the member.
    pub(crate) id: NodeId,
    /// State shared by the clients of all members.
    pub(crate) outbound: Arc<OutboundCalls>,
    /// What this node knows of the member.
    pub(crate) progress: Arc<FollowerProgress>,
    /// Measurements of the calls to this member.
    pub(crate) metrics: Arc<PeerMetrics>,
    /// Receipts of the connection for entries and snapshots, if this client uses that one.
    pub(crate) bulk: Option<ReceiptCount>,
    /// Whether the types are yet to be compared. The member may run another build than at its last
    /// hello, so a new leader greets it again before it sends entries.
    pub(crate) owes_hello: Arc<AtomicBool>,
    /// Why the member gets no snapshot. openraft drops the client, and with it the error, when the
    /// member is removed or this node stops leading.
    pub(crate) snapshot_error: Arc<ScopedError>,
}

/// Error of a failed call, as openraft expects it.
pub(crate) type CallError = RPCError<TypeConfig>;

impl PeerClient {
    /// Returns a client of the same member for entries and snapshots.
    pub(crate) fn for_bulk(&self) -> PeerClient {
        let owes_hello = Arc::new(self.outbound.members.types.is_some().into());
        PeerClient {
            owes_hello,
            bulk: Some(self.outbound.members.channels.receipts(self.id)),
            ..self.clone()
        }
    }

    /// Returns a gRPC client of the member. The first call on a connection exchanges identities,
    /// and verifies that the member is the node first seen with this id.
    pub(crate) async fn client(&self) -> Result<RaftClient, CallError> {
        let Some(channels) = self.outbound.members.channels.get(self.id) else {
            return Err(
                Unreachable::from_string(format!("node {} is not a member", self.id)).into()
            );
        };
        let mut client =
            raft_client(if self.bulk.is_some() { channels.bulk } else { channels.consensus });
        if !channels.is_verified.load(Ordering::Acquire) || self.owes_hello.load(Ordering::Acquire)
        {
            if let Err(status) = self.outbound.members.hello_on(self.id, &mut client).await {
                if status.code() == Code::FailedPrecondition {
                    self.outbound.members.channels.try_next_address(self.id);
                }
                return Err(self.failed(status));
            }
            channels.is_verified.store(true, Ordering::Release);
            self.owes_hello.store(false, Ordering::Release);
        }
        Ok(client)
    }

    /// Returns this node's identity, as sent to this member.
    pub(crate) fn caller(&self) -> Option<proto::Caller> {
        Some(self.outbound.members.registry.caller_to(self.id))
    }

    /// Records that the member has answered.
    pub(crate) fn answered(&self) {
        if self.record_contact(CallOutcome::Connected) {
            self.outbound.members.refusals.clear(self.id);
            self.emit(Event::MemberConnected { member: self.id });
        }
    }

    /// Converts a failed call to openraft's error, which determines whether openraft retries at
    /// once or after a delay.
    pub(crate) fn failed(&self, status: Status) -> CallError {
        let why = status.message();
        match status.code() {
            Code::FailedPrecondition => {
                self.record_contact(CallOutcome::Refused);
                self.outbound.members.record_refusal(self.id, &status);
            }
            Code::Unavailable
            | Code::DeadlineExceeded
            | Code::Cancelled
            | Code::Unknown
            | Code::Internal => self.missed(why),
            // The member has answered, although with an error.
            _ => self.answered(),
        }
        match status.code() {
            Code::Unavailable | Code::FailedPrecondition | Code::Unimplemented => {
                Unreachable::new(&status).into()
            }
            _ => NetworkError::new(&status).into(),
        }
    }

    /// Records a call that timed out after `timeout`, and returns openraft's error for it.
    pub(crate) fn late(&self, action: RPCTypes, timeout: Duration) -> CallError {
        self.outbound.observer.metrics.deadline(rpc_of(action));
        self.missed("no answer in time");
        let id = self.outbound.members.registry.identity().node_id;
        CallError::Timeout(Timeout { action, id, target: self.id, timeout })
    }

    fn missed(&self, why: &str) {
        if self.record_contact(CallOutcome::Unreachable) {
            self.emit(Event::MemberUnreachable { member: self.id, why: why.into() });
        }
    }

    /// Records the outcome of a call, and returns whether it is to be reported.
    fn record_contact(&self, outcome: CallOutcome) -> bool {
        let contacts = &self.progress.contacts;
        let is_news = contacts.record(outcome);
        self.metrics.reachable.set(contacts.is_connected().into());
        is_news
    }

    fn emit(&self, event: Event) {
        self.outbound.observer.events.emit(event);
    }

    /// Awaits `work`. Fails after `timeout`, unless the member is receiving this client's data.
    pub(crate) async fn unless_stalled<T>(
        &self,
        timeout: Duration,
        action: RPCTypes,
        work: impl Future<Output = T> + Unpin,
    ) -> Result<T, CallError> {
        let done = match &self.bulk {
            Some(receipts) => receipts.unless_stalled(timeout, work).await,
            None => tokio::time::timeout(timeout, work).await.ok(),
        };
        done.ok_or_else(|| self.late(action, timeout))
    }

    /// Runs a call and records its outcome. Aborts it after `timeout` without progress.
    pub(crate) async fn within<T>(
        &self,
        timeout: Duration,
        action: RPCTypes,
        call: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CallError> {
        let done = self.unless_stalled(timeout, action, pin!(call)).await?;
        match &done {
            Ok(_) => self.answered(),
            Err(CallError::Unreachable(_)) => {
                // The member may have moved, restarted, or lost its record of this node.
                self.outbound.members.channels.try_next_address(self.id);
                let channels = self.outbound.members.channels.get(self.id);
                let flags = channels.iter().map(|channels| &channels.is_verified);
                flags.for_each(|flag| flag.store(false, Ordering::Release));
            }
            Err(_) => {}
        }
        done
    }
}

fn rpc_of(action: RPCTypes) -> Rpc {
    match action {
        RPCTypes::Vote | RPCTypes::PreVote => Rpc::Vote,
        RPCTypes::InstallSnapshot => Rpc::Snapshot,
        RPCTypes::TransferLeader => Rpc::Transfer,
        _ => Rpc::Append,
    }
}

/// Converts the error of an invalid reply.
pub(crate) fn malformed(error: Malformed) -> CallError {
    NetworkError::new(&error).into()
}
