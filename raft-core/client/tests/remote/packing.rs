//! Packs from a remote client and from a member, while the leader is lost.

use std::collections::BTreeSet;
use std::net::TcpListener;
use std::time::Duration;

use futures_util::future::join_all;
use raft_core::membership::Member;
use raft_core::{Context, Node, StateMachine};
use raft_core_client::{Client, ClientConfig, TypedClient};
use raft_core_net::discovery::Discovery;
use serde::{Deserialize, Serialize};

const TIMEOUT: Duration = Duration::from_secs(120);

/// Keeps numbers, and replies with the place of each.
#[derive(Clone, Default, Serialize, Deserialize)]
struct List(Vec<u32>);

impl StateMachine for List {
    type Command = Vec<u32>;
    type Reply = Vec<usize>;

    fn apply(&mut self, numbers: Vec<u32>, _: &Context) -> Vec<usize> {
        let first = self.0.len();
        self.0.extend(numbers);
        (first..self.0.len()).collect()
    }
}

#[tokio::test]
async fn each_operation_is_applied_once_and_gets_its_own_reply_across_a_failover() {
    let directory = tempfile::tempdir().unwrap();
    let sockets = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let addresses = sockets.each_ref().map(|it| it.local_addr().unwrap().to_string());
    let mut nodes = Vec::new();
    for (id, socket) in (1..).zip(sockets) {
        let members = (1..).zip(&addresses).map(|(id, at)| Member::new(id, at.clone()));
        let builder = Node::builder(id).members(members).allow_plaintext().listener(socket);
        let builder = builder.data_dir(directory.path().join(id.to_string()));
        nodes.push(builder.start::<List>().await.unwrap());
    }
    nodes[0].bootstrap().await.unwrap();
    let discovery = Discovery::fixed(addresses);
    let config = ClientConfig { discovery, allow_plaintext: true, ..ClientConfig::default() };
    let client = Client::connect(config, TIMEOUT).await.unwrap();
    let remote = TypedClient::<Vec<u32>, Vec<usize>>::new(client, |_| 1);
    let remote = remote.open_packer(3, TIMEOUT).await.unwrap();
    let mut status = nodes[0].node().watch_status();
    let leader = status.wait_for(|it| it.leader.is_some()).await.unwrap().leader.unwrap();
    let leader = &nodes.remove(leader as usize - 1);
    let local = nodes[0].open_packer(3, TIMEOUT).await.unwrap();

    let callers = (0..400).zip([&remote, &local].into_iter().cycle());
    let callers = callers.map(|(caller, packer)| async move {
        let mut answers = Vec::new();
        for number in caller * 20..(caller + 1) * 20 {
            answers.push((number, packer.propose(number).await.unwrap()));
            if number == 5 {
                leader.node().halt().await;
            }
        }
        answers
    });
    let answers = join_all(callers).await.concat();
    let list = nodes[1].read(TIMEOUT, |list| list.0.clone()).await.unwrap().value;
    assert_eq!(list.len(), 8000);
    assert!(answers.iter().all(|(number, answer)| list[answer.value] == *number));
    let entries = BTreeSet::from_iter(answers.iter().map(|(_, answer)| answer.position));
    assert!(entries.len() < 2000, "{} entries", entries.len());
}
