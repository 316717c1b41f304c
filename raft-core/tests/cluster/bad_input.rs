//! Invalid calls to a node: each RPC is sent with every fault that does not depend on the RPC
//! itself.
//!
//! The calls are made with bytes instead of messages, so that the tests can send what no client
//! would. An RPC that is added to the contract makes these tests fail until it has a row here.

use std::collections::BTreeSet;

use bytes::{Buf as _, BufMut as _, Bytes};
use futures_util::stream;
use hyper_util::rt::TokioIo;
use prost::Message as _;
use raft_core::error::StopReason;
use raft_core::internal::Level;
use raft_core::membership::{MemberRecord, NodeId, cluster_id};
use raft_core::{Status as NodeStatus, Tls};
use raft_core_wire::rpc::tls::CallerTls;
use telegraph_proto::raft as proto;
use telegraph_proto::raft::join_reply::Result as Joining;
use telegraph_test_support::until;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tonic::client::Grpc;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::{Service as _, http};
use tonic::transport::{Channel, Endpoint, Uri};
use tonic::{Code, Request, Status};

use super::certificates::{Authority, NAME};
use super::harness::{Cluster, TIMEOUT, steady_but};
use super::metrics::sample;

/// The protocol definition.
const CONTRACT: &str = include_str!("../../../proto/proto/telegraph/raft.proto");

/// Size of a message that exceeds every limit, in bytes.
const HUGE_BYTES: usize = 11 << 20;

/// An RPC with a valid message that changes nothing: it belongs to a term that ended long ago, or
/// to a version that no member reads.
struct Row {
    rpc: &'static str,
    /// Whether callers that are not members may use it.
    for_guests: bool,
    message: fn(&World) -> Vec<u8>,
}

const ROWS: [Row; 12] = [
    Row { rpc: "Hello", for_guests: true, message: |world| world.hello().encode_to_vec() },
    Row { rpc: "Vote", for_guests: false, message: |world| world.vote().encode_to_vec() },
    Row { rpc: "PreVote", for_guests: false, message: |world| world.vote().encode_to_vec() },
    Row { rpc: "Append", for_guests: false, message: |world| world.append().encode_to_vec() },
    Row {
        rpc: "SnapshotOffset",
        for_guests: false,
        message: |world| world.snapshot_offset().encode_to_vec(),
    },
    Row {
        rpc: "InstallSnapshot",
        for_guests: false,
        message: |world| world.snapshot_chunk().encode_to_vec(),
    },
    Row {
        rpc: "TransferLeader",
        for_guests: false,
        message: |world| world.transfer().encode_to_vec(),
    },
    Row {
        rpc: "ProposeStream",
        for_guests: true,
        message: |world| world.propose_stream().encode_to_vec(),
    },
    Row { rpc: "ReadIndex", for_guests: true, message: |world| world.read_index().encode_to_vec() },
    Row { rpc: "Query", for_guests: true, message: |world| world.query().encode_to_vec() },
    Row { rpc: "Promise", for_guests: false, message: |world| world.promise().encode_to_vec() },
    Row { rpc: "Join", for_guests: false, message: |world| world.join().encode_to_vec() },
];

/// Data from which the messages are derived.
#[derive(Clone)]
struct World {
    caller: Option<proto::Caller>,
    record: MemberRecord,
    target: NodeId,
}

impl World {
    /// Returns a leader's vote from a term before all others.
    fn stale(&self) -> Option<proto::Vote> {
        Some(proto::Vote { term: 0, node_id: self.record.member.id, committed: true })
    }

    fn meta(&self) -> Option<proto::SnapshotMeta> {
        let last_applied = Some(proto::Position { term: 0, index: 1 });
        let id = "bad-input".into();
        Some(proto::SnapshotMeta { id, last_applied, version: 1, length: 3, ..Default::default() })
    }

    /// Returns a command of a version that no member reads.
    fn command(&self) -> Option<proto::Command> {
        Some(proto::Command { version: 99, payload: "x".into(), ..Default::default() })
    }

    fn member(&self) -> Option<proto::Member> {
        let MemberRecord { member, incarnation, signing_key, readable_version, .. } = &self.record;
        Some(proto::Member {
            node_id: member.id,
            address: member.address.clone(),
            name: member.name.clone(),
            incarnation: incarnation.unwrap().to_vec().into(),
            signing_key: signing_key.unwrap().to_vec().into(),
            service_address: member.service_address.clone(),
            readable_version: *readable_version,
            level: Level::PRESENT.0,
        })
    }

