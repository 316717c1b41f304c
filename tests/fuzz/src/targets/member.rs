//! Calls to a running node, over gRPC on the test kit's network, in virtual time.
//!
//! If `kind` is even, the node leads a cluster of one with a typed state machine, and is called by
//! a client. Otherwise it holds the accounts, and is called by the other member of two. Each part
//! is a call: its `kind` is the method, its parts are the messages. A missing caller is filled in.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hyper_util::rt::TokioIo;
use identity_store::IdentityStore;
use prost::Message;
use raft_core::internal::testing::simulate_on_this_thread;
use raft_core::membership::cluster_id;
use raft_core::testing::{Cluster, LogKind};
use telegraph_proto::raft as proto;
use telegraph_proto::raft::raft_service_client::RaftServiceClient;
use tokio::time::{sleep, timeout};
use tonic::codegen::tokio_stream::iter;
use tonic::transport::{Channel, Endpoint};
use tonic::{Response, Status, Streaming};

use crate::input::{Input, seed};
use crate::people::CLUSTER;
use crate::targets::samples::{self, at, fit, member, session_table, snapshot_meta, vote};
use crate::targets::typed::Map;

const CALL_TIMEOUT: Duration = Duration::from_millis(300);
const MAX_CALLS: usize = 8;

/// No task of the node panics, and no client stops it. A member that lies may.
pub(crate) fn run(bytes: &[u8]) -> bool {
    simulate_on_this_thread();
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_time().start_paused(true).build().expect("a runtime starts");
    runtime.block_on(Box::pin(serve(Input::read(bytes))))
}

async fn serve(input: Input) -> bool {
    let is_client = input.kind.is_multiple_of(2);
    let cluster = start(is_client).await;
    let caller = proto::Caller {
        cluster_id: cluster_id(cluster.members()).into(),
        from_node_id: if is_client { 0 } else { 2 },
        to_node_id: 1,
        from_incarnation: vec![2; 16].into(),
        protocol_version: 1,
        ..Default::default()
    };
    let transport = cluster.network().host("node-2");
    let connector = tower::service_fn(move |_| {
        let connection = transport.connect("node-1:7000");
        async { connection.await.map(TokioIo::new) }
    });
    let channel = Endpoint::from_static("http://node-1").connect_with_connector_lazy(connector);
    let mut is_served = !input.parts.is_empty();
    for part in input.parts.iter().take(MAX_CALLS) {
        let called = call(RaftServiceClient::new(channel.clone()), Input::read(part), &caller);
        is_served &= matches!(timeout(CALL_TIMEOUT, called).await, Ok(Ok(())));
    }
    sleep(Duration::from_millis(50)).await;
    if is_client {
        let stopped = timeout(Duration::ZERO, cluster.node(1).stopped()).await;
        assert!(stopped.is_err(), "a client has stopped the node: {stopped:?}");
    }
    cluster.crash(1).await;
    is_served
}

async fn start(is_client: bool) -> Cluster {
    if is_client {
        return Cluster::clone(&*Cluster::of(1).log(LogKind::Simulated).start_typed::<Map>().await);
    }
    let open = |_, _: &_| IdentityStore::in_memory(Arc::default(), CLUSTER).expect("it is empty").0;
    let cluster = Cluster::of(2).log(LogKind::Simulated).prepare(open);
    cluster.start(1).await;
    cluster
}

async fn call(
    mut client: RaftServiceClient<Channel>,
    call: Input,
    caller: &proto::Caller,
) -> Result<(), Status> {
    macro_rules! all {
        ($type:ident) => {{
            let decoded = call.parts.iter().map(|part| proto::$type::decode(part.clone()));
            let mut messages: Vec<_> = decoded.flatten().collect();
            messages.iter_mut().for_each(|it| _ = it.caller.get_or_insert_with(|| caller.clone()));
            messages
        }};
    }
    macro_rules! one {
        ($type:ident) => {
            all!($type).pop().unwrap_or_default()
        };
    }
    match call.kind % 11 {
        0 => client.hello(one!(HelloRequest)).await.map(drop),
        1 => client.vote(one!(VoteRequest)).await.map(drop),
        2 => client.pre_vote(one!(VoteRequest)).await.map(drop),
        3 => drain(client.append(iter(all!(AppendRequest))).await?).await,
        4 => client.snapshot_offset(one!(SnapshotOffsetRequest)).await.map(drop),
        5 => client.install_snapshot(iter(with_checksums(all!(SnapshotChunk)))).await.map(drop),
        6 => client.transfer_leader(one!(TransferLeaderRequest)).await.map(drop),
        7 => drain(client.propose_stream(iter(all!(ProposeStreamRequest))).await?).await,
        8 => client.read_index(one!(ReadIndexRequest)).await.map(drop),
        9 => client.promise(one!(PromiseRequest)).await.map(drop),
        _ => client.join(one!(JoinRequest)).await.map(drop),
    }
}

