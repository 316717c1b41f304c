//! gRPC service for the other members of the cluster.
//!
//! To add a call (paths begin at `raft-core`, but for the first one):
//!
//! 1. Declare it in `proto/proto/telegraph/raft.proto` and add its method here. The method must
//!    first check the caller with `admit`. A refused caller receives the reason.
//! 2. Add it to `Rpc` and `Rpc::ALL` in `src/telemetry/metrics.rs`, and state who may make it in
//!    `src/membership/registry/access.rs`. It needs a member's certificate unless
//!    `src/server/gate.rs` lists it.
//! 3. Members make the call with `MemberClient` (`src/membership/client.rs`); votes, appends and
//!    snapshots, with `PeerClient` (`src/consensus/replication/peer.rs`).
//! 4. Add a row for strangers in `tests/cluster/bad_input.rs`, and the method to the scripted
//!    member of the client's tests (`client/tests/remote/calls/member.rs`).
//!
//! The folder contains:
//!
//! - `gate.rs`: the calls that are open without a member's certificate.
//! - `formation.rs`: hello calls and cluster formation.
//! - `membership.rs`: announcements of members; `copies.rs`: detection of copied members.
//! - `proposals.rs`, `reads.rs`: calls that only a leader can serve.
//! - `queries.rs`: a second service, for the reads of clients.
//!
//! May use `consensus`, `error`, `formation`, `identity`, `membership`, `proposals`, `reads`,
//! `runtime`, `telemetry`, `transport`, `types`.

mod copies;
mod formation;
pub(crate) mod gate;
mod kept_store;
mod membership;
mod proposals;
mod queries;
mod reads;

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::{self, Stream, StreamExt as _};
use prost::Message as _;
use raft_core_wire::member::NodeId;
use telegraph_proto::raft::raft_service_server::RaftService;
use telegraph_proto::raft::{
    AppendReply, AppendRequest, Caller, HelloReply, HelloRequest, JoinReply, JoinRequest,
    PromiseReply, PromiseRequest, ProposeStreamReply, ProposeStreamRequest, ReadIndexReply,
    ReadIndexRequest, SnapshotChunk, SnapshotMeta, SnapshotOffsetReply, SnapshotOffsetRequest,
    SnapshotReply, TransferLeaderReply, TransferLeaderRequest, VoteReply, VoteRequest,
};
use tokio::time::timeout;
use tonic::{Code, Request, Response, Status, Streaming};

use crate::consensus::Engine;
use crate::consensus::lax_tables::LaxTables;
use crate::error::{CallerRejected, RejectionReason};
use crate::formation::membership_controller::MembershipController;
use crate::formation::state::FormationState;
use crate::membership::client::MemberClient;
#[cfg(doc)]
use crate::membership::registry::access::allowed_callers;
use crate::membership::registry::admitted::AdmittedCaller;
use crate::proposals::proposer::Proposer;
use crate::reads::Reads;
use crate::reads::queries::QueryRunner;
use crate::runtime::tasks::TaskSet;
use crate::telemetry::event::Event;
use crate::telemetry::metrics::Rpc;
use crate::telemetry::throttle::Throttle;
use crate::transport::socket::Remote;

/// Timeout of a forwarded command or read without a deadline of its own. Members and
/// `raft-core-client` always send one.
const DEFAULT_DEADLINE: Duration = Duration::from_secs(5);

/// Upper limit of the timeout that a caller may request, so that none holds a place for ever.
const DEADLINE_MAX: Duration = Duration::from_secs(300);

/// Timeout of the first message of a stream, which identifies the caller. It follows the headers
/// without a round trip, and a leader keeps it small.
const FIRST_MESSAGE_TIMEOUT: Duration = Duration::from_secs(10);

/// Replies to a proposal stream.
type ProposeReplies = Pin<Box<dyn Stream<Item = Result<ProposeStreamReply, Status>> + Send>>;

/// Service for the other members.
#[derive(Clone, Debug)]
pub(crate) struct Service {
    /// Consensus engine.
    pub(crate) engine: Engine,
    /// Members, whose registry checks callers.
    pub(crate) members: MemberClient,
    /// Proposes commands on this node.
    pub(crate) proposer: Arc<Proposer>,
    pub(crate) lax_tables: LaxTables,
    /// Confirms read indexes.
    pub(crate) reads: Reads,
    /// Answers queries; `None` if the state machine has none.
    pub(crate) queries: Option<Arc<QueryRunner>>,
    /// Tasks of the node.
    pub(crate) tasks: TaskSet,
    /// Whether callers without a member's certificate get no call at all.
    pub(crate) members_only: bool,
    /// Limits the reports about rejected callers, by reason.
    pub(crate) rejections: Arc<Throttle<RejectionReason>>,
    /// Cluster formation; `None` if the members are configured.
    pub(crate) assembly: Option<FormationService>,
}

