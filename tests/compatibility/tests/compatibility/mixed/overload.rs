//! A slow member of the present code between two members of a release.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use raft_core::membership::Member;
use raft_core::{Context, Node, StateMachine};
use serde::{Deserialize, Serialize};
use telegraph_service::testing::{PATIENCE, eventually};
use tokio::runtime::Runtime;

use crate::site::programs::Programs::Old;
use crate::stored::members::{Kind, Members, NEVER};

/// Numbers from this one on take the present code a tenth of a second each.
const SLOW: u64 = 1000;

#[test]
#[ignore = "needs a release: mixed.sh"]
fn an_overloaded_leader_refuses_a_release_for_certain_and_keys_pass_in_both_directions() {
    let root = tempfile::tempdir().unwrap();
    let mut members = Members::prepare(root.path(), Kind::Typed, Old);
    members.start(NEVER);
    // This process takes the place of member 3 before the cluster is formed.
    members.processes.pop().unwrap().kill();
    let builder = Node::builder(3)
        .data_dir(root.path().join("own"))
        .listen(members.raft[2].parse::<SocketAddr>().unwrap())
        .members((1..).zip(members.raft.clone()).map(|(id, at)| Member::new(id, at)))
        .configure(|config| config.fit_round_trip(Duration::from_millis(2500)))
        .allow_plaintext();
    let runtime = Runtime::new().unwrap();
    let own = runtime.block_on(builder.start::<Ledger>()).unwrap();
    members.ask("1 form");
    let add = |number: u64| {
        let own = own.clone();
        runtime.spawn(async move {
            let key = number.to_string();
            own.propose_once(key.as_str(), &Command::Add(number), PATIENCE).await.unwrap().value
        })
    };
    let leads = || own.node().status().leader == Some(3);

    // A busy machine may cost the lead at any time, so each round has numbers of its own.
    let mut first = 0;
    eventually("a refusal for overload", || {
        first += SLOW;
        if !leads() {
            hand_to_member_3(&mut members);
        }
        // The leader learns its pace, and then takes work for ten seconds.
        runtime.block_on(add(first)).unwrap();
        let logged = own.node().applied().index;
        let backlog = Vec::from_iter((first + 1..=first + 100).map(add));
        let is_logged = || own.node().status().last_log.index >= logged + 45;
        eventually("the backlog", || is_logged().then_some(()));

        let answer = members.instruct_once(1, &format!("add {}", first + 500));
        for call in backlog {
            runtime.block_on(call).unwrap();
        }
        let is_overloaded = answer.contains("too many commands under way");
        (answer.starts_with("refused") && is_overloaded).then_some(())
    });
    assert_eq!(members.ask("1 add 3"), "ok");
    let read = members.ask("2 read");
    let has =
        |number: u64| read.as_str().unwrap().split([' ', ',']).any(|it| it == number.to_string());
    assert!(has(3) && (first..=first + 100).all(has) && !has(first + 500), "{read}");

    // A leader of the release answers the same keys.
    let count = runtime.block_on(add(4)).unwrap();
    eventually("a leader of the release", || {
        let _ = runtime.block_on(own.node().transfer_leadership(Some(1)));
        own.node().status().leader.filter(|leader| *leader != 3)
    });
    assert_eq!(runtime.block_on(add(5)).unwrap(), count + 1);
    assert_eq!(runtime.block_on(add(4)).unwrap(), count);
    runtime.block_on(own.shutdown()).unwrap();
}

/// Lets member 2 miss a write, so that only member 3 can win the election between the two.
fn hand_to_member_3(members: &mut Members) {
    // While an attempt waits for a quorum, the next one is refused for overload.
    let add = |members: &mut Members, id| {
        eventually("a write", || (members.instruct_once(id, "add 1") == "ok").then_some(()));
    };

    members.processes[1].kill();
    add(members, 1);
    members.processes[0].kill();
    members.processes[1].start();
    add(members, 2);
    members.processes[0].start();
    members.ask("1 read");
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
        if number >= SLOW {
            std::thread::sleep(Duration::from_millis(100));
        }
        self.numbers.insert(number);
        self.numbers.len()
    }
}
