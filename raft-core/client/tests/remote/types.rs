//! Clients whose types differ from those of a real member.

use std::collections::{HashMap, HashSet};
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use raft_core::{Context, Node, StateMachine, TypedNode};
use raft_core_client::{Client, ClientConfig, CommandError, ProposeError, TypedClient};
use raft_core_net::discovery::Discovery;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use telegraph_test_support::free_address;

const TIMEOUT: Duration = Duration::from_secs(300);

#[derive(Clone, Default, Serialize, Deserialize)]
struct Total<const VERSION: u32>(u64);

#[derive(Serialize, Deserialize)]
enum Change<T> {
    Add { amount: T },
    Sub { amount: T },
}

impl<const VERSION: u32> StateMachine for Total<VERSION> {
    type Command = Change<u64>;
    type Reply = u64;

    const VERSION: u32 = VERSION;

    fn apply(&mut self, change: Change<u64>, _: &Context) -> u64 {
        match change {
            Change::Add { amount } => self.0 += amount,
            Change::Sub { amount } => self.0 -= amount,
        }
        self.0
    }
}

async fn start<M: StateMachine>(directory: &Path, address: SocketAddr) -> TypedNode<M> {
    let builder = Node::builder(1).data_dir(directory).member(1, address.to_string());
    let node = Box::pin(builder.listen(address).allow_plaintext().start()).await.unwrap();
    node.bootstrap().await.unwrap();
    node
}

async fn connect(address: SocketAddr) -> Client {
    let discovery = Discovery::fixed([address.to_string()]);
    let config = ClientConfig { discovery, allow_plaintext: true, ..ClientConfig::default() };
    Client::connect(config, TIMEOUT).await.unwrap()
}

async fn refused<C: Serialize, R: DeserializeOwned>(
    client: TypedClient<C, R>,
    command: C,
    what: &str,
) {
    let errors = [
        client.propose(&command, TIMEOUT).await.err(),
        client.propose_once("key", &command, TIMEOUT).await.err(),
        client.open_session(TIMEOUT).await.unwrap().propose(&command, TIMEOUT).await.err(),
        client.propose_batch(&[command], TIMEOUT).await.remove(0).err(),
    ];
    for error in errors {
        assert!(matches!(&error, Some(CommandError::Schema(it)) if it.what == what), "{error:?}");
    }
}

#[tokio::test]
async fn a_client_with_other_types_sends_nothing_and_names_the_field() {
    #[derive(Serialize)]
    enum Swapped {
        Sub(u64),
    }
    let directory = tempfile::tempdir().unwrap();
    // No other test uses this loopback address, so the port stays free during the restart.
    let address = std::net::TcpListener::bind("127.53.1.1:0").unwrap().local_addr().unwrap();
    let node = start::<Total<1>>(directory.path(), address).await;
    let client = connect(address).await;

    let signed = "Command::Add.amount: i32 is read as u64";
    refused::<_, u64>(TypedClient::new(client.clone(), |_| 1), Change::Add { amount: 5 }, signed)
        .await;
    let moved = "Command::Sub: is at position 0 instead of 1";
    refused::<_, u64>(TypedClient::new(client.clone(), |_| 1), Swapped::Sub(5), moved).await;
    let (five, reply) = (Change::Add { amount: 5_u64 }, "Reply: u64 became i64");
    refused::<_, i64>(TypedClient::new(client.clone(), |_| 1), five, reply).await;

    // The client has only met version 1 so far.
    node.shutdown().await.unwrap();
    let _node = start::<Total<2>>(directory.path(), address).await;
    refused::<_, u64>(TypedClient::new(client.clone(), |_| 2), Swapped::Sub(5), moved).await;

    let alike = TypedClient::<_, (u128,)>::new(client.clone(), |_| 1);
    assert_eq!(alike.propose(&Change::Add { amount: 7_u32 }, TIMEOUT).await.unwrap().value, (7,));
    let raw = TypedClient::<_, u8>::new(client, |_| 1).unchecked();
    assert_eq!(raw.propose(&[0_u8, 1], TIMEOUT).await.unwrap().value, 8);
}

type Order = (String, HashMap<u32, HashSet<u32>>);

/// Counts the orders.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Orders<const CHECKS_TYPES: bool>(u64);

impl<const CHECKS_TYPES: bool> StateMachine for Orders<CHECKS_TYPES> {
    type Command = Order;
    type Reply = u64;

    const VERSION: u32 = 2;
    const CHECKS_TYPES: bool = CHECKS_TYPES;

    fn apply(&mut self, _: Order, _: &Context) -> u64 {
        self.0 += 1;
        self.0
    }
}

/// Each call gives the map and its sets another order.
fn order(item: &str) -> Order {
    (item.to_owned(), (0..20).map(|shop| (shop, (shop..shop + 20).collect())).collect())
}

async fn only_retries_get_the_first_reply<const CHECKS_TYPES: bool>() {
    let directory = tempfile::tempdir().unwrap();
    let address = free_address();
    let node = start::<Orders<CHECKS_TYPES>>(directory.path(), address).await;
    let client = TypedClient::<Order, u64>::new(connect(address).await, |_| 2);
    let earlier = TypedClient::<Order, u64>::new(client.client().clone(), |_| 1);

    let first = node.propose_once("key", &order("apples"), TIMEOUT).await.unwrap();
    assert_eq!(node.propose_once("key", &order("apples"), TIMEOUT).await.unwrap(), first);
    assert_eq!(client.propose_once("key", &order("apples"), TIMEOUT).await.unwrap(), first);
    assert_eq!(earlier.propose_once("key", &order("apples"), TIMEOUT).await.unwrap(), first);

    let on_member = node.propose_once("key", &order("pears"), TIMEOUT).await;
    let remote = client.propose_once("key", &order("pears"), TIMEOUT).await;
    for other in [on_member, remote] {
        assert!(matches!(other, Err(CommandError::Propose(ProposeError::KeyReused { .. }))));
    }
    assert_eq!(node.read(TIMEOUT, |orders| orders.0).await.unwrap().value, 1);
}

#[tokio::test]
async fn a_key_refuses_another_command_but_not_another_order_of_a_map_or_another_version() {
    only_retries_get_the_first_reply::<true>().await;
    only_retries_get_the_first_reply::<false>().await;
}