async fn drain<T>(replies: Response<Streaming<T>>) -> Result<(), Status> {
    let mut replies = replies.into_inner();
    while replies.message().await?.is_some() {}
    Ok(())
}

/// Computes the checksums of a snapshot whose first chunk is the table of sessions.
fn with_checksums(mut chunks: Vec<proto::SnapshotChunk>) -> Vec<proto::SnapshotChunk> {
    let mut data: Vec<Bytes> = Vec::new();
    for chunk in &mut chunks {
        chunk.offset ^= data.iter().map(|it| it.len() as u64).sum::<u64>();
        chunk.checksum ^= crc32c::crc32c(&chunk.data);
        data.push(chunk.data.clone());
    }
    if let Some(meta) = chunks.first_mut().and_then(|first| first.meta.as_mut()) {
        fit(meta, &data[0], &data[1..].concat());
    }
    chunks
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    fn of(method: u32, message: impl Message) -> Vec<u8> {
        seed(method, [message.encode_to_vec()])
    }
    let tagged =
        |tag| proto::TaggedCommand { tag, command: Some(samples::command(tag)), deadline_ms: 100 };
    let propose = of(
        7,
        proto::ProposeStreamRequest { caller: None, commands: [0, 1, 1].map(tagged).to_vec() },
    );
    let commands =
        (0..).zip(samples::engine_commands().into_iter().chain(samples::keyed_commands()));
    let commands =
        commands.map(|(tag, it)| proto::TaggedCommand { command: Some(it), ..tagged(tag) });
    let switch = of(7, proto::ProposeStreamRequest { caller: None, commands: commands.collect() });
    let read = of(8, proto::ReadIndexRequest { caller: None, deadline_ms: 100 });
    let hello = proto::HelloRequest {
        caller: None,
        member: Some(member(2)),
        oldest_readable_version: 1,
        newest_readable_version: 1,
        schema: Default::default(),
        release: 1,
    };
    let candidate = Some(proto::Vote { term: 2, node_id: 2, committed: false });
    let ballot = proto::VoteRequest { vote: candidate, last_log: at(9), ..Default::default() };
    let append = of(3, samples::append());
    let beat = proto::AppendRequest {
        previous: at(4),
        entries: Vec::new(),
        acknowledged: at(4),
        digest: Some(proto::HistoryDigest {
            index: 4,
            whole: true,
            state: Some(1),
            ..Default::default()
        }),
        log_clock_unix_ms: 2000,
        audit: Some(proto::AuditRequest {
            window: Some(proto::AuditWindow { since: 1, upto: 4 }),
            fenced_epoch: Some(1),
            lifts_fence: false,
            finding: Some(proto::AuditFinding {
                window: Some(proto::AuditWindow { since: 0, upto: 1 }),
                replies_differ: true,
                state_differs: false,
            }),
        }),
        ..samples::append()
    };
    let transfer =
        proto::TransferLeaderRequest { caller: None, from: vote(), to_node_id: 1, last_log: at(4) };
    let meta = Some(snapshot_meta());
    let offset = proto::SnapshotOffsetRequest { caller: None, vote: vote(), meta: meta.clone() };
    let chunks = [session_table(), empty_image()].map(|data| {
        let (meta, data) = (meta.clone(), data.into());
        proto::SnapshotChunk { vote: vote(), meta, data, ..Default::default() }.encode_to_vec()
    });
    vec![
        seed(0, [of(0, hello.clone()), propose.clone(), read.clone()]),
        seed(0, [switch, propose.clone()]),
        seed(1, [of(0, hello), of(2, ballot.clone()), of(1, ballot)]),
        seed(1, [append.clone(), of(3, beat), propose, read, of(6, transfer)]),
        seed(1, [append, of(4, offset), seed(5, chunks)]),
    ]
}

/// Returns the image of a directory without accounts, for the cluster of two.
fn empty_image() -> Vec<u8> {
    let members = [1, 2].map(|id| raft_core::membership::Member {
        id,
        address: format!("node-{id}:7000"),
        ..Default::default()
    });
    crate::targets::accounts::image(cluster_id(&members).as_bytes(), &[])
}
