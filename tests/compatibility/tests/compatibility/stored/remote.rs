//! Commands that the examples accept only from a remote client.

use std::time::Instant;

use raft_core_client::{Client, ClientConfig, Command, Position, ProposeError, codec};
use raft_core_discovery::Discovery;
use serde::Serialize;
use telegraph_proto::raft::raft_service_client::RaftServiceClient;
use telegraph_proto::raft::{self, propose_reply};
use telegraph_service::testing::PATIENCE;
use tonic::transport::Endpoint;

#[tokio::main(flavor = "current_thread")]
pub(super) async fn propose(members: &[String], version: u32, value: &impl Serialize) -> Position {
    let discovery = Discovery::fixed(members.to_vec());
    let config = ClientConfig { discovery, allow_plaintext: true, ..ClientConfig::default() };
    let client = Client::connect(config, PATIENCE).await.unwrap();
    let command = Command::new(codec::encode(value).unwrap()).with_version(version);
    let began = Instant::now();
    loop {
        match client.propose(command.clone(), PATIENCE).await {
            // A new cluster takes a moment to record the versions that its members read.
            Err(ProposeError::VersionNotReadable { .. }) if began.elapsed() < PATIENCE => {}
            applied => return applied.unwrap().position,
        }
    }
}

/// Sends the command of `Node::set_key_limits` to member 1, which must lead. No example calls it.
#[tokio::main(flavor = "current_thread")]
#[allow(deprecated, reason = "a single call is enough")]
pub(super) async fn set_key_limits(address: &str, cluster: &str, keys: u32) {
    let cluster_id = hex::decode(cluster).unwrap().into();
    let caller =
        raft::Caller { cluster_id, to_node_id: 1, protocol_version: 1, ..Default::default() };
    let key_limits = Some(raft::KeyLimits { keys, keep_seconds: 86_400 });
    let session = raft::Session { client_id: vec![0; 16].into(), key_limits, ..Default::default() };
    let command = raft::Command { version: 1, session: Some(session), ..Default::default() };
    let request =
        raft::ProposeRequest { caller: Some(caller), command: Some(command), deadline_ms: 60_000 };
    let channel = Endpoint::from_shared(format!("http://{address}")).unwrap().connect_lazy();
    let reply = RaftServiceClient::new(channel).propose(request).await.unwrap().into_inner();
    assert!(matches!(reply.result, Some(propose_reply::Result::Applied(_))), "{reply:?}");
}
