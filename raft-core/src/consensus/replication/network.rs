//! Implements openraft's calls to other members, over persistent connections.
//!
//! openraft does not enforce deadlines on these calls, and a call that hangs would block
//! replication to that member permanently (openraft#1810). Each call therefore has a deadline here.
//! It is longer than the one that openraft suggests, because late votes and heartbeats count.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures_util::Stream;
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{ReplicationClosed, StreamingError};
use openraft::network::{
    Backoff, NetBackoff, NetSnapshot, NetStreamAppend, NetTransferLeader, NetVote, RPCOption,
};
use openraft::raft::{
    AppendEntriesRequest, SnapshotResponse, TransferLeaderError, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{OptionalSend, RPCTypes, RaftNetworkFactory};
use raft_core_wire::member::NodeId;
use telegraph_proto::raft as proto;

use crate::consensus::adapter::types::{MemberInfo, Snapshot, TypeConfig, Vote, record_of};
use crate::consensus::adapter::wire::{read_log_id_option, read_vote, wire_log_id, wire_vote};
use crate::consensus::replication::append_stream::AppendStream;
use crate::consensus::replication::peer::{CallError, OutboundCalls, PeerClient, malformed};
use crate::consensus::replication::{append_out, seed, send_snapshot};
use crate::storage::snapshot::file::SnapshotFile;

/// Delay before another attempt to reach an unreachable member. It is short, because the member may
/// return at any time, and an attempt costs only one refused connection.
const UNREACHABLE_PAUSE: Duration = Duration::from_millis(100);

/// Connection to one member, as openraft uses it. Each of its tasks has its own.
#[derive(Debug)]
pub(crate) struct MemberNetwork {
    peer: PeerClient,
    /// Client for entries and snapshots.
    bulk: PeerClient,
    /// Stream for heartbeats, once one was answered.
    heartbeats: Option<AppendStream>,
}

/// Creates a client for each member.
#[derive(Clone, Debug)]
pub(crate) struct Network(pub(crate) Arc<OutboundCalls>);

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = MemberNetwork;

    async fn new_client(&mut self, id: NodeId, info: &MemberInfo) -> MemberNetwork {
        self.0.members.registry.list(record_of(id, info));
        let metrics = self.0.observer.metrics.peer(id);
        let peer = PeerClient {
            id,
            outbound: Arc::clone(&self.0),
            progress: self.0.followers.of(id),
            metrics,
            bulk: None,
            owes_hello: Arc::default(),
            snapshot_error: Arc::new(self.0.observer.task_errors.scoped("snapshot-transfer")),
        };
        MemberNetwork { bulk: peer.for_bulk(), peer, heartbeats: None }
    }
}

impl NetBackoff<TypeConfig> for MemberNetwork {
    fn backoff(&self) -> Option<Backoff> {
        Some(Backoff::new(std::iter::repeat(UNREACHABLE_PAUSE)))
    }
}

impl NetVote<TypeConfig> for MemberNetwork {
    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, CallError> {
        let call = ask_vote(&self.peer, request, false);
        self.peer.within(self.peer.outbound.call_timeout, RPCTypes::Vote, call).await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, CallError> {
        if self.peer.outbound.heard.awaited_candidate().is_some() {
            return Ok(VoteResponse::new(Vote::new(0, 0), None, false));
        }
        let call = ask_vote(&self.peer, request, true);
        self.peer.within(self.peer.outbound.call_timeout, RPCTypes::Vote, call).await
    }
}

impl NetTransferLeader<TypeConfig> for MemberNetwork {
    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        _: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, CallError> {
        let (last_log, from) = (request.last_log_id().copied(), *request.from_leader());
        let call = async {
            let mut client = self.peer.client().await?;
            let wire = proto::TransferLeaderRequest {
                caller: self.peer.caller(),
                from: Some(wire_vote(&from)),
                to_node_id: *request.to_node_id(),
                last_log: last_log.map(wire_log_id),
            };
            client.transfer_leader(wire).await.map_err(|status| self.peer.failed(status))
        };
        let reply = self
            .peer
            .within(self.peer.outbound.call_timeout, RPCTypes::TransferLeader, call)
            .await?;
        Ok(match reply.into_inner().accepted {
            true => Ok(()),
            false => Err(TransferLeaderError::LogNotFlushed { expected: last_log, actual: None }),
        })
    }
}

impl NetStreamAppend<TypeConfig> for MemberNetwork {
    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, append_out::Answer>, CallError>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        Box::pin(append_out::stream(&self.peer, &self.bulk, &mut self.heartbeats, input))
    }
}

impl NetSnapshot<TypeConfig> for MemberNetwork {
    type SnapshotData = SnapshotFile;

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let sending = async {
            seed::before_snapshot(&self.bulk, vote, &snapshot.snapshot).await?;
            send_snapshot::send(&self.bulk, vote, snapshot.snapshot).await
        };
        tokio::select! {
            closed = cancel => Err(closed.into()),
            sent = sending => sent,
        }
    }
}

async fn ask_vote(
    peer: &PeerClient,
    request: VoteRequest<TypeConfig>,
    pre: bool,
) -> Result<VoteResponse<TypeConfig>, CallError> {
    let mut client = peer.client().await?;
    let request = proto::VoteRequest {
        caller: peer.caller(),
        vote: Some(wire_vote(&request.vote)),
        last_log: request.last_log_id.map(wire_log_id),
        leader_transfer: request.leadership_transfer_from.is_some(),
    };
    let reply = match pre {
        true => client.pre_vote(request).await,
        false => client.vote(request).await,
    };
    let reply = reply.map_err(|status| peer.failed(status))?.into_inner();
    let vote = read_vote(reply.vote).map_err(malformed)?;
    let last_log = read_log_id_option(reply.last_log).map_err(malformed)?;
    Ok(VoteResponse::new(vote, last_log, reply.granted))
}
