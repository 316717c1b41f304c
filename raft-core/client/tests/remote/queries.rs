//! Queries to real members.

use std::net::{SocketAddr, TcpListener};
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::{Stream, stream};
use raft_core::membership::Member;
use raft_core::query::Queries;
use raft_core::{Context, Node, NodeBuilder, Position, StateMachine, TypedNode};
use raft_core_client::query::ReadLevel::{AtLeast, Linearizable, Stale};
use raft_core_client::query::{QueryClient, QueryError, ReadLevel};
use raft_core_client::{Client, ClientConfig, codec};
use raft_core_net::discovery::Discovery;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use telegraph_proto::raft::query_service_client::QueryServiceClient;
use telegraph_proto::raft::tagged_answer::Result as Outcome;
use telegraph_proto::raft::{Caller, QueryReply, QueryRequest, TaggedQuery};
use tempfile::TempDir;
use tonic::{Code, Status, Streaming};

use crate::real_member::TIMEOUT;

const ANY: ReadLevel = AtLeast(Position { term: 0, index: 0 });
const NEVER: ReadLevel = AtLeast(Position { term: u64::MAX, index: u64::MAX });

/// Index of the last command.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Last(u64);

#[derive(Serialize, Deserialize)]
enum Query {
    Last,
    Echo(String),
    Fill { bytes: u32 },
    Panic,
    Nested(Box<Query>),
}

impl StateMachine for Last {
    type Command = ();
    type Reply = ();

    fn apply(&mut self, (): (), context: &Context) {
        self.0 = context.position.index;
    }
}

impl Queries for Last {
    type Query = Query;
    type Found = String;

    fn query(&self, query: Query) -> String {
        match query {
            Query::Last => self.0.to_string(),
            Query::Echo(text) => text,
            Query::Fill { bytes } => "x".repeat(bytes as usize),
            Query::Panic => panic!("on request"),
            Query::Nested(inner) => self.query(*inner),
        }
    }
}

struct Service {
    nodes: Vec<TypedNode<Last>>,
    members: Vec<Member>,
    directory: TempDir,
}

impl Service {
    /// Starts a member for each flag, which says whether it answers queries.
    async fn start(host: &str, answers: &[bool]) -> (Service, Client) {
        Service::start_with(host, answers, |builder| builder).await
    }

    async fn start_with(
        host: &str,
        answers: &[bool],
        adjust: fn(NodeBuilder) -> NodeBuilder,
    ) -> (Service, Client) {
        let sockets = Vec::from_iter(answers.iter().map(|_| TcpListener::bind((host, 0)).unwrap()));
        let addresses =
            Vec::from_iter(sockets.iter().map(|it| it.local_addr().unwrap().to_string()));
        let members = (1..).zip(&addresses).map(|(id, at)| Member::new(id, at.clone())).collect();
        let directory = tempfile::tempdir().unwrap();
        let mut service = Service { nodes: Vec::new(), members, directory };
        for ((id, socket), answers) in (1..).zip(sockets).zip(answers) {
            let builder = adjust(service.builder(id).listener(socket));
            service.nodes.push(match answers {
                true => builder.start_with_queries().await.unwrap(),
                false => builder.start().await.unwrap(),
            });
        }
        service.nodes[0].bootstrap().await.unwrap();
        let discovery = Discovery::fixed(addresses);
        let config = ClientConfig { discovery, allow_plaintext: true, ..ClientConfig::default() };
        (service, Client::connect(config, TIMEOUT).await.unwrap())
    }

    fn builder(&self, id: u64) -> NodeBuilder {
        let builder = Node::builder(id).members(self.members.clone()).allow_plaintext();
        builder.data_dir(self.directory.path().join(id.to_string()))
    }

    async fn write(&self, key: u64) -> Position {
        let node = self.nodes.last().unwrap();
        node.propose_once(key.to_string().as_str(), &(), TIMEOUT).await.unwrap().position
    }

    /// Returns a stream for the first member, which stays open after one message.
    fn endless(&self, queries: Vec<TaggedQuery>) -> impl Stream<Item = QueryRequest> + use<> {
        let cluster_id = self.nodes[0].status().cluster_id.into();
        let caller = Caller { cluster_id, to_node_id: 1, protocol_version: 1, ..Caller::default() };
        let request = QueryRequest { caller: Some(caller), queries };
        futures_util::StreamExt::chain(stream::iter([request]), stream::pending())
    }

