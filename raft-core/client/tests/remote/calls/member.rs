//! A member that speaks `RaftService` and returns scripted replies.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use telegraph_proto::raft::proposal_refused::Reason;
use telegraph_proto::raft::raft_service_server::{RaftService, RaftServiceServer};
use telegraph_proto::raft::{
    AppendReply, AppendRequest, Applied, Caller, Command, HelloReply, HelloRequest, JoinReply,
    JoinRequest, NotLeader, Position, PromiseReply, PromiseRequest, ProposalRefused, ProposeReply,
    ProposeStreamReply, ProposeStreamRequest, ReadIndexReply, ReadIndexRequest, Session,
    SnapshotChunk, SnapshotOffsetReply, SnapshotOffsetRequest, SnapshotReply, TaggedCommand,
    TaggedReply, TransferLeaderReply, TransferLeaderRequest, VoteReply, VoteRequest, propose_reply,
    read_index_reply,
};
use telegraph_test_support::spin_until;
use tokio::runtime::{self, Runtime};
use tokio::sync::mpsc;
use tokio_stream::Empty;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Server;
use tonic::transport::server::TcpIncoming;
use tonic::{Code, Request, Response, Status, Streaming};

/// Default cluster id of the members.
pub(crate) const CLUSTER: [u8; 16] = [7; 16];

/// Reply of a member to proposals and reads.
#[derive(Clone, Debug)]
pub(crate) enum Reply {
    /// Reply of a leader: term 3, indexes from 1.
    Applied,
    /// Reply of a follower; an empty hint means that the leader is unknown.
    NotLeader(String),
    /// Reply of a leader that cannot propose yet.
    NotYet,
    Refused(Reason),
    Status(Code),
    /// A reply without a result.
    Nothing,
    /// Applied, but without a position.
    AppliedNowhere,
    /// No reply.
    Never,
}

#[derive(Debug, Default)]
struct Seen {
    hellos: AtomicU64,
    proposals: AtomicU64,
    reads: AtomicU64,
    /// Timeout that the last call gave the member, in milliseconds.
    told_ms: AtomicU64,
    commands: Mutex<Vec<Bytes>>,
    stamps: Mutex<Vec<Session>>,
}

/// A member with its own runtime. Killing it closes its connections, as the end of a process does.
pub(crate) struct Member {
    pub(crate) address: String,
    script: Arc<Script>,
    runtime: Option<Runtime>,
}

struct Script {
    cluster_id: [u8; 16],
    node_id: u64,
    reply: Mutex<Reply>,
    /// Id of a session that this member reports as expired.
    forgotten: Mutex<Option<[u8; 16]>>,
    seen: Seen,
}

impl Member {
    pub(crate) async fn start(node_id: u64, reply: Reply) -> Member {
        Member::start_in(CLUSTER, node_id, reply).await
    }

    pub(crate) async fn start_in(cluster_id: [u8; 16], node_id: u64, reply: Reply) -> Member {
        let runtime =
            runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
        let seen = Seen::default();
        let (reply, forgotten) = (Mutex::new(reply), Mutex::default());
        let script = Arc::new(Script { cluster_id, node_id, reply, forgotten, seen });
        let service = RaftServiceServer::new(Spoken(Arc::clone(&script)));
        let bound = runtime.spawn(async move {
            let incoming = TcpIncoming::bind("127.0.0.1:0".parse().unwrap()).unwrap();
            let address = incoming.local_addr().unwrap().to_string();
            tokio::spawn(Server::builder().add_service(service).serve_with_incoming(incoming));
            address
        });
        let address = bound.await.unwrap();
        Member { address, script, runtime: Some(runtime) }
    }

    /// Sets the reply to all further calls.
    pub(crate) fn now(&self, reply: Reply) {
        *self.script.reply.lock().unwrap() = reply;
    }

    /// Marks a session as expired.
    pub(crate) fn forget(&self, session: [u8; 16]) {
        *self.script.forgotten.lock().unwrap() = Some(session);
    }

    /// Stops the member and closes all its connections.
    pub(crate) async fn kill(mut self) {
        self.runtime.take().unwrap().shutdown_background();
        // All service instances share the script. The last connection drops the last instance.
        spin_until(|| Arc::strong_count(&self.script) == 1).await;
    }

    pub(crate) async fn proposed(&self, times: u64) {
        spin_until(|| self.proposals() >= times).await;
    }

