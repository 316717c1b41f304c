//! A typed service with members of two releases.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use raft_core::membership::Member;
use raft_core::query::Queries;
use raft_core::{Context, Node, NodeBuilder, ReadLevel, StateMachine};
use raft_core_client::query::{QueryClient, QueryError};
use raft_core_client::{Client, ClientConfig};
use raft_core_net::discovery::Discovery;
use serde::{Deserialize, Serialize};
use telegraph_service::testing::PATIENCE;
use tokio::runtime::Runtime;

use crate::site::programs::Programs::{New, Old};
use crate::stored::members::{Kind, Members, NEVER};

#[test]
#[ignore = "needs a release: mixed.sh"]
fn each_release_leads_in_turn_and_all_members_have_all_writes() {
    for third in [Old, New] {
        let root = tempfile::tempdir().unwrap();
        let mut members = Members::prepare(root.path(), Kind::Typed, New);
        members.programs = [Old, New, third];
        members.start(NEVER);
        members.ask("1 form");
        let mut written = Vec::new();
        (1..=3).for_each(|id| add(&mut members, id, &mut written));
        for (leader, follower) in [(1, 2), (2, 1), (1, 2)] {
            // The follower misses a write, so it cannot win the election between these two.
            members.processes[follower - 1].kill();
            add(&mut members, leader, &mut written);
            members.processes[2].kill();
            members.processes[follower - 1].start();
            add(&mut members, follower, &mut written);
            members.processes[2].start();
            (1..=3).for_each(|id| add(&mut members, id, &mut written));
            let expected = format!("numbers {}", written.join(","));
            for id in 1..=3 {
                let found = members.ask(&format!("{id} read"));
                assert_eq!(found, expected, "member {id}, leader {leader}, third {third:?}");
            }
        }
    }
}

#[test]
#[ignore = "needs a release: mixed.sh"]
fn key_limits_are_set_beside_a_release() {
    let root = tempfile::tempdir().unwrap();
    let (mut members, builder) = beside_a_release(root.path());
    let runtime = Runtime::new().unwrap();
    let own = runtime.block_on(builder.start::<Ledger>()).unwrap();
    members.ask("1 form");
    members.ask("1 add 1");

    runtime.block_on(own.node().set_key_limits(100, Duration::from_secs(60), PATIENCE)).unwrap();
    members.ask("2 add 2");
    assert_eq!(members.ask("1 read"), "numbers 1,2");
    runtime.block_on(own.shutdown()).unwrap();
}

#[test]
#[ignore = "needs a release: mixed.sh"]
fn queries_are_answered_by_the_member_that_offers_them() {
    let root = tempfile::tempdir().unwrap();
    let (mut members, builder) = beside_a_release(root.path());
    let runtime = Runtime::new().unwrap();
    let own = runtime.block_on(builder.start_with_queries::<Ledger>()).unwrap();
    members.ask("1 form");
    assert_eq!(members.ask("1 add 7"), "ok");

    let ask = async |addresses: &[String]| {
        let discovery = Discovery::fixed(addresses.to_vec());
        let config = ClientConfig { discovery, allow_plaintext: true, ..ClientConfig::default() };
        let client = Client::connect(config, PATIENCE).await.unwrap();
        QueryClient::<u64, bool>::new(client).query(&7, ReadLevel::Linearizable, PATIENCE).await
    };
    let old = runtime.block_on(ask(&members.raft[..1]));
    assert!(matches!(old, Err(QueryError::Unsupported { .. })), "{old:?}");
    assert!(runtime.block_on(ask(&members.raft)).unwrap().value);
    runtime.block_on(own.shutdown()).unwrap();
}

#[test]
#[ignore = "needs a release: mixed.sh"]
fn a_release_applies_the_entries_that_bridge_an_outage_like_the_present_code() {
    let root = tempfile::tempdir().unwrap();
    let mut members = Members::prepare(root.path(), Kind::Kv, New);
    members.programs[0] = Old;
    members.hours_ahead = -100;
    members.start(NEVER);
    members.ask("1 PUT /kv/colour grey");
    members.ask("2 GET /kv/colour");
    members.hours_ahead = 0;
    members.start(NEVER);
    members.processes[0].kill();
    let mut old = members.processes.remove(0);
    // Each request has an idempotency key, and an outage ages no key.
    for colour in ["green", "blue", "grey", "green"] {
        members.ask(&format!("2 PUT /kv/colour {colour}"));
    }
    old.start();
    members.processes.insert(0, old);
    for id in 1..=3 {
        assert_eq!(members.ask(&format!("{id} GET /kv/colour"))[1], "blue", "member {id}");
    }
}

#[test]
#[ignore = "needs a release: mixed.sh"]
fn the_clock_is_accepted_beside_a_release() {
    let root = tempfile::tempdir().unwrap();
    let (mut members, builder) = beside_a_release(root.path());
    let runtime = Runtime::new().unwrap();
    let own = runtime.block_on(builder.start::<Ledger>()).unwrap();
    members.ask("1 form");
    runtime.block_on(own.node().accept_clock(PATIENCE)).unwrap();
    members.ask("2 add 1");
    assert_eq!(members.ask("1 read"), "numbers 1");
    runtime.block_on(own.shutdown()).unwrap();
}

/// Starts an old member 1 and a new member 2, and prepares member 3.
fn beside_a_release(root: &Path) -> (Members, NodeBuilder) {
    let mut members = Members::prepare(root, Kind::Typed, New);
    members.programs[0] = Old;
    members.start(NEVER);
    // This process takes the place of member 3 before the cluster is formed.
    members.processes[2].kill();
    let builder = Node::builder(3)
        .data_dir(root.join("own"))
        .listen(members.raft[2].parse::<SocketAddr>().unwrap())
        .members((1..).zip(members.raft.clone()).map(|(id, at)| Member::new(id, at)))
        .allow_plaintext();
    (members, builder)
}

/// Writes the next number through a member.
fn add(members: &mut Members, id: usize, written: &mut Vec<String>) {
    let number = written.len().to_string();
    assert_eq!(members.ask(&format!("{id} add {number}")), "ok");
    written.push(number);
}

/// The state of `upgrade-build-1`.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Ledger {
    numbers: BTreeSet<u64>,
}

#[derive(Serialize, Deserialize)]
enum Command {
    Add(u64),
}

impl StateMachine for Ledger {
    type Command = Command;
    type Reply = usize;

    fn apply(&mut self, Command::Add(number): Command, _: &Context) -> usize {
        self.numbers.insert(number);
        self.numbers.len()
    }
}

impl Queries for Ledger {
    type Query = u64;
    type Found = bool;

    fn query(&self, number: u64) -> bool {
        self.numbers.contains(&number)
    }
}