    /// Sends one message as a client in another language might.
    async fn send(&self, to: u64, all: Vec<TaggedQuery>) -> Result<Streaming<QueryReply>, Status> {
        let cluster_id = self.nodes[0].status().cluster_id.into();
        let caller =
            Caller { cluster_id, to_node_id: to, protocol_version: 1, ..Caller::default() };
        let messages = all
            .chunks(1024)
            .map(|it| QueryRequest { caller: Some(caller.clone()), queries: it.to_vec() });
        let messages = Vec::from_iter(messages);
        let address = format!("http://{}", self.members[0].address);
        let mut service = QueryServiceClient::connect(address).await.unwrap();
        Ok(service.query(stream::iter(messages)).await?.into_inner())
    }
}

fn raw(query: &Query, level: ReadLevel) -> TaggedQuery {
    let payload = codec::encode(query).unwrap().into();
    let level = raft_core_wire::rpc::query::write_level(level);
    TaggedQuery { tag: 0, payload, deadline_ms: u64::MAX, wait_ms: u64::MAX, level }
}

async fn ask<F: DeserializeOwned>(
    client: &Client,
    query: impl Serialize + Sync,
    level: ReadLevel,
) -> Result<F, QueryError> {
    Ok(QueryClient::new(client.clone()).query(&query, level, TIMEOUT).await?.value)
}

async fn last(client: &Client, level: ReadLevel) -> u64 {
    ask::<String>(client, Query::Last, level).await.unwrap().parse().unwrap()
}

async fn error(client: &Client, query: impl Serialize + Sync) -> QueryError {
    ask::<String>(client, query, ANY).await.unwrap_err()
}

#[tokio::test]
async fn every_level_is_answered_and_only_the_weak_ones_without_a_majority() {
    let (service, client) = Service::start("127.0.0.1", &[true; 3]).await;
    let (fresh, old) = (Stale { max_age: Duration::ZERO }, Stale { max_age: Duration::MAX });
    assert_eq!(service.write(1).await.index, last(&client, Linearizable).await);
    assert_eq!(service.write(2).await.index, last(&client, fresh).await);

    service.nodes[0].shutdown().await.unwrap();
    let written = service.write(3).await;
    assert_eq!(last(&client, Linearizable).await, written.index);

    service.nodes[2].read(TIMEOUT, |_| ()).await.unwrap();
    service.nodes[1].shutdown().await.unwrap();
    for level in [ANY, AtLeast(written), old] {
        assert_eq!(last(&client, level).await, written.index);
    }
    for level in [Linearizable, fresh, NEVER] {
        let answer = client.query(vec![0], level, Duration::from_millis(200)).await;
        assert!(matches!(answer, Err(QueryError::Unavailable { .. })), "{level:?}: {answer:?}");
    }
}

#[tokio::test]
async fn a_member_that_cannot_reach_the_level_is_left_for_one_that_can() {
    let (service, client) = Service::start("127.0.0.1", &[true]).await;
    let written = service.write(1).await;
    // It is never added, so it hears of no leader.
    let socket = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = socket.local_addr().unwrap().to_string();
    let builder = service.builder(2).member(2, &address).cluster_id(client.cluster_id().unwrap());
    let _behind = builder.listener(socket).start_with_queries::<Last>().await.unwrap();

    let discovery = Discovery::fixed([address, service.members[0].address.clone()]);
    let mut config = ClientConfig { discovery, allow_plaintext: true, ..ClientConfig::default() };
    config.connect_timeout = TIMEOUT;
    let client = Client::connect(config, TIMEOUT).await.unwrap();
    assert_eq!(last(&client, ANY).await, 0);
    assert_eq!(last(&client, AtLeast(written)).await, written.index);
    assert_eq!(last(&client, ANY).await, written.index);
}

#[tokio::test]
async fn the_position_of_an_answer_is_exact_amid_writes() {
    let (service, client) = Service::start("127.0.0.1", &[true]).await;
    let (node, queries) = (&service.nodes[0], QueryClient::<Query, String>::new(client));
    let first = service.write(1).await.index;
    let reader = async |_| {
        let mut seen = Vec::new();
        for _ in 0..50 {
            let answer = queries.query(&Query::Last, ANY, TIMEOUT).await.unwrap();
            seen.push((answer, node.propose(&(), TIMEOUT).await.unwrap().position.index));
        }
        seen
    };
    let seen = join_all((0..8).map(reader)).await.concat();
    for (answer, _) in &seen {
        // The entry at the position itself may be no command.
        let written = seen.iter().map(|it| it.1).filter(|index| *index <= answer.position.index);
        assert_eq!(answer.value, written.max().unwrap_or(first).to_string());
    }
}

