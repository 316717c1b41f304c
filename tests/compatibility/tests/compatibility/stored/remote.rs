//! Commands that the examples accept only from a remote client.

use std::time::{Duration, Instant};

use raft_core_client::{Client, ClientConfig, Command, Position, ProposeError, codec};
use raft_core_net::discovery::Discovery;
use serde::Serialize;
use telegraph_proto::raft::raft_service_client::RaftServiceClient;
use telegraph_proto::raft::{self, propose_reply};
use telegraph_service::testing::PATIENCE;
use tonic::Status;
use tonic::transport::{Channel, Endpoint};

pub(crate) async fn connect(members: &[String]) -> Client {
    let discovery = Discovery::fixed(members.to_vec());
    let config = ClientConfig { discovery, allow_plaintext: true, ..ClientConfig::default() };
    Client::connect(config, PATIENCE).await.unwrap()
}

#[tokio::main(flavor = "current_thread")]
pub(super) async fn propose(members: &[String], version: u32, value: &impl Serialize) -> Position {
    let client = connect(members).await;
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

/// Sends the entry of `Node::set_key_limits`, `accept_clock` or `enable_strict_mode`, which no
/// example calls. It tries the members in turn until one leads.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn tell_engine(members: &[String], session: raft::Session) {
    let cluster = connect(members).await.cluster_id().unwrap();
    let session = raft::Session { client_id: vec![0; 16].into(), ..session };
    let command = raft::Command { version: 1, session: Some(session), ..Default::default() };
    let began = Instant::now();
    for (to_node_id, address) in (1..).zip(members).cycle() {
        let cluster_id = cluster.as_bytes().to_vec().into();
        let caller =
            raft::Caller { cluster_id, to_node_id, protocol_version: 1, ..Default::default() };
        let tagged =
            raft::TaggedCommand { tag: 1, command: Some(command.clone()), deadline_ms: 60_000 };
        let request = raft::ProposeStreamRequest { caller: Some(caller), commands: vec![tagged] };
        let channel = Endpoint::from_shared(format!("http://{address}")).unwrap().connect_lazy();
        match first_reply(RaftServiceClient::new(channel), request).await {
            Ok(Some(propose_reply::Result::Applied(applied))) => {
                return assert!(applied.reply.is_empty(), "it was refused: {applied:?}");
            }
            other => assert!(began.elapsed() < PATIENCE, "{other:?}"),
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

async fn first_reply(
    mut client: RaftServiceClient<Channel>,
    request: raft::ProposeStreamRequest,
) -> Result<Option<propose_reply::Result>, Status> {
    let requests = futures_util::stream::iter([request]);
    let mut messages = client.propose_stream(requests).await?.into_inner();
    // A message without replies is a sign of life.
    while let Some(mut message) = messages.message().await? {
        if let Some(tagged) = message.replies.pop() {
            return Ok(tagged.reply.and_then(|it| it.result));
        }
    }
    Ok(None)
}
