//! Tests of the client against a real member, over mutual TLS.

use std::io::Read;
use std::net::TcpListener;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use raft_core::error::MachineError;
use raft_core::membership::{Member, Role};
use raft_core::state_machine::{
    Declaration, Entry, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};
use raft_core::{Config, Node, Tls};
use raft_core_client::request::KeyedRequest;
use raft_core_client::{Client, ClientConfig, ConnectError, ProposeError};
use raft_core_net::discovery::Discovery;
use tokio::time::timeout;

use crate::tls::credentials;

pub(crate) const TIMEOUT: Duration = Duration::from_secs(300);

type Pairs = Vec<(Vec<u8>, Vec<u8>)>;

/// State machine that replies with the command itself and stores only its records.
#[derive(Default)]
pub(crate) struct Echo {
    records: Pairs,
}

fn kept(records: &Records) -> impl Iterator<Item = (Vec<u8>, Vec<u8>)> {
    records.iter().filter_map(|(key, value)| Some((key.clone(), value.clone()?)))
}

impl OnDiskStateMachine for Echo {
    fn records(&self) -> Result<Pairs, MachineError> {
        Ok(self.records.clone())
    }

    fn apply(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, MachineError> {
        let replies: Vec<Bytes> = entries.iter().map(|entry| entry.payload.clone()).collect();
        let records = records(&replies);
        self.records.retain(|(key, _)| !records.iter().any(|(there, _)| there == key));
        self.records.extend(kept(&records));
        Ok(replies)
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        Ok(Box::new(|_| Ok(())))
    }

    fn restore(&mut self, _: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        self.records = kept(records).collect();
        Ok(())
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        Ok(false)
    }

    fn declaration(&self) -> Option<Declaration> {
        None
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        *self = Echo::default();
        Ok(())
    }
}

pub(crate) async fn single_node(directory: &Path, tls: &Tls) -> Node {
    let address = "127.0.0.1:0".to_owned();
    let config = Config {
        node_id: 1,
        data_dir: directory.to_owned(),
        members: vec![Member { id: 1, address, ..Member::default() }],
        tls: Some(tls.clone()),
        ..Config::default()
    };
    let node = raft_core::NodeBuilder::from(config).start_on_disk(Echo::default()).await.unwrap();
    node.bootstrap().await.unwrap();
    node
}

async fn three_nodes(directory: &Path, tls: &Tls) -> Vec<Node> {
    let sockets: Vec<TcpListener> =
        (0..3).map(|_| TcpListener::bind("127.0.0.1:0").unwrap()).collect();
    let address = |socket: &TcpListener| socket.local_addr().unwrap().to_string();
    let members: Vec<Member> =
        (1..).zip(&sockets).map(|(id, socket)| Member::new(id, address(socket))).collect();
    let mut nodes = Vec::new();
    for (id, socket) in (1..).zip(sockets) {
        let builder = Node::builder(id).members(members.clone()).listener(socket);
        let builder = builder.data_dir(directory.join(id.to_string())).tls(tls.clone());
        nodes.push(builder.start_on_disk(Echo::default()).await.unwrap());
    }
    for node in &nodes {
        node.bootstrap().await.unwrap();
    }
    nodes
}

fn config(node: &Node, tls: &Tls) -> ClientConfig {
    ClientConfig {
        discovery: Discovery::fixed([node.local_addr().to_string()]),
        tls: Some(tls.clone()),
        ..ClientConfig::default()
    }
}

#[tokio::test]
async fn a_real_leader_applies_what_a_client_proposes_and_confirms_a_read_after_it() {
    let directory = tempfile::tempdir().unwrap();
    let tls = credentials();
    let node = single_node(directory.path(), &tls).await;
    let client = Client::connect(config(&node, &tls), TIMEOUT).await.unwrap();
    assert_eq!(client.cluster_id(), Some(node.cluster_id()));
    let command = Bytes::from_static(b"command");
    let applied = client.propose(command.clone(), TIMEOUT).await.unwrap();
    assert_eq!(applied.reply, command);
    assert!(client.read_index(TIMEOUT).await.unwrap() >= applied.position);
    let huge = Bytes::from(vec![0; (1 << 20) + 1]);
    let generous = ClientConfig { max_entry_bytes: 2 << 20, ..config(&node, &tls) };
    let client = Client::connect(generous, TIMEOUT).await.unwrap();
    let error = client.propose(huge, TIMEOUT).await.unwrap_err();
    assert!(matches!(error, ProposeError::TooLarge { .. }), "{error}");
    node.halt().await;
}

/// Returns the errors of twenty calls to a leader that has lost its quorum and noticed it. Such a
/// leader may still accept the commands and hold them until their timeouts expire.
async fn told_without_a_leader() -> Vec<ProposeError> {
    let directory = tempfile::tempdir().unwrap();
    let tls = credentials();
    let mut nodes = three_nodes(directory.path(), &tls).await;
    let discovery = Discovery::fixed(nodes.iter().map(|node| node.local_addr().to_string()));
    let config = ClientConfig { discovery, tls: Some(tls), ..ClientConfig::default() };
    let client = Client::connect(config, TIMEOUT).await.unwrap();
    client.propose("before", TIMEOUT).await.unwrap();
    let leads = nodes.iter().position(|node| node.status().role == Role::Leader);
    let left = nodes.swap_remove(leads.unwrap_or_default());
    for node in &nodes {
        node.halt().await;
    }
    let mut status = left.watch_status();
    let leaderless = status.wait_for(|status| status.leader.is_none());
    timeout(TIMEOUT, leaderless).await.unwrap().unwrap();
    let calls = (0..20).map(|_| client.propose("never", Duration::from_secs(4)));
    let told = join_all(calls).await.into_iter().map(Result::unwrap_err).collect();
    left.halt().await;
    told
}

/// The member must give up before its caller does. Otherwise its reply would come too late, and the
/// caller would have to report an unknown outcome.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_a_leader_a_client_is_told_that_nothing_was_proposed() {
    let mut told = Vec::new();
    // Retries are for machines that are too busy to answer within a second.
    for _ in 0..3 {
        told = told_without_a_leader().await;
        if told.iter().all(|error| matches!(error, ProposeError::NoLeader { .. })) {
            return;
        }
    }
    panic!("{told:?}");
}