/// Parts of the service for cluster formation.
#[derive(Clone, Debug)]
pub(crate) struct FormationService {
    /// State of the formation, including this node's promise.
    pub(crate) formation_state: Arc<FormationState>,
    /// Membership controller, which acts while this node leads.
    pub(crate) controller: MembershipController,
}

impl Service {
    /// Checks whether a caller may make a call; see [`allowed_callers`]. Reports a refusal.
    async fn admit(
        &self,
        rpc: Rpc,
        from: Remote,
        caller: Option<&Caller>,
    ) -> Result<AdmittedCaller, Status> {
        let admitted = self.try_admit(rpc, from, caller).await;
        admitted.map_err(|rejection| self.refuse(from, caller, &rejection))
    }

    async fn try_admit(
        &self,
        rpc: Rpc,
        from: Remote,
        caller: Option<&Caller>,
    ) -> Result<AdmittedCaller, CallerRejected> {
        // This comes first, because the registry records what a node says about itself.
        if !from.has_member_rights && caller.is_some_and(|caller| caller.from_node_id != 0) {
            return Err(CallerRejected::ClientCertificate);
        }

        let registry = Arc::clone(&self.members.registry);
        let admitted = if registry.is_quick_to_admit(caller) {
            registry.admit(rpc, caller)?
        } else {
            if let Some(caller) = caller {
                self.check_original(caller).await?;
            }
            // The first contact with a member is recorded on disk.
            let (caller, members) = (caller.cloned(), Arc::clone(&registry));
            let recorded = registry.spawn_blocking(move || members.admit(rpc, caller.as_ref()));
            recorded.await.unwrap_or(Err(CallerRejected::Unremembered))?
        };
        if admitted.is_member {
            tracing::Span::current().record("member", admitted.id);
        }
        Ok(admitted)
    }

    /// Refuses a snapshot that this node would read wrong.
    fn check_types(
        &self,
        from: Remote,
        caller: Option<&Caller>,
        meta: Option<&SnapshotMeta>,
    ) -> Result<(), Status> {
        let (Some(types), Some(meta)) = (&self.members.types, meta) else { return Ok(()) };
        types.check(&meta.schema).map(drop).map_err(|it| self.refuse(from, caller, &it.into()))
    }

    fn refuse(&self, from: Remote, caller: Option<&Caller>, rejection: &CallerRejected) -> Status {
        let reason = rejection.reason();
        self.engine.observer().metrics.refused_callers.one(reason.label());
        if self.rejections.reports(reason) {
            let caller = caller.map_or(0, |caller| caller.from_node_id);
            let from = from.address;
            let why = rejection.to_string();
            self.engine.observer().events.emit(Event::CallerRejected { caller, from, reason, why });
        }
        // A caller that runs from a copied directory receives the start that proves it. This node's
        // own earlier starts are irrelevant to it and too long for a gRPC status.
        let us = |id: NodeId| {
            let caller = self.members.registry.caller_to(id);
            Caller { earlier_start_nonces: Bytes::new(), ..caller }
        };
        let details = match rejection {
            CallerRejected::Copy { id, .. } => us(*id).encode_to_vec(),
            CallerRejected::Beside { id, number, nonce } => Caller {
                to_start_number: *number,
                to_start_nonce: Bytes::copy_from_slice(nonce),
                to_start_runs: true,
                ..us(*id)
            }
            .encode_to_vec(),
            _ => Vec::new(),
        };
        let code = match reason {
            RejectionReason::Certificate => Code::PermissionDenied,
            _ => Code::FailedPrecondition,
        };
        Status::with_details(code, rejection.wire_text(), details.into())
    }
}

#[tonic::async_trait]
impl RaftService for Service {
    async fn hello(&self, request: Request<HelloRequest>) -> Result<Response<HelloReply>, Status> {
        if self.members.never_votes && !self.members.registry.belongs() {
            return Err(Status::unavailable("a non-voting node cannot form a cluster"));
        }
        self.answer_hello(remote(&request), request.into_inner()).await.map(Response::new)
    }

    async fn vote(&self, request: Request<VoteRequest>) -> Result<Response<VoteReply>, Status> {
        let (at, request) = (remote(&request), request.into_inner());
        let from = self.admit(Rpc::Vote, at, request.caller.as_ref()).await?.id;
        self.engine.inbound().vote(from, request, false).await.map(Response::new)
    }

