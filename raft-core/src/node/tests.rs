use std::io::{self, Read};
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use raft_core_wire::error::ProposeError;

use super::*;
use crate::builder::NodeBuilder;
use crate::error::ReadError;
use crate::state_machine::{
    Declaration, Entry, MachineError, RecordChanges, Records, SnapshotWriter,
};
use crate::transport::{Acceptor, AnyConnection, Tcp, Transport};
use crate::types::read_level::ReadLevel;
use crate::types::status::Role;

/// Timeout for any single step, long enough for a very busy machine.
const TIMEOUT: Duration = Duration::from_secs(300);

struct Nothing;

impl OnDiskStateMachine for Nothing {
    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        Ok(Vec::new())
    }

    fn apply(
        &mut self,
        entries: &[Entry],
        _: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, MachineError> {
        Ok(entries.iter().map(|entry| entry.payload.clone()).collect())
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        Ok(Box::new(|_| Ok(())))
    }

    fn restore(&mut self, _: &mut dyn Read, _: &Records) -> Result<(), MachineError> {
        Ok(())
    }

    fn holds_data(&self) -> Result<bool, MachineError> {
        Ok(false)
    }

    fn declaration(&self) -> Option<Declaration> {
        None
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        Ok(())
    }
}

/// Configuration of a single-node cluster.
fn alone(directory: &Path) -> Config {
    Config {
        node_id: 1,
        data_dir: directory.join("data"),
        members: vec![Member { id: 1, address: "alone:1".into(), ..Member::default() }],
        allow_plaintext: true,
        ..Config::default()
    }
}

/// openraft includes the leader in the nodes it replicates to. A leader that transferred leadership
/// to itself would accept no proposals for an election timeout and then continue to lead.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_is_not_its_own_successor() {
    let keep = tempfile::tempdir().unwrap();
    let node = NodeBuilder::from(alone(keep.path())).start_on_disk(Nothing).await.unwrap();
    node.bootstrap().await.unwrap();
    for _ in 0..3 {
        node.propose(Bytes::new(), TIMEOUT).await.unwrap();
        assert_eq!(node.running.engine.successors(), Vec::<NodeId>::new());
    }
    let replicated = node.running.engine.replicated();
    assert!(replicated.iter().any(|(id, _)| *id == 1), "{replicated:?}, or it shows nothing");
    node.shutdown().await.unwrap();
}

/// d-engine#404: the failure to write the log was logged, but had no other effect.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_log_that_fails_stops_the_node() {
    let keep = tempfile::tempdir().unwrap();
    let config = alone(keep.path());
    let node = NodeBuilder::from(config.clone()).start_on_disk(Nothing).await.unwrap();
    node.bootstrap().await.unwrap();
    let limit = TIMEOUT;
    node.propose(Bytes::from_static(b"durable"), limit).await.unwrap();
    // Same effect as a failed write or sync.
    node.running.log.abandon();
    let refused = node.propose(Bytes::from_static(b"lost"), limit).await.unwrap_err();
    assert!(matches!(refused, ProposeError::Stopped { .. }), "{refused:?}");
    assert!(matches!(node.stopped().await, StopReason::Failed(_)));
    assert_eq!(node.status().role, Role::Stopped);
    assert!(matches!(
        node.wait_for_read(ReadLevel::Linearizable, limit).await,
        Err(ReadError::Stopped(_))
    ));
    assert!(matches!(node.shutdown().await, Err(StopReason::Failed(_))));
    // The directory is free, and the acknowledged command is still there.
    let node = NodeBuilder::from(config).start_on_disk(Nothing).await.unwrap();
    let again = node.propose(Bytes::from_static(b"again"), limit).await.unwrap();
    assert!(again.position.index >= 3);
}

/// Transport that panics instead of accepting a connection.
#[derive(Debug)]
struct Trapped;

impl Transport for Trapped {
    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<AnyConnection>> {
        Tcp.connect(address)
    }

    fn listen(&self, address: SocketAddr) -> BoxFuture<'static, io::Result<Box<dyn Acceptor>>> {
        Box::pin(async move { Ok(Box::new(Trap(address)) as Box<dyn Acceptor>) })
    }
}

#[derive(Debug)]
struct Trap(SocketAddr);

impl Acceptor for Trap {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(self.0)
    }

    fn accept(&self) -> BoxFuture<'_, io::Result<(AnyConnection, SocketAddr)>> {
        Box::pin(async { panic!("a trap in the accept loop") })
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_task_that_panics_stops_the_node_with_that_reason() {
    let keep = tempfile::tempdir().unwrap();
    let config = alone(keep.path());
    let environment = Environment { transport: Arc::new(Trapped), ..Environment::default() };
    let started = Node::start(config, Box::new(Nothing), Routes::default(), environment).await;
    let node = started.unwrap();
    let stopped = tokio::time::timeout(TIMEOUT, node.stopped()).await.unwrap();
    let StopReason::Failed(cause) = stopped else { panic!("{stopped}") };
    assert!(cause.to_string().contains("a trap in the accept loop"), "{cause}");
    assert_eq!(node.status().role, Role::Stopped);
}