#[tokio::test]
async fn a_real_member_of_another_cluster_is_refused() {
    let directory = tempfile::tempdir().unwrap();
    let tls = credentials();
    let node = single_node(directory.path(), &tls).await;
    let other = ClientConfig { cluster_id: Some([9; 16].into()), ..config(&node, &tls) };
    let outcome = Client::connect(other, Duration::from_secs(1)).await;
    assert!(matches!(outcome, Err(ConnectError::Unreachable { .. })), "{outcome:?}");
    node.halt().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_command_of_a_session_is_applied_once_also_over_a_restart() {
    let directory = tempfile::tempdir().unwrap();
    let tls = credentials();
    let node = single_node(directory.path(), &tls).await;
    let client = Client::connect(config(&node, &tls), TIMEOUT).await.unwrap();
    let session = client.open_session(TIMEOUT).await.unwrap();
    let first = session.propose("first", TIMEOUT).await.unwrap();
    let many = (0..1000).map(|number| format!("command {number}"));
    let outcomes = client.propose_batch(many, TIMEOUT).await;
    assert!(outcomes.iter().all(Result::is_ok));
    node.halt().await;
    let node = single_node(directory.path(), &tls).await;
    let client = Client::connect(config(&node, &tls), TIMEOUT).await.unwrap();
    let again = client.resume_session(session.id(), 1);
    let replayed = again.propose("first", TIMEOUT).await.unwrap();
    assert!(replayed.replayed);
    assert_eq!((replayed.position, &replayed.reply), (first.position, &first.reply));
    let next = again.propose("second", TIMEOUT).await.unwrap();
    assert!(next.position > first.position);
    node.halt().await;
}

#[tokio::test]
async fn a_key_takes_one_entry_once_a_member_has_set_limits() {
    let (directory, tls) = (tempfile::tempdir().unwrap(), credentials());
    let node = single_node(directory.path(), &tls).await;
    let client = Client::connect(config(&node, &tls), TIMEOUT).await.unwrap();
    node.set_key_limits(10, TIMEOUT, TIMEOUT).await.unwrap();
    let before = node.applied().index;
    let first = client.propose_once("key", "first", TIMEOUT).await.unwrap();
    assert_eq!(first.position.index, before + 1);
    let again = client.propose_once("key", "first", TIMEOUT).await.unwrap();
    assert_eq!((again.position, again.reply, again.replayed), (first.position, first.reply, true));
    let other = client.propose_once("key", "second", TIMEOUT).await;
    assert!(matches!(other, Err(ProposeError::KeyReused { .. })), "{other:?}");
    node.halt().await;
}

#[tokio::test]
async fn a_retry_whose_reply_is_gone_learns_the_position() {
    let directory = tempfile::tempdir().unwrap();
    let tls = credentials();
    let node = single_node(directory.path(), &tls).await;
    let client = Client::connect(config(&node, &tls), TIMEOUT).await.unwrap();
    let long = "x".repeat(3000);
    let request = KeyedRequest::new("key", &long);
    let first = client.propose_request(request, long.clone(), TIMEOUT).await.unwrap();
    let again = client.propose_request(request, long.clone(), TIMEOUT).await;
    assert!(
        matches!(again, Err(ProposeError::ReplyNotKept { position }) if position == first.position),
        "{again:?}"
    );

    client.propose_once("once", long.clone(), TIMEOUT).await.unwrap();
    let again = client.propose_once("once", long, TIMEOUT).await;
    assert!(matches!(again, Err(ProposeError::ReplyForgotten)), "{again:?}");
    let other = client.propose_once("once", "short", TIMEOUT).await;
    assert!(matches!(other, Err(ProposeError::KeyReused { .. })), "{other:?}");
    node.halt().await;
}