#[tokio::test]
async fn more_queries_than_the_window_each_get_their_own_answer_and_share_confirmations() {
    let (service, client) = Service::start("127.0.0.1", &[true]).await;
    service.write(1).await;
    let queries = QueryClient::<Query, String>::new(client);
    let calls = (0..3000).map(|number| {
        let text = format!("{number:4}").repeat(if number % 100 < 2 { 16_000 } else { 1 });
        let (queries, query) = (queries.clone(), Query::Echo(text.clone()));
        tokio::spawn(async move {
            queries.query(&query, Linearizable, TIMEOUT).await.unwrap().value == text
        })
    });
    assert!(join_all(calls).await.into_iter().all(Result::unwrap));
    let page = service.nodes[0].node().metrics();
    assert!(page.contains("raft_queries_total{outcome=\"answered\"} 3000\n"), "{page}");
    let rounds = page.lines().find_map(|line| line.strip_prefix("raft_read_rounds_total "));
    assert!(rounds.unwrap().parse::<u32>().unwrap() < 1000, "{rounds:?}");
}

#[tokio::test]
async fn a_panic_or_a_size_beyond_the_limits_fails_that_call_alone() {
    let (service, client) = Service::start("127.0.0.1", &[true]).await;
    let (panic, long, large, largest) = tokio::join!(
        error(&client, Query::Panic),
        error(&client, Query::Echo("x".repeat(64 << 10))),
        error(&client, Query::Fill { bytes: 4 << 20 }),
        ask::<String>(&client, Query::Fill { bytes: (4 << 20) - 4 }, ANY),
    );
    assert!(panic.to_string().ends_with("it panicked: on request"), "{panic}");
    assert!(matches!(long, QueryError::TooLarge { bytes: 65_540, limit: 65_536 }), "{long}");
    assert!(matches!(large, QueryError::AnswerTooLarge { limit: 4_194_304, .. }), "{large}");
    assert_eq!(largest.unwrap().len(), (4 << 20) - 4);
    let nested = |depth| client.query([vec![4; depth], vec![0]].concat(), ANY, TIMEOUT);
    nested(50).await.unwrap();
    assert!(nested(65_000).await.unwrap_err().to_string().contains("nested too deeply"));
    let garbled = client.query(vec![0, 0], ANY, Duration::MAX).await.unwrap_err();
    assert!(garbled.to_string().ends_with("Use the members' type of query"), "{garbled}");
    assert_eq!(service.write(1).await.index, last(&client, Linearizable).await);
}

#[tokio::test]
async fn edited_types_are_refused_with_their_path() {
    #[derive(Serialize)]
    enum Edited {
        Renamed,
        Panic,
        Fill { bytes: i32 },
        _Fourth,
        _Fifth,
        Appended,
    }
    let (_service, client) = Service::start("127.0.0.1", &[true]).await;
    for (found, expected) in [
        (error(&client, Edited::Panic).await, "Query::Panic: is at position 1 instead of 3"),
        (error(&client, Edited::Fill { bytes: 1 }).await, "Query::Fill.bytes: i32 is read as u32"),
        (ask::<u8>(&client, Query::Last, ANY).await.unwrap_err(), "Found: string became u8"),
    ] {
        assert!(matches!(&found, QueryError::Schema { what } if what == expected), "{found}");
    }
    assert!(matches!(error(&client, Edited::Appended).await, QueryError::Unsupported { .. }));
    assert_eq!(ask::<String>(&client, Edited::Renamed, ANY).await.unwrap(), "0");
    let unchecked = QueryClient::<u8, [u8; 2]>::new(client).unchecked();
    assert_eq!(unchecked.query(&0, ANY, TIMEOUT).await.unwrap().value, [1, b'0']);
}