    pub(crate) fn proposals(&self) -> u64 {
        self.script.seen.proposals.load(Ordering::SeqCst)
    }

    pub(crate) fn reads(&self) -> u64 {
        self.script.seen.reads.load(Ordering::SeqCst)
    }

    pub(crate) fn told_ms(&self) -> u64 {
        self.script.seen.told_ms.load(Ordering::SeqCst)
    }

    pub(crate) fn hellos(&self) -> u64 {
        self.script.seen.hellos.load(Ordering::SeqCst)
    }

    /// Returns the session stamps of all received commands, in order of arrival.
    pub(crate) fn stamps(&self) -> Vec<Session> {
        self.script.seen.stamps.lock().unwrap().clone()
    }

    pub(crate) fn commands(&self) -> Vec<Bytes> {
        self.script.seen.commands.lock().unwrap().clone()
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

struct Spoken(Arc<Script>);

impl Spoken {
    /// Checks the caller header like a real member, which does so before anything else. Accepts
    /// only callers that are not members.
    fn admit(&self, caller: Option<Caller>, greeting: bool) -> Result<(), Status> {
        let caller = caller.ok_or_else(|| Status::invalid_argument("no caller"))?;
        let named = caller.cluster_id == self.0.cluster_id[..];
        let addressed = caller.to_node_id == self.0.node_id;
        let open = greeting && caller.to_node_id == 0;
        let sound = caller.from_node_id == 0 && caller.protocol_version == 1;
        if sound && (named || greeting) && (addressed || open) {
            return Ok(());
        }
        Err(Status::data_loss(format!("a real member would refuse {caller:?}")))
    }
}

impl Script {
    /// Counts a call, and returns its number and its reply. The reply is determined before the call
    /// counts, so that a test that waits for the call can then change the replies to later ones.
    async fn reply(&self, calls: &AtomicU64) -> Result<(u64, Reply), Status> {
        let reply = self.reply.lock().unwrap().clone();
        let number = calls.fetch_add(1, Ordering::SeqCst) + 1;
        match reply {
            Reply::Status(code) => Err(Status::new(code, "scripted")),
            Reply::Never => std::future::pending().await,
            reply => Ok((number, reply)),
        }
    }

    /// Answers the commands of one message. A command that ends in a status ends the stream.
    async fn answer(&self, request: ProposeStreamRequest) -> Result<ProposeStreamReply, Status> {
        let mut replies = Vec::new();
        for TaggedCommand { tag, command, deadline_ms } in request.commands {
            self.told(deadline_ms);
            let reply = Some(self.propose(command.unwrap()).await?);
            replies.push(TaggedReply { tag, reply });
        }
        // The order of replies is not part of the protocol.
        replies.reverse();
        Ok(ProposeStreamReply { replies })
    }

    fn told(&self, deadline_ms: u64) {
        assert!(deadline_ms > 0, "0 would be the member's own default");
        self.seen.told_ms.store(deadline_ms, Ordering::SeqCst);
    }

    fn has_forgotten(&self, command: &Command) -> bool {
        let forgotten = *self.forgotten.lock().unwrap();
        let session = command.session.as_ref().map(|stamp| &stamp.client_id[..]);
        forgotten.is_some_and(|forgotten| session == Some(&forgotten[..]))
    }

    async fn propose(&self, command: Command) -> Result<ProposeReply, Status> {
        assert_eq!((command.version, command.time_unix_ms), (1, 0), "the leader stamps the time");
        self.seen.stamps.lock().unwrap().extend(command.session.clone());
        let expired = self.has_forgotten(&command);
        let payload = command.payload;
        let (index, reply) = self.reply(&self.seen.proposals).await?;
        let position = Some(Position { term: 3, index });
        let result = match reply {
            Reply::Applied if expired => {
                Some(propose_reply::Result::Refused(refused(Reason::SessionExpired)))
            }
            Reply::NotLeader(hint) => Some(propose_reply::Result::NotLeader(not_leader(hint))),
            Reply::NotYet => {
                let itself = NotLeader { leader_node_id: self.node_id, ..NotLeader::default() };
                Some(propose_reply::Result::NotLeader(itself))
            }
            Reply::Refused(reason) => Some(propose_reply::Result::Refused(refused(reason))),
            Reply::AppliedNowhere => Some(propose_reply::Result::Applied(Applied::default())),
            Reply::Applied => {
                self.seen.commands.lock().unwrap().push(payload.clone());
                let applied = Applied { position, reply: payload, ..Default::default() };
                Some(propose_reply::Result::Applied(applied))
            }
            _ => None,
        };
        Ok(ProposeReply { result })
    }
}

fn not_leader(leader_address: String) -> NotLeader {
    NotLeader { leader_node_id: 0, leader_address }
}

fn refused(reason: Reason) -> ProposalRefused {
    let detail = "scripted".to_owned();
    ProposalRefused { reason: reason.into(), detail, ..ProposalRefused::default() }
}

#[tonic::async_trait]
impl RaftService for Spoken {
    type AppendStream = Empty<Result<AppendReply, Status>>;

    async fn hello(&self, request: Request<HelloRequest>) -> Result<Response<HelloReply>, Status> {
        self.0.seen.hellos.fetch_add(1, Ordering::SeqCst);
        self.admit(request.into_inner().caller, true)?;
        let caller = Caller {
            cluster_id: self.0.cluster_id.to_vec().into(),
            from_node_id: self.0.node_id,
            protocol_version: 1,
            ..Caller::default()
        };
        Ok(Response::new(HelloReply { caller: Some(caller), ..HelloReply::default() }))
    }

    type ProposeStreamStream = ReceiverStream<Result<ProposeStreamReply, Status>>;

    async fn propose_stream(
        &self,
        request: Request<Streaming<ProposeStreamRequest>>,
    ) -> Result<Response<Self::ProposeStreamStream>, Status> {
        let mut requests = request.into_inner();
        let first = requests.message().await?.ok_or(Status::invalid_argument("empty"))?;
        self.admit(first.caller.clone(), false)?;
        let (replies, outgoing) = mpsc::channel(4);
        // A refusal must come before the stream is established.
        replies.try_send(Ok(self.0.answer(first).await?)).unwrap();
        let script = Arc::clone(&self.0);
        tokio::spawn(async move {
            while let Ok(Some(request)) = requests.message().await {
                assert!(request.caller.is_none(), "the caller is told once");
                let reply = script.answer(request).await;
                let ended = reply.is_err();
                if replies.send(reply).await.is_err() || ended {
                    return;
                }
            }
        });
        Ok(Response::new(ReceiverStream::new(outgoing)))
    }

    async fn promise(&self, _: Request<PromiseRequest>) -> Result<Response<PromiseReply>, Status> {
        Err(Status::unimplemented("not here"))
    }

    async fn join(&self, _: Request<JoinRequest>) -> Result<Response<JoinReply>, Status> {
        Err(Status::unimplemented("not here"))
    }

    async fn read_index(
        &self,
        request: Request<ReadIndexRequest>,
    ) -> Result<Response<ReadIndexReply>, Status> {
        let request = request.into_inner();
        self.admit(request.caller, false)?;
        self.0.told(request.deadline_ms);
        let (index, reply) = self.0.reply(&self.0.seen.reads).await?;
        let result = match reply {
            Reply::NotLeader(hint) => Some(read_index_reply::Result::NotLeader(not_leader(hint))),
            Reply::Refused(reason) => Some(read_index_reply::Result::Refused(refused(reason))),
            Reply::Applied => Some(read_index_reply::Result::Position(Position { term: 3, index })),
            _ => None,
        };
        Ok(Response::new(ReadIndexReply { result }))
    }

    async fn vote(&self, _: Request<VoteRequest>) -> Result<Response<VoteReply>, Status> {
        Err(Status::unimplemented("members only"))
    }

    async fn pre_vote(&self, _: Request<VoteRequest>) -> Result<Response<VoteReply>, Status> {
        Err(Status::unimplemented("members only"))
    }

    async fn append(
        &self,
        _: Request<Streaming<AppendRequest>>,
    ) -> Result<Response<Self::AppendStream>, Status> {
        Err(Status::unimplemented("members only"))
    }

    async fn snapshot_offset(
        &self,
        _: Request<SnapshotOffsetRequest>,
    ) -> Result<Response<SnapshotOffsetReply>, Status> {
        Err(Status::unimplemented("members only"))
    }

    async fn install_snapshot(
        &self,
        _: Request<Streaming<SnapshotChunk>>,
    ) -> Result<Response<SnapshotReply>, Status> {
        Err(Status::unimplemented("members only"))
    }

    async fn transfer_leader(
        &self,
        _: Request<TransferLeaderRequest>,
    ) -> Result<Response<TransferLeaderReply>, Status> {
        Err(Status::unimplemented("members only"))
    }
}
