//! Calls to other members over the application's connection: who calls, how long an answer may
//! take, and what a refusal means. Votes, appends and snapshots have connections of their own
//! (`consensus/replication/peer.rs`).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raft_core_wire::member::NodeId;
use telegraph_proto::raft::raft_service_client::RaftServiceClient;
use telegraph_proto::raft::{Caller, HelloReply, HelloRequest};
use tokio::sync::watch;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use crate::error::CallerRejected;
use crate::membership::refusals::Refusals;
use crate::membership::registry::MemberRegistry;
use crate::telemetry::metrics::{Metrics, Rpc};
use crate::telemetry::observer::Observer;
use crate::transport::channels::{Channels, MESSAGE_MAX_BYTES};
use crate::transport::format::{FORMAT, check_reader};
use crate::types::checked_types::CheckedTypes;
use crate::types::release::RELEASE;

/// Generated client of one node.
pub(crate) type RaftClient = RaftServiceClient<Channel>;

/// Client for calls to the other members; cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct MemberClient {
    /// Identities of this node and of the other members.
    pub(crate) registry: Arc<MemberRegistry>,
    /// Connections to the other members.
    pub(crate) channels: Channels,
    /// Members that refuse this node.
    pub(crate) refusals: Arc<Refusals>,
    /// Last measured round trip to each member that has answered.
    pub(crate) round_trips: watch::Sender<BTreeMap<NodeId, Duration>>,
    /// Types of a typed service, which are compared in each hello.
    pub(crate) types: Option<Arc<CheckedTypes>>,
    /// Whether this node must stay a learner.
    pub(crate) never_votes: bool,
    metrics: Arc<Metrics>,
}

impl MemberClient {
    /// Creates a client that reports refusals and calls without an answer to `observer`.
    pub(crate) fn new(
        registry: Arc<MemberRegistry>,
        channels: Channels,
        types: Option<Arc<CheckedTypes>>,
        never_votes: bool,
        observer: &Observer,
    ) -> MemberClient {
        let refusals = Arc::new(Refusals::new(&observer.events, &registry));
        let (round_trips, metrics) = (watch::Sender::default(), Arc::clone(&observer.metrics));
        MemberClient { registry, channels, types, refusals, round_trips, never_votes, metrics }
    }

    /// Returns a client for calls over the application's connection to a member; `None` for an
    /// unknown node and for this node itself.
    pub(crate) fn service(&self, to: NodeId) -> Option<RaftClient> {
        Some(raft_client(self.channels.get(to)?.application))
    }

    /// Calls a member, and waits for its answer for at most `timeout`. Records a refusal.
    pub(crate) async fn call<T, F>(
        &self,
        to: NodeId,
        rpc: Rpc,
        timeout: Duration,
        send: impl FnOnce(RaftClient, Caller) -> F,
    ) -> Result<T, Status>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let Some(service) = self.service(to) else {
            return Err(Status::unavailable("no address of the node is known"));
        };
        let answer = self.within(rpc, timeout, send(service, self.registry.caller_to(to))).await;
        answer.inspect_err(|status| self.record_refusal(to, status))
    }

    /// Waits for the answer to a call for at most `timeout`.
    pub(crate) async fn within<T>(
        &self,
        rpc: Rpc,
        timeout: Duration,
        call: impl Future<Output = Result<Response<T>, Status>>,
    ) -> Result<T, Status> {
        match tokio::time::timeout(timeout, call).await {
            Ok(answer) => answer.map(Response::into_inner),
            Err(_) => {
                self.metrics.deadline(rpc);
                Err(Status::deadline_exceeded("no answer in time"))
            }
        }
    }

    /// Exchanges identities with a member. Fails if another node answers in its place.
    pub(crate) async fn hello(&self, to: NodeId, timeout: Duration) -> Result<HelloReply, Status> {
        let answer = self.call(to, Rpc::Hello, timeout, |mut service, caller| async move {
            service.hello(self.hello_request(caller)).await
        });
        self.recognise(to, answer.await?).await
    }

    /// Exchanges identities with a member over the connection of `service`.
    pub(crate) async fn hello_on(
        &self,
        to: NodeId,
        service: &mut RaftClient,
    ) -> Result<HelloReply, Status> {
        let answer = service.hello(self.hello_request(self.registry.caller_to(to))).await;
        let answer = answer.inspect_err(|status| self.record_refusal(to, status))?;
        self.recognise(to, answer.into_inner()).await
    }

    /// Records a refusal, which a member expresses as a failed precondition.
    pub(crate) fn record_refusal(&self, by: NodeId, status: &Status) {
        if status.code() == Code::FailedPrecondition {
            self.refusals.refused(by, status);
        }
    }

    /// Returns the description of this node's types; empty if it has none.
    pub(crate) fn schema(&self) -> Bytes {
        self.types.as_ref().map(|types| types.text.clone()).unwrap_or_default()
    }

    fn hello_request(&self, caller: Caller) -> HelloRequest {
        HelloRequest {
            caller: Some(caller),
            member: Some(self.registry.own().into()),
            oldest_readable_version: FORMAT,
            newest_readable_version: FORMAT,
            schema: self.schema(),
            release: RELEASE,
        }
    }

    /// Checks that an answer comes from the member `id`, and records what the member says about
    /// itself.
    async fn recognise(&self, id: NodeId, reply: HelloReply) -> Result<HelloReply, Status> {
        let (registry, types) = (Arc::clone(&self.registry), self.types.clone());
        // Recording a member syncs a file.
        let recognised = self.registry.spawn_blocking(move || {
            registry.recognise(id, reply.caller.as_ref())?;
            check_reader(reply.oldest_readable_version, reply.newest_readable_version)?;
            check_release(id, reply.release)?;
            types.map_or(Ok(()), |types| types.meet(id, &reply.schema))?;
            if let (Some(caller), Some(said)) = (&reply.caller, &reply.member) {
                registry.record(caller, said.clone().into());
            }
            Ok::<_, CallerRejected>(reply)
        });
        match recognised.await {
            Ok(Ok(reply)) => {
                self.refusals.clear(id);
                Ok(reply)
            }
            Ok(Err(stranger)) => {
                let why = stranger.wire_text();
                self.refusals.record(id, &why);
                Err(Status::failed_precondition(why))
            }
            Err(error) => Err(Status::internal(error.to_string())),
        }
    }
}

/// Refuses a member of a release before 0.2.0, whichever side has sent the hello. A leader sends
/// its log only to members that have passed this check, so nothing else has to mind those releases.
pub(crate) fn check_release(member: NodeId, release: u32) -> Result<(), CallerRejected> {
    if release < RELEASE { Err(CallerRejected::TooOld(member)) } else { Ok(()) }
}

/// Creates a client for calls over `channel`, with the size limit of messages between members.
pub(crate) fn raft_client(channel: Channel) -> RaftClient {
    RaftServiceClient::new(channel)
        .max_decoding_message_size(MESSAGE_MAX_BYTES)
        .max_encoding_message_size(MESSAGE_MAX_BYTES)
}