#[tokio::test]
async fn queries_are_unsupported_until_one_member_is_upgraded() {
    // No other test uses this loopback address, so the port stays free during the restart.
    let (mut service, client) = Service::start("127.53.1.2", &[false; 3]).await;
    let written = service.write(1).await;
    let refusal = error(&client, Query::Last).await;
    assert!(matches!(refusal, QueryError::Unsupported { .. }), "{refusal}");
    assert!(refusal.to_string().contains("`start_with_queries`"), "{refusal}");
    let status = service.send(1, vec![raw(&Query::Last, ANY)]).await.unwrap_err();
    assert_eq!(status.code(), Code::Unimplemented);

    service.nodes[2].shutdown().await.unwrap();
    let address: SocketAddr = service.members[2].address.parse().unwrap();
    service.nodes[2] = service.builder(3).listen(address).start_with_queries().await.unwrap();
    assert_eq!(last(&client, Linearizable).await, written.index);
}

#[tokio::test]
async fn a_client_that_breaks_the_rules_or_does_not_read_holds_up_no_other() {
    let (service, client) = Service::start("127.0.0.1", &[true]).await;
    let misdirected = service.send(2, vec![raw(&Query::Last, ANY)]).await.unwrap_err();
    assert_eq!(misdirected.code(), Code::FailedPrecondition);
    let long = service.send(1, vec![raw(&Query::Echo("x".repeat(64 << 10)), ANY)]).await;
    assert_eq!(long.unwrap_err().code(), Code::InvalidArgument);

    let mut crowded = service.send(1, vec![raw(&Query::Last, NEVER); 2049]).await.unwrap();
    let refused = crowded.message().await.unwrap().unwrap().answers;
    let refused = Vec::from_iter(refused.into_iter().filter_map(|answer| answer.result));
    assert_eq!(refused, [Outcome::NotNow("too many queries are under way".into())]);

    let large = raw(&Query::Fill { bytes: 1 << 20 }, ANY);
    let _unread = service.send(1, vec![large; 1000]).await.unwrap();
    for key in 0..30 {
        assert_eq!(service.write(key).await.index, last(&client, Linearizable).await);
    }
    let page = service.nodes[0].node().metrics();
    let name = "raft_queries_total{outcome=\"answered\"} ";
    let answered = page.lines().find_map(|line| line.strip_prefix(name)).unwrap();
    assert!(answered.parse::<u32>().unwrap() < 30 + 16, "{answered} answers were computed");
}

#[tokio::test]
async fn the_unread_streams_of_a_connection_are_bounded_in_number_and_size() {
    let (service, client) = Service::start("127.0.0.1", &[true]).await;
    let address = format!("http://{}", service.members[0].address);
    let mut connection = QueryServiceClient::connect(address).await.unwrap();
    let large = || Query::Fill { bytes: 3 << 20 };
    let mut open = async || connection.query(service.endless(vec![raw(&large(), ANY); 8])).await;
    let mut unread = Vec::new();
    for _ in 0..32 {
        unread.push(open().await.unwrap());
    }
    assert_eq!(open().await.unwrap_err().code(), Code::ResourceExhausted);

    let other = QueryClient::<Query, String>::new(client);
    assert_eq!(other.query(&large(), ANY, TIMEOUT).await.unwrap().value.len(), 3 << 20);
    let page = service.nodes[0].node().metrics();
    let name = "raft_queries_total{outcome=\"answered\"} ";
    let answered = page.lines().find_map(|line| line.strip_prefix(name)).unwrap();
    assert!(answered.parse::<u32>().unwrap() < 24, "{answered} answers are held");
}

/// Release 4261216 had neither limit.
#[tokio::test]
async fn settings_allow_deeper_queries_and_more_streams() {
    let adjust = |builder: NodeBuilder| builder.max_nesting(u32::MAX).max_query_streams(40);
    let (service, client) = Service::start_with("127.0.0.1", &[true], adjust).await;
    // The fifth variant is `Nested`, and the first `Last`.
    let nested = |levels| [vec![4_u8; levels], vec![0]].concat();
    client.query(nested(400), ANY, TIMEOUT).await.unwrap();
    let beyond_the_stack = client.query(nested(60_000), ANY, TIMEOUT).await;
    assert!(matches!(beyond_the_stack, Err(QueryError::Failed { .. })), "{beyond_the_stack:?}");

    let address = format!("http://{}", service.members[0].address);
    let mut connection = QueryServiceClient::connect(address).await.unwrap();
    let mut open = Vec::new();
    for _ in 0..40 {
        open.push(connection.query(service.endless(Vec::new())).await.unwrap());
    }
    let refusal = connection.query(service.endless(Vec::new())).await.unwrap_err();
    assert!(refusal.message().contains("at most 40 streams"), "{refusal}");
}
