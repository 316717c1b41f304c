//! Replies to a node's own calls. Three nodes form a cluster in virtual time, write and read, admit
//! a fourth with a snapshot, hand over the leadership and lose the leader. A relay forges replies.
//!
//! Each part is a forgery. Its `kind` is the method, plus 16 for each reply that passes before it.
//! A single part is appended to the reply, so that its fields replace the true ones. With two, the
//! call is refused instead: they are the code and the details of the status.

use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::BodyExt as _;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper::{Request, Response, client, server};
use hyper_util::rt::{TokioExecutor, TokioIo};
use identity_store::IdentityStore;
use prost::Message;
use raft_core::internal::testing::{Acceptor, AnyConnection, Transport, simulate_on_this_thread};
use raft_core::membership::Assembly;
use raft_core::membership::discovery::Discovery;
use raft_core::testing::{Cluster, LogKind};
use raft_core::{Config, ReadLevel};
use telegraph_proto::raft::{self as proto, append_reply, join_reply, propose_reply};
use tokio::time::{sleep, timeout};
use tonic::body::Body;
use tonic::{Code, Status};

use crate::input::{Input, seed};
use crate::people::CLUSTER;
use crate::targets::samples::{appended, at, hello, snapshot_meta, vote};

const METHODS: [&str; 11] = [
    "Hello",
    "Vote",
    "PreVote",
    "Append",
    "SnapshotOffset",
    "InstallSnapshot",
    "TransferLeader",
    "ProposeStream",
    "ReadIndex",
    "Promise",
    "Join",
];
const MAX_FORGERIES: usize = 4;
const STEP_TIMEOUT: Duration = Duration::from_secs(3);
/// Length of the head of a gRPC message: a flag, and the length of the rest.
const HEAD_BYTES: usize = 5;

type Later<T> = Pin<Box<dyn Future<Output = io::Result<T>> + Send>>;

struct Forgery {
    input: Input,
    /// Number of replies that pass first; negative once it was used.
    turn: AtomicI64,
}

#[derive(Clone)]
struct Forgeries(Arc<[Forgery]>);

/// Transport whose outgoing connections pass through [`relay`].
struct Relayed(Arc<dyn Transport>, Forgeries);

/// No task panics. A node may stop or stall: members that lie are outside of the promises.
pub(crate) fn run(bytes: &[u8]) -> bool {
    let parts = Input::read(bytes).parts;
    let inputs = parts.iter().take(MAX_FORGERIES).map(|part| Input::read(part));
    let forgery = |input: Input| Forgery { turn: i64::from(input.kind / 16).into(), input };
    let forgeries = Forgeries(inputs.map(forgery).collect());
    simulate_on_this_thread();
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_time().start_paused(true).build().expect("a runtime starts");
    runtime.block_on(Box::pin(live(forgeries.clone())));
    forgeries.0.iter().all(|it| it.turn.load(Ordering::Relaxed) < 0)
}

async fn live(forgeries: Forgeries) {
    let plan = Cluster::of(3).reserves(1).log(LogKind::Simulated).configure(configure);
    let plan = plan.environment(move |_, environment| {
        environment.transport = Arc::new(Relayed(environment.transport.clone(), forgeries.clone()));
    });
    let cluster = plan
        .prepare(|_, _| IdentityStore::in_memory(Arc::default(), CLUSTER).expect("it is empty").0);
    let start = |id| {
        let cluster = cluster.clone();
        tokio::spawn(async move { cluster.try_start(id).await });
    };
    (1..=3).for_each(start);
    if let Ok(first) = timeout(STEP_TIMEOUT, cluster.leader_of(&[1, 2, 3])).await {
        for node in [1, 2, 3].map(|id| cluster.node(id)) {
            _ = node.propose(Bytes::new(), STEP_TIMEOUT).await;
            _ = node.wait_for_read(ReadLevel::Linearizable, STEP_TIMEOUT).await;
            _ = timeout(STEP_TIMEOUT, node.take_snapshot()).await;
        }
        // The log is purged at most a second after a snapshot.
        sleep(Duration::from_millis(1100)).await;
        start(4);
        let is_restored = || cluster.find(4).is_some_and(|it| it.applied().index > 0);
        _ = timeout(STEP_TIMEOUT, cluster.wait("a snapshot", is_restored)).await;
        _ = timeout(STEP_TIMEOUT, cluster.node(first).transfer_leadership(None)).await;
    }
    if let Ok(second) = timeout(STEP_TIMEOUT, cluster.leader()).await {
        cluster.crash(second).await;
        _ = timeout(STEP_TIMEOUT, cluster.leader()).await;
    }
    for id in cluster.up() {
        cluster.crash(id).await;
    }
}

fn configure(id: u64, config: &mut Config) {
    let address = |id| format!("node-{id}:7000");
    (config.node_id, config.cluster_id, config.members) = (0, None, Vec::new());
    (config.keep_entries, config.snapshot_share_percent, config.low_disk_bytes) = (0, 100, 0);
    config.assembly = Some(Assembly {
        name: format!("node-{id}"),
        address: address(id),
        discovery: Discovery::fixed((1..=3).map(address)),
        bootstrap_expect: 3,
        round_pause: Duration::from_millis(100),
        ..Assembly::default()
    });
}

impl Forgeries {
    /// Returns the parts of the forgery with `count` parts whose turn it is.
    fn due(&self, method: &str, count: usize) -> Option<&[Bytes]> {
        let fitting = self.0.iter().filter(|Forgery { input, .. }| {
            METHODS.get(input.kind as usize % 16) == Some(&method) && input.parts.len() == count
        });
        let due = fitting.filter(|it| it.turn.fetch_sub(1, Ordering::Relaxed) == 0);
        due.last().map(|it| it.input.parts.as_slice())
    }