    async fn pre_vote(&self, request: Request<VoteRequest>) -> Result<Response<VoteReply>, Status> {
        let (at, request) = (remote(&request), request.into_inner());
        let from = self.admit(Rpc::Vote, at, request.caller.as_ref()).await?.id;
        self.engine.inbound().vote(from, request, true).await.map(Response::new)
    }

    type AppendStream = Pin<Box<dyn Stream<Item = Result<AppendReply, Status>> + Send>>;

    async fn append(
        &self,
        request: Request<Streaming<AppendRequest>>,
    ) -> Result<Response<Self::AppendStream>, Status> {
        let (at, mut requests) = (remote(&request), request.into_inner());
        let first = first_message(&mut requests, FIRST_MESSAGE_TIMEOUT).await?;
        let from = self.admit(Rpc::Append, at, first.caller.as_ref()).await?.id;
        self.guard_kept_store(first.vote).await?;
        let requests = stream::once(async { Ok(first) }).chain(requests);
        Ok(Response::new(Box::pin(self.engine.inbound().append(from, requests))))
    }

    async fn snapshot_offset(
        &self,
        request: Request<SnapshotOffsetRequest>,
    ) -> Result<Response<SnapshotOffsetReply>, Status> {
        let (at, request) = (remote(&request), request.into_inner());
        let from = self.admit(Rpc::Snapshot, at, request.caller.as_ref()).await?.id;
        self.check_types(at, request.caller.as_ref(), request.meta.as_ref())?;
        self.guard_kept_store(request.vote).await?;
        self.engine.snapshot_offset(from, request).await.map(Response::new)
    }

    async fn install_snapshot(
        &self,
        request: Request<Streaming<SnapshotChunk>>,
    ) -> Result<Response<SnapshotReply>, Status> {
        let (at, mut chunks) = (remote(&request), request.into_inner());
        // The first message carries a chunk, which takes long on a narrow link.
        let first = first_message(&mut chunks, DEADLINE_MAX).await?;
        let from = self.admit(Rpc::Snapshot, at, first.caller.as_ref()).await?.id;
        self.check_types(at, first.caller.as_ref(), first.meta.as_ref())?;
        self.guard_kept_store(first.vote).await?;
        self.engine.install_snapshot(from, first, chunks).await.map(Response::new)
    }

    async fn transfer_leader(
        &self,
        request: Request<TransferLeaderRequest>,
    ) -> Result<Response<TransferLeaderReply>, Status> {
        let (at, request) = (remote(&request), request.into_inner());
        let from = self.admit(Rpc::Transfer, at, request.caller.as_ref()).await?.id;
        self.engine.inbound().transfer_leader(from, request).await.map(Response::new)
    }

    type ProposeStreamStream = ProposeReplies;

    async fn propose_stream(
        &self,
        request: Request<Streaming<ProposeStreamRequest>>,
    ) -> Result<Response<Self::ProposeStreamStream>, Status> {
        self.answer_propose_stream(remote(&request), request.into_inner()).await.map(Response::new)
    }

    async fn promise(
        &self,
        request: Request<PromiseRequest>,
    ) -> Result<Response<PromiseReply>, Status> {
        self.answer_promise(remote(&request), request.into_inner()).await.map(Response::new)
    }

    async fn join(&self, request: Request<JoinRequest>) -> Result<Response<JoinReply>, Status> {
        self.answer_join(remote(&request), request.into_inner()).await.map(Response::new)
    }

    async fn read_index(
        &self,
        request: Request<ReadIndexRequest>,
    ) -> Result<Response<ReadIndexReply>, Status> {
        self.answer_read_index(remote(&request), request.into_inner()).await.map(Response::new)
    }
}

fn remote<T>(request: &Request<T>) -> Remote {
    request.extensions().get::<Remote>().copied().unwrap_or_default()
}

async fn first_message<T>(messages: &mut Streaming<T>, within: Duration) -> Result<T, Status> {
    let late = |_| Status::deadline_exceeded("timed out waiting for the first message");
    let first = timeout(within, messages.message()).await.map_err(late)??;
    first.ok_or_else(|| Status::invalid_argument("the stream ended before its first message"))
}

fn requested_timeout(deadline_ms: u64) -> Duration {
    match deadline_ms {
        0 => DEFAULT_DEADLINE,
        millis => Duration::from_millis(millis).min(DEADLINE_MAX),
    }
}
