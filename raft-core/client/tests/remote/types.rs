//! Clients whose types differ from those of a real member.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use raft_core::{Context, Node, StateMachine, TypedNode};
use raft_core_client::{Client, ClientConfig, CommandError, TypedClient};
use raft_core_discovery::Discovery;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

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
    let discovery = Discovery::fixed([address.to_string()]);
    let config = ClientConfig { discovery, allow_plaintext: true, ..ClientConfig::default() };
    let client = Client::connect(config, TIMEOUT).await.unwrap();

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