    fn hello(&self) -> proto::HelloRequest {
        proto::HelloRequest {
            caller: self.caller.clone(),
            member: self.member(),
            oldest_readable_version: 1,
            newest_readable_version: 1,
            schema: Default::default(),
            release: 1,
        }
    }

    fn vote(&self) -> proto::VoteRequest {
        let vote = Some(proto::Vote { term: 0, node_id: self.record.member.id, committed: false });
        proto::VoteRequest { caller: self.caller.clone(), vote, ..Default::default() }
    }

    fn append(&self) -> proto::AppendRequest {
        let caller = self.caller.clone();
        proto::AppendRequest { caller, vote: self.stale(), ..Default::default() }
    }

    fn snapshot_offset(&self) -> proto::SnapshotOffsetRequest {
        let (caller, vote) = (self.caller.clone(), self.stale());
        proto::SnapshotOffsetRequest { caller, vote, meta: self.meta() }
    }

    fn snapshot_chunk(&self) -> proto::SnapshotChunk {
        let data = Bytes::from_static(b"abc");
        let checksum = crc32c::crc32c(&data);
        let (caller, vote, meta) = (self.caller.clone(), self.stale(), self.meta());
        proto::SnapshotChunk { caller, vote, meta, offset: 0, data, checksum }
    }

    fn transfer(&self) -> proto::TransferLeaderRequest {
        proto::TransferLeaderRequest {
            caller: self.caller.clone(),
            from: self.stale(),
            to_node_id: self.target,
            ..Default::default()
        }
    }

    fn propose_stream(&self) -> proto::ProposeStreamRequest {
        let tagged = proto::TaggedCommand { tag: 1, command: self.command(), ..Default::default() };
        proto::ProposeStreamRequest { caller: self.caller.clone(), commands: vec![tagged] }
    }

    fn read_index(&self) -> proto::ReadIndexRequest {
        proto::ReadIndexRequest { caller: self.caller.clone(), deadline_ms: 1000 }
    }

    fn query(&self) -> proto::QueryRequest {
        let query = proto::TaggedQuery { tag: 1, payload: "x".into(), ..Default::default() };
        proto::QueryRequest { caller: self.caller.clone(), queries: vec![query] }
    }

    fn promise(&self) -> proto::PromiseRequest {
        let cluster_id = Bytes::from_static(&[5; 16]);
        let (caller, members) = (self.caller.clone(), self.member().into_iter().collect());
        proto::PromiseRequest { caller, cluster_id, members }
    }

    fn join(&self) -> proto::JoinRequest {
        proto::JoinRequest { caller: self.caller.clone(), member: self.member() }
    }
}

/// Codec that passes bytes through unchanged.
struct Raw;

impl Codec for Raw {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Raw;
    type Decoder = Raw;

    fn encoder(&mut self) -> Raw {
        Raw
    }

    fn decoder(&mut self) -> Raw {
        Raw
    }
}

impl Encoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, item: Bytes, to: &mut EncodeBuf<'_>) -> Result<(), Status> {
        to.put(item);
        Ok(())
    }
}

impl Decoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, from: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(from.copy_to_bytes(from.remaining())))
    }
}

type Replies = Result<Vec<Bytes>, Status>;

/// Cluster of three members, one of which was removed. The tests call each remaining member in the
/// name of the other.
struct Field {
    cluster: Cluster,
    removed: (NodeId, [u8; 16]),
}

impl Field {
    async fn prepare() -> Field {
        Box::pin(Field::prepare_with(None)).await
    }

    async fn prepare_with(tls: Option<Tls>) -> Field {
        // A removed member learns of its removal when it misses its leader.
        let removed = 3;
        let cluster = Cluster::formed_on_tcp(move |config| {
            steady_but(removed)(config);
            config.tls.clone_from(&tls);
        })
        .await;
        until("everybody's record", async || {
            let known = |record: &MemberRecord| {
                record.incarnation.is_some() && record.signing_key.is_some()
            };
            (1..=3).all(|id| cluster.node(id).members().voters.iter().all(known))
        })
        .await;
        let leader = cluster.leader().await;
        let record = cluster.node(removed).members().get(removed).unwrap().clone();
        cluster.node(leader).remove(removed, TIMEOUT).await.unwrap();
        let reason = timeout(TIMEOUT, cluster.node(removed).stopped()).await.unwrap();
        assert!(matches!(reason, StopReason::Removed), "{reason}");
        drop(cluster.take(removed));
        let commands = vec![cluster.insist(leader, "before").await];
        cluster.agree_on(&commands).await;
        let gone = || {
            let ids = cluster.running();
            ids.into_iter().all(|id| cluster.node(id).members().removed == [removed])
        };
        until("the removal", async || gone()).await;
        let quiet = || {
            let status = |id| cluster.node(id).status();
            let last = status(leader).last_log;
            let at = |id| (status(id).applied, status(id).committed, status(id).last_log);
            cluster.running().into_iter().all(|id| at(id) == (last, last, last))
        };
        until("all of it to be applied", async || quiet()).await;
        Field { removed: (removed, record.incarnation.unwrap()), cluster }
    }