    /// Changes a frame that holds exactly one message.
    fn change(&self, method: &str, frame: Bytes) -> Bytes {
        let head = |length: usize| [&[0], &(length as u32).to_be_bytes()[..]].concat();
        let message = frame.get(HEAD_BYTES..).filter(|it| frame.starts_with(&head(it.len())));
        match message.and_then(|message| Some((message, &self.due(method, 1)?[0]))) {
            Some((message, more)) => {
                [&head(message.len() + more.len()), message, more].concat().into()
            }
            None => frame,
        }
    }
}

/// Passes the calls of one connection on, until one of its ends closes.
async fn relay(caller: AnyConnection, callee: AnyConnection, forgeries: Forgeries) {
    let begun = client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(callee));
    let Ok((sender, outward)) = begun.await else { return };
    let pass_on = service_fn(move |request: Request<Incoming>| {
        let method = request.uri().path().rsplit('/').next().unwrap_or_default().to_owned();
        let (mut sender, forgeries) = (sender.clone(), forgeries.clone());
        async move {
            if let Some([code, details]) = forgeries.due(&method, 2) {
                let code = Code::from_i32(code.first().copied().unwrap_or(0).into());
                return Ok(Status::with_details(code, "forged", details.clone()).into_http());
            }
            let reply: Response<Incoming> = sender.send_request(request).await?;
            Ok::<_, hyper::Error>(reply.map(|body| {
                Body::new(body.map_frame(move |it| it.map_data(|it| forgeries.change(&method, it))))
            }))
        }
    });
    let inward = server::conn::http2::Builder::new(TokioExecutor::new());
    tokio::select! {
        biased;
        _ = outward => {}
        _ = inward.serve_connection(TokioIo::new(caller), pass_on) => {}
    }
}

impl Transport for Relayed {
    fn connect(&self, address: &str) -> Later<AnyConnection> {
        let (callee, forgeries) = (self.0.connect(address), self.1.clone());
        Box::pin(async move {
            let (near, far) = tokio::io::duplex(64 << 10);
            tokio::spawn(relay(Box::new(far), callee.await?, forgeries));
            Ok(Box::new(near) as AnyConnection)
        })
    }

    fn listen(&self, address: SocketAddr) -> Later<Box<dyn Acceptor>> {
        self.0.listen(address)
    }
}

impl std::fmt::Debug for Relayed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    fn of(method: &str, turn: u32, reply: impl Message) -> Vec<u8> {
        let method = METHODS.iter().position(|it| *it == method).expect("it is a method");
        seed(0, [seed(method as u32 + 16 * turn, [reply.encode_to_vec()])])
    }
    let ballot = proto::VoteReply { vote: vote(), granted: true, last_log: at(1) };
    let elsewhere = proto::NotLeader { leader_node_id: 2, leader_address: "node-2:7000".into() };
    let reply = Some(proto::ProposeReply {
        result: Some(propose_reply::Result::NotLeader(elsewhere.clone())),
    });
    let joined = proto::Joined {
        cluster_id: CLUSTER.to_vec().into(),
        membership: snapshot_meta().membership,
        is_held: false,
    };
    let join = |result| of("Join", 0, proto::JoinReply { result: Some(result) });
    let read =
        proto::ReadIndexReply { result: at(1).map(proto::read_index_reply::Result::Position) };
    let nonce = Bytes::from(vec![1; 8]);
    let refusal = proto::Caller {
        to_start_number: 2,
        to_start_nonce: nonce,
        to_start_runs: true,
        to_incarnation: vec![1; 16].into(),
        ..Default::default()
    };
    let refuse = |method| {
        seed(0, [seed(method, [vec![Code::FailedPrecondition as u8], refusal.encode_to_vec()])])
    };
    let seeds = vec![
        of("Hello", 2, hello()),
        of("Vote", 0, ballot.clone()),
        of("PreVote", 0, ballot),
        of(
            "Append",
            6,
            appended(append_reply::Result::Matched(proto::Matched { position: at(1) })),
        ),
        of(
            "Append",
            6,
            appended(append_reply::Result::Conflict(proto::Conflict {
                expected: at(1),
                last_log: at(0),
                is_empty: false,
            })),
        ),
        of("Append", 6, appended(append_reply::Result::HigherVote(vote().unwrap_or_default()))),
        of("SnapshotOffset", 0, proto::SnapshotOffsetReply { vote: vote(), offset: 1 }),
        of("InstallSnapshot", 0, proto::SnapshotReply { vote: vote() }),
        of("TransferLeader", 0, proto::TransferLeaderReply { accepted: true }),
        of(
            "ProposeStream",
            0,
            proto::ProposeStreamReply { replies: vec![proto::TaggedReply { tag: 1, reply }] },
        ),
        of("ReadIndex", 0, read),
        of("Promise", 0, proto::PromiseReply { promised: true, detail: "why".into() }),
        join(join_reply::Result::Joined(joined)),
        join(join_reply::Result::NotLeader(elsewhere)),
        join(join_reply::Result::Refused(join_refusal())),
    ];
    seeds.into_iter().chain([0, 1, 3, 5].map(refuse)).collect()
}

fn join_refusal() -> proto::JoinRefused {
    proto::JoinRefused { reason: 1, detail: "why".into(), is_replaced: true }
}
