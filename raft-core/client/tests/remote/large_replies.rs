//! A reply that is too large for a message, beside the commands that share its stream.

use futures_util::future::join_all;
use raft_core::internal::testing::simulate_on_this_thread;
use raft_core::testing::{Cluster, LogKind, TypedCluster};
use raft_core::{Context, StateMachine};
use raft_core_client::request::KeyedRequest;
use raft_core_client::{Client, ClientConfig, Command, CommandError, ProposeError, codec};
use raft_core_net::discovery::Discovery;
use raft_core_wire::rpc::propose::{Propose, propose};
use raft_core_wire::rpc::session::{open_session, propose_request};
use serde::{Deserialize, Serialize};

use crate::real_member::TIMEOUT;

const HUGE: usize = 11 << 20;

/// Replies to each operation with so many bytes, and counts the huge ones.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Texts(u32);

impl StateMachine for Texts {
    type Command = Vec<usize>;
    type Reply = Vec<String>;

    fn apply(&mut self, sizes: Vec<usize>, _: &Context) -> Vec<String> {
        self.0 += u32::from(sizes.contains(&HUGE));
        sizes.into_iter().map(|size| "x".repeat(size)).collect()
    }
}

async fn three() -> TypedCluster<Texts> {
    simulate_on_this_thread();
    Cluster::of(3).log(LogKind::Simulated).start_typed().await
}

fn reply_of(bytes: usize) -> Command {
    Command::new(codec::encode(&vec![bytes]).unwrap())
}

/// Proposes three huge commands, each in another way and among small ones.
async fn assert_only_its_caller_is_affected(way: &impl Propose, key: &str) {
    let session = open_session(way, TIMEOUT).await.unwrap();
    let small = || join_all((0..20).map(|_| propose(way, reply_of(1), TIMEOUT)));
    let (before, plain, keyed, numbered, after) = tokio::join!(
        small(),
        Box::pin(propose(way, reply_of(HUGE), TIMEOUT)),
        Box::pin(propose_request(way, KeyedRequest::new(key, ""), reply_of(HUGE), TIMEOUT)),
        Box::pin(session.propose(reply_of(HUGE), TIMEOUT)),
        small(),
    );

    for outcome in before.into_iter().chain(after) {
        outcome.unwrap();
    }
    for outcome in [plain, keyed, numbered] {
        let position = outcome.map(|applied| applied.position);
        assert!(matches!(position, Err(ProposeError::ReplyNotKept { .. })), "{position:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_reply_that_fits_no_message_fails_no_other_command_of_a_follower_or_a_client() {
    let cluster = three().await;
    let follower = cluster.node(cluster.leader().await % 3 + 1);
    let discovery = Discovery::fixed(cluster.members().iter().map(|it| it.address.clone()));
    let config = ClientConfig { discovery, allow_plaintext: true, ..ClientConfig::default() };
    let host = cluster.network().host("client");
    let client = Client::connect_simulated(config, move |to| host.connect(to), TIMEOUT);
    let client = client.await.unwrap();

    Box::pin(assert_only_its_caller_is_affected(&follower, "forwarded")).await;
    Box::pin(assert_only_its_caller_is_affected(&client, "remote")).await;
    assert_eq!(cluster.agree_on_state(|texts| texts.0).await, 6);
}

#[tokio::test(start_paused = true)]
async fn an_operation_whose_huge_reply_was_announced_spoils_no_pack() {
    let cluster = three().await;
    let follower = cluster.member(cluster.leader().await % 3 + 1);
    let packer = follower.open_packer(HUGE, TIMEOUT).await.unwrap();

    let mut outcomes = join_all([1, 1 << 20, HUGE].map(|size| packer.propose(size))).await;
    let huge = outcomes.pop().unwrap().map(|answer| answer.position);
    assert!(matches!(huge, Err(CommandError::Propose(ProposeError::ReplyNotKept { .. }))));
    let lengths = outcomes.into_iter().map(|outcome| outcome.unwrap().value.len());
    assert_eq!(Vec::from_iter(lengths), [1, 1 << 20]);
}
