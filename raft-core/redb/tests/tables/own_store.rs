//! A store of the application's own, which has declared its protocol, has the guards of tables.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::fs;
use std::io::Read;
use std::net::TcpListener;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use raft_core::command::{Handle, Protocol, codec};
use raft_core::error::{ReadError, StartError};
use raft_core::membership::Member;
use raft_core::offline::restore::restore;
use raft_core::state_machine::{
    Declaration, Entry, MachineError, OnDiskStateMachine, RecordChanges, Records, SnapshotWriter,
};
use raft_core::{Node, NodeBuilder, ReadLevel};
use serde::{Deserialize, Serialize};
use telegraph_test_support::{retry, until};
use tempfile::{TempDir, tempdir};

use super::member::{TIMEOUT, Trio, alone, assert_names};
use super::office::{BUGGY, FIXED, Reply, SHOUTING, SOLD, as_only_member, change_in, sell};

/// Replies like the first build, but stores other names, and fails after a batch that has `c`.
const CRASHING: u8 = 10;
/// The first build, as it was before it declared anything.
const UNDECLARED: u8 = 11;
/// The first build, with commands of version 2.
const SECOND: u8 = 12;
/// Acts like [`FIXED`] or [`CRASHING`] if the file `setting` beside its store says so.
const CONFIGURED: u8 = 13;

#[derive(Default, Serialize, Deserialize)]
struct Content {
    holders: Vec<String>,
    records: BTreeMap<Vec<u8>, Vec<u8>>,
}

/// A list of holders in one file, outside the data directory.
struct OneFile<const BUILD: u8>(PathBuf);

fn read(file: &Path) -> Content {
    fs::read(file).map_or_else(|_| Content::default(), |bytes| codec::decode(&bytes).unwrap())
}

fn write(file: &Path, mut content: Content, changes: &Records) {
    for (key, value) in changes {
        match value {
            Some(value) => content.records.insert(key.clone(), value.clone()),
            None => content.records.remove(key),
        };
    }
    fs::write(file.with_extension("new"), codec::encode(&content).unwrap()).unwrap();
    fs::rename(file.with_extension("new"), file).unwrap();
}

impl<const BUILD: u8> Protocol for OneFile<BUILD> {
    type Command = String;
    type Reply = Reply;

    fn version_of(_: &String) -> u32 {
        if BUILD == SECOND { 2 } else { 1 }
    }
}

impl<const BUILD: u8> OnDiskStateMachine for OneFile<BUILD> {
    fn declaration(&self) -> Option<Declaration> {
        let version = Self::version_of(&String::new());
        (BUILD != UNDECLARED).then(|| Declaration::of::<Self>(version))
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        Ok(!read(&self.0).holders.is_empty())
    }

    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        Ok(read(&self.0).records.into_iter().collect())
    }

    fn apply(&mut self, all: &[Entry], changes: RecordChanges) -> Result<Vec<Bytes>, MachineError> {
        let setting = fs::read(self.0.with_file_name("setting")).unwrap_or_default();
        let mut content = read(&self.0);
        let mut sell = |name: String| {
            if name.is_empty() && (matches!(BUILD, FIXED | SHOUTING) || setting == [FIXED]) {
                return Ok::<_, Infallible>(Reply::Invalid);
            }
            let shouts = matches!(BUILD, SHOUTING | CRASHING);
            content.holders.push(if shouts { name.to_uppercase() } else { name });
            Ok(Reply::Seat(content.holders.len() as u64 - 1))
        };
        let replies = all.iter().map(|entry| entry.apply_typed::<Self, _>(&mut sell));
        let replies = replies.collect::<Result<Vec<_>, _>>()?;

        // A store may ask twice, as when it repeats a commit.
        changes(&replies);
        let is_last = content.holders.iter().any(|name| name.eq_ignore_ascii_case("c"));
        let crashes = is_last && (BUILD == CRASHING || setting == [CRASHING]);
        write(&self.0, content, &changes(&replies));
        if crashes { Err(MachineError::new("killed")) } else { Ok(replies) }
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        let image = codec::encode(&read(&self.0).holders).unwrap();
        Ok(Box::new(move |to| Ok(to.write_all(&image)?)))
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        let mut image = Vec::new();
        from.read_to_end(&mut image)?;
        let holders = codec::decode(&image).unwrap();
        write(&self.0, Content { holders, ..Content::default() }, records);
        Ok(())
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        write(&self.0, Content::default(), &[]);
        Ok(())
    }
}

/// The data directory and the store of a cluster of one.
struct Server(TempDir);

impl Server {
    fn new() -> Server {
        Server(tempdir().unwrap())
    }