    fn world(&self, target: NodeId) -> World {
        let from = self.cluster.running().into_iter().find(|id| *id != target).unwrap();
        let record = self.cluster.node(target).members().get(from).unwrap().clone();
        let caller = proto::Caller {
            cluster_id: cluster_id(&self.cluster.members).into(),
            from_node_id: from,
            to_node_id: target,
            from_incarnation: record.incarnation.unwrap().to_vec().into(),
            protocol_version: 1,
            ..Default::default()
        };
        World { caller: Some(caller), record, target }
    }

    async fn channel(&self, target: NodeId) -> Channel {
        let uri = format!("http://{}", self.cluster.node(target).local_addr());
        Endpoint::from_shared(uri).unwrap().connect().await.unwrap()
    }

    async fn channel_with(&self, target: NodeId, tls: &Tls) -> Channel {
        let address = self.cluster.node(target).local_addr();
        let tls = CallerTls::new(tls).unwrap();
        let dial = tower::service_fn(move |_: Uri| {
            let tls = tls.clone();
            async move {
                let stream = TcpStream::connect(address).await.unwrap();
                stream.set_nodelay(true).unwrap();
                tls.connect(stream).await.map(TokioIo::new)
            }
        });
        Box::pin(Endpoint::from_static("http://member").connect_with_connector(dial)).await.unwrap()
    }

    /// Returns the state that must not change: the status of the nodes and the commands they hold.
    fn digest(&self) -> Vec<(NodeStatus, Vec<Bytes>)> {
        let ids = self.cluster.running();
        let of = |id| (self.cluster.node(id).status(), self.cluster.kept(id).commands());
        ids.into_iter().map(of).collect()
    }

