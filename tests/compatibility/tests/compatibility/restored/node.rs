//! Former functions of a node and of the test kit, and the call `Propose`.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use identity_store::IdentityStore;
use raft_core::testing::{self, Cluster, Environment, LogOpener as _, MemoryLogs};
use raft_core::tonic::Code;
use raft_core::tonic::service::Routes;
use raft_core::{Config, Context, Member, NodeBuilder, ReadLevel, StateMachine, codec};
use raft_core_client::discovery::Discovery;
use raft_core_client::{Client, ClientConfig};
use serde::{Deserialize, Serialize};
use telegraph_proto::raft::proposal_refused::Reason;
use telegraph_proto::raft::propose_reply::Result as Outcome;
use telegraph_proto::raft::raft_service_client::RaftServiceClient;
use telegraph_proto::raft::{Caller, Command, ProposeRequest};

const LIMIT: Duration = Duration::from_secs(300);

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Sum(u64);

impl StateMachine for Sum {
    type Command = u64;
    type Reply = u64;

    fn apply(&mut self, amount: u64, _: &Context) -> u64 {
        self.0 += amount;
        self.0
    }
}

/// Returns the configuration of a cluster's only member.
pub(super) fn alone(directory: &Path) -> Config {
    Config {
        node_id: 1,
        data_dir: directory.join("node"),
        members: vec![Member::new(1, "127.0.0.1:0")],
        allow_plaintext: true,
        disk_check: false,
        ..Config::default()
    }
}

#[tokio::test]
async fn a_node_is_prepared_started_and_read_by_the_former_functions() {
    let directory = tempfile::tempdir().unwrap();
    let config = alone(directory.path());
    let lineage: [u8; 16] = raft_core::prepare_data_dir(&config).unwrap();
    assert_eq!(&lineage, raft_core::cluster_id(&config.members).as_bytes());
    let (machine, _) = IdentityStore::open(&directory.path().join("view"), lineage).unwrap();
    let node = testing::start(config, machine, Routes::default(), Environment::default());
    let node = node.await.unwrap();
    node.bootstrap().await.unwrap();
    let before = node.read_barrier(LIMIT).await.unwrap();

    let discovery = Discovery::fixed([node.local_addr().to_string()]);
    let config = ClientConfig { discovery, allow_plaintext: true, ..ClientConfig::default() };
    let client = Client::connect(config, LIMIT).await.unwrap();
    assert_eq!(client.open_session_as([7; 16], LIMIT).await.unwrap().client_id(), [7; 16]);
    assert!(node.read(ReadLevel::Linearizable, LIMIT).await.unwrap().index > before.index);
    node.shutdown().await.unwrap();
}

#[tokio::test]
async fn a_test_cluster_takes_a_patience_and_wrapped_logs() {
    let logs = Arc::new(MemoryLogs::default());
    let given = logs.clone();
    let plan = Cluster::of(1).patience(LIMIT).wrap_logs(move |_, _| given.clone());
    let cluster = plan.start_typed::<Sum>().await;
    assert_eq!(cluster.patience(), LIMIT);
    assert!(logs.exists(&cluster.config(1).data_dir.join("log")));
}

#[tokio::test]
async fn the_call_propose_applies_a_command_within_the_limits_of_the_stream() {
    let directory = tempfile::tempdir().unwrap();
    let config = Config { max_entry_bytes: 16, ..alone(directory.path()) };
    let member = NodeBuilder::from(config).start::<Sum>().await.unwrap();
    let address = format!("http://{}", member.node().local_addr());
    let mut client = RaftServiceClient::connect(address).await.unwrap();
    let mut propose = async |caller: &Caller, command: Option<&Command>| {
        let (caller, command) = (Some(caller.clone()), command.cloned());
        let reply = client.propose(ProposeRequest { caller, command, deadline_ms: u64::MAX }).await;
        reply.map(|reply| reply.into_inner().result.unwrap()).map_err(|status| status.code())
    };
    let cluster_id = member.node().cluster_id().into();
    let guest = Caller { cluster_id, to_node_id: 1, protocol_version: 1, ..Caller::default() };
    let five = Command {
        payload: codec::encode(&5_u64).unwrap().into(),
        version: 1,
        ..Command::default()
    };
    assert!(matches!(propose(&guest, Some(&five)).await, Ok(Outcome::NotLeader(_))));

    member.bootstrap().await.unwrap();
    member.propose(&1, LIMIT).await.unwrap();
    assert!(matches!(propose(&guest, Some(&five)).await, Ok(Outcome::Applied(_))));

    let foreign = Caller { cluster_id: vec![9; 16].into(), ..guest.clone() };
    assert_eq!(propose(&foreign, Some(&five)).await, Err(Code::FailedPrecondition));
    assert_eq!(propose(&guest, None).await, Err(Code::InvalidArgument));
    for (command, reason) in [
        (Command { payload: vec![0; 17].into(), ..five.clone() }, Reason::TooLarge),
        (Command { version: 2, ..five }, Reason::VersionNotReadable),
    ] {
        let outcome = propose(&guest, Some(&command)).await;
        assert!(
            matches!(&outcome, Ok(Outcome::Refused(it)) if it.reason() == reason),
            "{outcome:?}"
        );
    }
    assert_eq!(member.read(LIMIT, |sum| sum.0).await.unwrap().value, 6);
    member.shutdown().await.unwrap();
}