    fn at(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    async fn try_start<const BUILD: u8>(&self) -> Result<Node, StartError> {
        alone(&self.at("data")).start_on_disk(OneFile::<BUILD>(self.at("store"))).await
    }

    async fn start<const BUILD: u8>(&self) -> Node {
        let node = self.try_start::<BUILD>().await.unwrap();
        node.bootstrap().await.unwrap();
        node
    }

    async fn holders<const BUILD: u8>(&self) -> Vec<String> {
        let node = self.start::<BUILD>().await;
        let holders = holders(&node, &self.at("store")).await;
        node.shutdown().await.unwrap();
        holders
    }

    /// Sells all seats, and then sets the store back to before them, as a power loss can.
    async fn with_store_behind() -> Server {
        Server::with_store_behind_of::<BUGGY>().await
    }

    async fn with_store_behind_of<const BUILD: u8>() -> Server {
        let server = Server::new();
        let node = server.start::<BUILD>().await;
        node.wait_for_read(ReadLevel::Linearizable, TIMEOUT).await.unwrap();
        let before = fs::read(server.at("store")).unwrap();
        sell(&node, &SOLD).await;
        node.shutdown().await.unwrap();
        fs::write(server.at("store"), before).unwrap();
        server
    }
}

async fn holders(node: &Node, store: &Path) -> Vec<String> {
    node.wait_for_read(ReadLevel::Linearizable, TIMEOUT).await.unwrap();
    read(store).holders
}

async fn open<const BUILD: u8>(builder: NodeBuilder, store: &Path) -> Node {
    builder.start_on_disk(OneFile::<BUILD>(store.into())).await.unwrap()
}

#[tokio::test]
async fn a_refused_build_is_refused_again_and_the_old_one_returns_to_what_was_acknowledged() {
    for is_lost in [false, true] {
        let server = Server::with_store_behind().await;
        if is_lost {
            fs::remove_file(server.at("store")).unwrap();
        }
        for _ in 0..2 {
            assert_eq!(change_in(server.try_start::<SHOUTING>().await).stored, r#"{"Seat":1}"#);
            assert_eq!(read(&server.at("store")).holders[0], "A");
        }
        assert_eq!(server.holders::<BUGGY>().await, SOLD);
        assert_eq!(server.start::<BUGGY>().await.status().rebuilds, 0);
    }
}

#[tokio::test]
async fn a_trial_that_is_killed_is_undone_even_by_a_build_without_a_declaration() {
    let server = Server::with_store_behind().await;
    assert_names(server.try_start::<CRASHING>().await.unwrap_err(), "killed");
    change_in(server.try_start::<FIXED>().await);
    assert_names(server.try_start::<CRASHING>().await.unwrap_err(), "killed");
    assert_eq!(server.holders::<UNDECLARED>().await, SOLD);
}

#[tokio::test]
async fn a_changed_setting_is_refused_until_it_is_undone() {
    let server = Server::with_store_behind_of::<CONFIGURED>().await;
    fs::write(server.at("setting"), [FIXED]).unwrap();
    for _ in 0..2 {
        assert_names(change_in(server.try_start::<CONFIGURED>().await), "The same build");
    }

    fs::remove_file(server.at("setting")).unwrap();
    assert_eq!(server.holders::<CONFIGURED>().await, SOLD);
}

#[tokio::test]
async fn a_kill_while_a_build_replays_its_own_commands_costs_no_rebuild() {
    let server = Server::with_store_behind_of::<CONFIGURED>().await;
    fs::write(server.at("setting"), [CRASHING]).unwrap();
    assert_names(server.try_start::<CONFIGURED>().await.unwrap_err(), "killed");

    fs::remove_file(server.at("setting")).unwrap();
    let node = server.start::<CONFIGURED>().await;
    assert_eq!(holders(&node, &server.at("store")).await, SOLD);
    assert_eq!(node.status().rebuilds, 0);
}

#[tokio::test]
async fn a_trial_that_has_passed_costs_no_rebuild() {
    let server = Server::with_store_behind().await;
    for _ in 0..2 {
        let node = server.start::<SECOND>().await;
        assert_eq!(holders(&node, &server.at("store")).await, SOLD);
        assert_eq!(node.status().rebuilds, 0);
        node.shutdown().await.unwrap();
    }
}

#[tokio::test]
async fn rows_from_before_the_first_start_are_refused_and_kept() {
    let server = Server::new();
    write(&server.at("store"), Content { holders: vec!["old".into()], ..Content::default() }, &[]);

    assert!(matches!(server.try_start::<UNDECLARED>().await, Err(StartError::ForeignStore(_))));
    assert_eq!(read(&server.at("store")).holders, ["old"]);
}

#[tokio::test]
async fn a_restore_is_checked_also_beside_the_source_of_its_import() {
    let (first, second) = (Server::new(), Server::new());
    for server in [&first, &second] {
        let content = Content { holders: vec!["old".into()], ..Content::default() };
        write(&server.at("store"), content, &[]);
    }
    raft_core::import::store(OneFile::<BUGGY>(first.at("store")), first.at("import")).unwrap();
    restore(&first.at("import"), &as_only_member(&first.at("data"))).unwrap();

    // The source is still compared with its import.
    let changed = Content { holders: vec!["later".into()], ..Content::default() };
    write(&first.at("changed"), changed, &[]);
    let started = alone(&first.at("data")).start_on_disk(OneFile::<BUGGY>(first.at("changed")));
    assert_names(started.await.unwrap_err(), "other data than the import");

    let node = first.start::<BUGGY>().await;
    sell(&node, &SOLD).await;
    node.begin_backup(TIMEOUT).await.unwrap().save(first.at("backup")).await.unwrap();
    restore(&first.at("backup"), &as_only_member(&second.at("data"))).unwrap();
    for _ in 0..2 {
        assert_eq!(change_in(second.try_start::<FIXED>().await).stored, r#"{"Seat":2}"#);
    }
    assert_eq!(second.holders::<BUGGY>().await, ["old", "a", "", "b", "c"]);
}

#[tokio::test]
async fn a_store_without_a_declaration_keeps_no_replies_and_can_get_one() {
    let server = Server::new();
    let node = server.start::<UNDECLARED>().await;
    sell(&node, &SOLD).await;
    node.shutdown().await.unwrap();
    assert!(!server.at("data/feed-replies").exists());

    fs::remove_file(server.at("store")).unwrap();
    assert_eq!(server.holders::<BUGGY>().await, SOLD);
    fs::remove_file(server.at("store")).unwrap();
    change_in(server.try_start::<FIXED>().await);
}

#[tokio::test]
async fn the_declaration_is_the_only_place_for_a_version_but_an_explicit_one_holds() {
    let (first, second) = (Server::new(), Server::new());
    let node = first.start::<SECOND>().await;
    let handle = Handle::<OneFile<SECOND>>::new(node.clone());
    let name = "a".to_owned();
    retry(&["version 2 yet"], || handle.propose(&name, TIMEOUT)).await.unwrap();
    node.begin_backup(TIMEOUT).await.unwrap().save(first.at("backup")).await.unwrap();
    restore(&first.at("backup"), &as_only_member(&second.at("data"))).unwrap();
    assert_eq!(second.holders::<SECOND>().await, ["a"]);

    let explicit = alone(&second.at("data")).configure(|config| config.readable_version = 7);
    let node = open::<SECOND>(explicit, &second.at("store")).await;
    until("the version", async || node.members().voters[0].readable_version == 7).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_cure_of_a_fence_keeps_a_row_that_only_that_store_has() {
    let trio = Trio::new();
    let store = |nth| trio.directory(nth).with_extension("store");
    let mut nodes = Vec::new();
    for nth in 0..3 {
        nodes.push(open::<BUGGY>(trio.builder(nth), &store(nth)).await);
    }
    nodes[0].bootstrap().await.unwrap();
    sell(&nodes[0], &["a"]).await;
    holders(&nodes[2], &store(2)).await;
    nodes[2].shutdown().await.unwrap();
    let mut content = read(&store(2));
    content.holders.push("only copy".into());
    write(&store(2), content, &[]);

    let wrong = open::<BUGGY>(trio.builder(2), &store(2)).await;
    until("the fence", async || {
        sell(&nodes[0], &["b"]).await;
        wrong.internal().is_fenced()
    })
    .await;
    assert_names(ReadError::Fenced, "data directory aside, and its store too if that lies");
    assert_names(ReadError::Fenced, "start the same build");

    wrong.shutdown().await.unwrap();
    let aside = tempdir().unwrap();
    fs::rename(trio.directory(2), aside.path().join("data")).unwrap();
    fs::rename(store(2), aside.path().join("store")).unwrap();
    let socket = TcpListener::bind("127.0.0.1:0").unwrap();
    let member = Member::new(4, socket.local_addr().unwrap().to_string());
    let members = vec![trio.member(0), trio.member(1), member.clone()];
    let builder = Node::builder(4).data_dir(trio.directory(2)).members(members);
    let builder = builder.listener(socket).allow_plaintext().cluster_id(nodes[0].cluster_id());
    let new = open::<BUGGY>(builder, &store(2)).await;
    let add = async || {
        let leader = nodes[..2].iter().find(|it| it.status().leader == Some(it.status().node_id));
        let Some(leader) = leader else { return false };
        leader.add_learner(member.clone(), TIMEOUT).await.is_ok()
    };
    until("the new member", add).await;

    assert_eq!(holders(&new, &store(2)).await, holders(&nodes[0], &store(0)).await);
    assert!(read(&aside.path().join("store")).holders.contains(&"only copy".into()));
}