    /// Checks that the state is unchanged and that the nodes accept commands.
    async fn is_unharmed(&self, before: &[(NodeStatus, Vec<Bytes>)]) {
        assert_eq!(self.digest(), before);
        let mut commands = Vec::new();
        for id in self.cluster.running() {
            commands.push(self.cluster.insist(id, &format!("after-{id}")).await);
        }
        self.cluster.agree_on(&commands).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_that_knows_of_the_cluster_first_is_not_refused_by_the_others() {
    let cluster = Cluster::prepare_on_tcp(3, |_| {}).await;
    cluster.start(1).await;
    let caller = proto::Caller {
        cluster_id: cluster_id(&cluster.members).into(),
        from_node_id: 2,
        to_node_id: 1,
        from_incarnation: vec![7; 16].into(),
        protocol_version: 1,
        ..Default::default()
    };
    let uri = format!("http://{}", cluster.node(1).local_addr());
    let channel = Endpoint::from_shared(uri).unwrap().connect().await.unwrap();
    let asked = proto::JoinRequest { caller: Some(caller), member: None };
    let status = call(&channel, "Join", vec![asked.encode_to_vec()]).await.unwrap_err();
    // This is not a refusal, so it must not have a code that the caller reports to operators as
    // one.
    assert_eq!(status.code(), Code::Unavailable, "{status}");
}

fn path_of(rpc: &str) -> String {
    let service = if rpc == "Query" { "QueryService" } else { "RaftService" };
    format!("/telegraph.raft.v1.{service}/{rpc}")
}

/// Makes a call with the given messages and returns all replies.
async fn call(channel: &Channel, rpc: &str, messages: Vec<Vec<u8>>) -> Replies {
    let call = async {
        let mut grpc = Grpc::new(channel.clone());
        grpc.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
        let path = path_of(rpc).parse().unwrap();
        let messages = stream::iter(messages.into_iter().map(Bytes::from));
        let mut replies = grpc.streaming(Request::new(messages), path, Raw).await?.into_inner();
        let mut all = Vec::new();
        while let Some(reply) = replies.message().await? {
            all.push(reply);
        }
        Ok(all)
    };
    timeout(TIMEOUT, call).await.unwrap_or_else(|_| panic!("{rpc} never ends"))
}

/// Returns whether a stranger was refused, either with the proper status code or with a reason in
/// the reply.
fn refused(rpc: &str, outcome: &Replies) -> bool {
    match outcome {
        Err(status) => status.code() == Code::FailedPrecondition && !status.message().is_empty(),
        Ok(replies) if rpc == "Join" => {
            let reply = proto::JoinReply::decode(replies[0].clone()).unwrap();
            matches!(reply.result, Some(Joining::Refused(refused)) if !refused.detail.is_empty())
        }
        Ok(_) => false,
    }
}

/// Returns whether a call was refused for the caller's certificate.
fn denied(outcome: &Replies) -> bool {
    outcome.as_ref().is_err_and(|status| status.code() == Code::PermissionDenied)
}

/// Returns whether a call was answered, or refused with a code that describes the fault.
fn settled(outcome: &Replies) -> bool {
    let Err(status) = outcome else { return true };
    matches!(
        status.code(),
        Code::FailedPrecondition
            | Code::InvalidArgument
            | Code::DataLoss
            | Code::OutOfRange
            // Returned by tonic for bytes that do not decode.
            | Code::Internal
    )
}

/// Returns the top-level fields of an encoded message, each with its wire type.
fn fields(message: &[u8]) -> Vec<(&[u8], u8)> {
    let mut rest = message;
    let mut fields = Vec::new();
    while !rest.is_empty() {
        let start = rest;
        let kind = (varint(&mut rest) & 7) as u8;
        let skipped = match kind {
            0 => {
                varint(&mut rest);
                0
            }
            1 => 8,
            2 => varint(&mut rest) as usize,
            5 => 4,
            other => panic!("a field of kind {other}"),
        };
        rest = &rest[skipped..];
        fields.push((&start[..start.len() - rest.len()], kind));
    }
    fields
}

fn varint(bytes: &mut &[u8]) -> u64 {
    prost::encoding::decode_varint(bytes).unwrap()
}

/// Returns copies of the message, each with one field changed or removed.
fn spoilt(message: &[u8], spoil: impl Fn(&[u8], u8) -> Option<Vec<u8>>) -> Vec<Vec<u8>> {
    let all = fields(message);
    let spoil_at = |place: usize| {
        let spoilt = spoil(all[place].0, all[place].1)?;
        let kept = |at: usize| if at == place { spoilt.clone() } else { all[at].0.to_vec() };
        Some((0..all.len()).flat_map(kept).collect())
    };
    (0..all.len()).filter_map(spoil_at).collect()
}

#[test]
fn every_call_of_the_contract_has_a_row() {
    let calls = CONTRACT.lines().filter_map(|line| line.trim().strip_prefix("rpc "));
    let named: BTreeSet<&str> = calls.filter_map(|call| call.split('(').next()).collect();
    assert_eq!(named, ROWS.iter().map(|row| row.rpc).collect());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_call_is_answered_to_a_stranger() {
    let field = Field::prepare().await;
    let before = field.digest();
    let (gone, its) = field.removed;
    for target in field.cluster.running() {
        let channel = field.channel(target).await;
        let world = field.world(target);
        let caller = world.caller.clone().unwrap();
        let strangers = [
            ("nobody", None),
            ("nothing", Some(proto::Caller::default())),
            ("a cluster", Some(proto::Caller { cluster_id: vec![1; 16].into(), ..caller.clone() })),
            ("a number", Some(proto::Caller { cluster_id: vec![1; 17].into(), ..caller.clone() })),
            ("node 0", Some(proto::Caller { to_node_id: 0, ..caller.clone() })),
            ("the last", Some(proto::Caller { to_node_id: u64::MAX, ..caller.clone() })),
            ("for another", Some(proto::Caller { to_node_id: gone, ..caller.clone() })),
            ("unknown", Some(proto::Caller { from_node_id: 9, ..caller.clone() })),
            ("the end", Some(proto::Caller { from_node_id: u64::MAX, ..caller.clone() })),
            ("myself", Some(proto::Caller { from_node_id: target, ..caller.clone() })),
            (
                "wiped",
                Some(proto::Caller { from_incarnation: vec![3; 16].into(), ..caller.clone() }),
            ),
            (
                "short",
                Some(proto::Caller { from_incarnation: vec![3; 3].into(), ..caller.clone() }),
            ),
            (
                "deluded",
                Some(proto::Caller { to_incarnation: vec![3; 16].into(), ..caller.clone() }),
            ),
            ("speechless", Some(proto::Caller { protocol_version: 0, ..caller.clone() })),
            (
                "removed",
                Some(proto::Caller {
                    from_node_id: gone,
                    from_incarnation: its.to_vec().into(),
                    ..caller.clone()
                }),
            ),
        ];
        for row in &ROWS {
            for (who, stranger) in &strangers {
                let world = World { caller: stranger.clone(), ..world.clone() };
                let outcome = call(&channel, row.rpc, vec![(row.message)(&world)]).await;
                assert!(refused(row.rpc, &outcome), "{} by {who}: {outcome:?}", row.rpc);
            }
            let guest = Some(proto::Caller { from_node_id: 0, ..caller.clone() });
            let world = World { caller: guest, ..world.clone() };
            let outcome = call(&channel, row.rpc, vec![(row.message)(&world)]).await;
            assert_eq!(outcome.is_ok(), row.for_guests, "{} by a guest: {outcome:?}", row.rpc);
        }
    }
    field.is_unharmed(&before).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn another_certificate_of_the_authority_opens_only_the_calls_of_a_client() {
    let authority = Authority::new();
    let field = Field::prepare_with(Some(authority.sign(NAME))).await;
    let before = field.digest();
    for target in field.cluster.running() {
        let member = field.channel_with(target, &authority.sign(NAME)).await;
        let printer = field.channel_with(target, &authority.sign("printer.example")).await;
        let as_member = field.world(target);
        let caller = as_member.caller.clone().unwrap();
        let claiming = |caller| World { caller: Some(caller), ..as_member.clone() };
        let as_new_node = claiming(proto::Caller { cluster_id: Bytes::new(), ..caller.clone() });
        let as_client = claiming(proto::Caller { from_node_id: 0, ..caller });

        for row in &ROWS {
            let outcome = call(&member, row.rpc, vec![(row.message)(&as_member)]).await;
            assert!(settled(&outcome), "{} by a member: {outcome:?}", row.rpc);
            for (claim, world, is_open) in [
                ("a member", &as_member, false),
                ("a new node", &as_new_node, false),
                ("a client", &as_client, row.for_guests),
            ] {
                let outcome = call(&printer, row.rpc, vec![(row.message)(world)]).await;
                let is_right = if is_open { outcome.is_ok() } else { denied(&outcome) };
                assert!(is_right, "{} as {claim}: {outcome:?}", row.rpc);
            }
        }
        assert!(denied(&call(&printer, "CallOfALaterRelease", Vec::new()).await));

        // The engine's entries are refused also after a first message that was admitted.
        for entry in entries_of_the_engine() {
            let first =
                proto::ProposeStreamRequest { commands: vec![], ..as_client.propose_stream() };
            let alone = proto::ProposeStreamRequest { commands: vec![entry], ..first.clone() };
            let later = vec![first.encode_to_vec(), alone.encode_to_vec()];
            for messages in [vec![alone.encode_to_vec()], later] {
                let outcome = call(&printer, "ProposeStream", messages).await;
                assert!(denied(&outcome), "{alone:?}: {outcome:?}");
            }
        }
        let refused = "raft_refused_callers_total{reason=\"certificate\"}";
        assert!(sample(&field.cluster, target, refused) > 0.0);
    }
    field.is_unharmed(&before).await;
}

/// Returns each entry that changes a setting of the engine.
fn entries_of_the_engine() -> [proto::TaggedCommand; 4] {
    let plain = || proto::Session { client_id: vec![0; 16].into(), ..Default::default() };
    let sessions = [
        proto::Session {
            key_limits: Some(proto::KeyLimits { keys: 1, keep_seconds: 1 }),
            ..plain()
        },
        proto::Session { accepts_clock: true, ..plain() },
        proto::Session { enables_strict_mode: true, ..plain() },
        proto::Session { enables_rules: 2, ..plain() },
    ];
    sessions.map(|session| {
        let command = proto::Command { version: 1, session: Some(session), ..Default::default() };
        proto::TaggedCommand { tag: 1, command: Some(command), ..Default::default() }
    })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_message_whatever_it_lacks_or_is_changes_anything_or_stops_a_node() {
    let field = Field::prepare().await;
    let before = field.digest();
    for target in field.cluster.running() {
        let channel = field.channel(target).await;
        let world = field.world(target);
        for row in &ROWS {
            let sound = (row.message)(&world);
            let cut = (0..sound.len()).step_by(5).map(|length| sound[..length].to_vec());
            let garbage = [vec![0xff; 20], vec![0; 7], b"\x0a\xff\xff\xff\xff\x0f".to_vec()];
            let lacking = spoilt(&sound, |_, _| Some(Vec::new()));
            let extreme = spoilt(&sound, |field, kind| {
                let mut tag = field;
                varint(&mut tag);
                let mut changed = field[..field.len() - tag.len()].to_vec();
                prost::encoding::encode_varint(u64::MAX, &mut changed);
                (kind == 0).then_some(changed)
            });
            let emptied = spoilt(&sound, |field, kind| {
                let mut tag = field;
                varint(&mut tag);
                let mut changed = field[..field.len() - tag.len()].to_vec();
                changed.push(0);
                // An empty command is a valid one.
                let proposes = row.rpc == "Propose" && changed[0] >> 3 == 2;
                (kind == 2 && !proposes).then_some(changed)
            });
            let all = cut.chain(garbage).chain(lacking).chain(extreme).chain(emptied);
            for message in all {
                let outcome = call(&channel, row.rpc, vec![message.clone()]).await;
                assert!(settled(&outcome), "{} of {message:?}: {outcome:?}", row.rpc);
            }
        }
    }
    field.is_unharmed(&before).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn calls_that_are_too_long_too_short_or_no_calls_are_ended() {
    let field = Field::prepare().await;
    let before = field.digest();
    for target in field.cluster.running() {
        let channel = field.channel(target).await;
        let world = field.world(target);
        for row in &ROWS {
            let sound = (row.message)(&world);
            let nothing = call(&channel, row.rpc, Vec::new()).await;
            assert!(nothing.is_err() && settled(&nothing), "{}: {nothing:?}", row.rpc);
            // Later messages repeat the caller header, which only the first one should contain.
            let again = call(&channel, row.rpc, vec![sound.clone(); 50]).await;
            assert!(settled(&again), "{} fifty times: {again:?}", row.rpc);
            let huge = [sound.clone(), vec![0xfa, 0x7f, 0x80, 0x80, 0xa0, 0x05]].concat();
            let huge = [huge, vec![0; HUGE_BYTES]].concat();
            // The connection may be closed while the sender is still writing.
            let huge = call(&channel, row.rpc, vec![huge]).await;
            assert!(huge.is_err(), "{}: {huge:?}", row.rpc);
            for body in ["", "\0", "\0\0\0\0\x7fabc", "\x01\0\0\0\x01a", "hello, who is there?"] {
                answers_no_call(&channel, row.rpc, body).await;
            }
        }
        answers_no_call(&channel, "NoSuchCall", "").await;
    }
    field.is_unharmed(&before).await;
}

/// Sends a body that is not a complete gRPC message, and checks that the call fails.
async fn answers_no_call(channel: &Channel, rpc: &str, body: &str) {
    let mut channel = channel.clone();
    let request = http::Request::post(path_of(rpc))
        .header("content-type", "application/grpc")
        .header("te", "trailers")
        .body(tonic::body::Body::new(body.to_owned()))
        .unwrap();
    std::future::poll_fn(|context| channel.poll_ready(context)).await.unwrap();
    let response = timeout(TIMEOUT, channel.call(request)).await.unwrap().unwrap();
    let code = response.headers().get("grpc-status");
    assert_ne!(code.map(|code| code.as_bytes()), Some(&b"0"[..]), "{rpc} of {body:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_reads_only_later_formats_is_refused_with_the_reason() {
    let field = Field::prepare().await;
    let target = field.cluster.leader().await;
    let channel = field.channel(target).await;
    let later = proto::HelloRequest {
        oldest_readable_version: 2,
        newest_readable_version: 3,
        ..field.world(target).hello()
    };
    let outcome = call(&channel, "Hello", vec![later.encode_to_vec()]).await;
    assert!(refused("Hello", &outcome), "{outcome:?}");
    let why = outcome.unwrap_err();
    assert!(why.message().contains("formats 2 to 3, this one sends format 1"), "{why}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_hello_of_an_older_release_is_refused_with_the_way_to_upgrade() {
    let field = Field::prepare().await;
    let target = field.cluster.leader().await;
    let channel = field.channel(target).await;
    let older = proto::HelloRequest { release: 0, ..field.world(target).hello() };
    let why = call(&channel, "Hello", vec![older.encode_to_vec()]).await.unwrap_err();
    assert!(why.message().contains("upgrade all members to 0.2.0 first"), "{why}");
}
