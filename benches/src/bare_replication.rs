//! Replication without consensus: the calls and syncs of three members, and nothing else.

use std::error::Error;
use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use futures_util::future::{select_all, try_join_all};
use raft_core::tonic::service::Routes;
use raft_core::tonic::{Request, Response, Status, async_trait};
use telegraph_proto::identity::manager_service_client::ManagerServiceClient;
use telegraph_proto::identity::manager_service_server::{ManagerService, ManagerServiceServer};
use telegraph_proto::identity::{RenewReply, RenewRequest};
use tokio::task::{JoinHandle, spawn_blocking};
use tonic::transport::Channel;

use crate::cluster::{Cluster, Plan, start_counter};
use crate::disk::Disk;
use crate::timings::Timings;

/// Three members that store bytes without a format, an order or a state machine.
///
/// The leader syncs them while it calls both followers, which sync them too. It waits for its own
/// sync and for the first reply. Each write is a unary call and a sync of its own, so streams and
/// group commit can do better: this is a reference, not a limit.
#[derive(Debug)]
pub struct BareReplication {
    /// Provides the connections. Its consensus stays idle.
    cluster: Cluster,
    leader: Leader,
}

#[derive(Clone, Debug)]
struct Leader {
    store: Store,
    followers: Vec<ManagerServiceClient<Channel>>,
}

/// The file of one member.
#[derive(Clone, Debug)]
struct Store(Arc<Mutex<Disk>>);

impl BareReplication {
    /// Starts the members, with mutual TLS and their files in `parent`.
    ///
    /// # Errors
    ///
    /// As [`Cluster::start`], or if the disk has no room for the files.
    pub async fn start(parent: &Path) -> Result<BareReplication, Box<dyn Error>> {
        let stores = [Store::new(parent)?, Store::new(parent)?, Store::new(parent)?];
        BareReplication::start_on(parent, &stores).await
    }

    async fn start_on(parent: &Path, stores: &[Store; 3]) -> Result<Self, Box<dyn Error>> {
        let store_of = |node_id: u64| stores[node_id as usize - 1].clone();
        let start = async |config: raft_core::Config, _| {
            let services = Routes::new(ManagerServiceServer::new(store_of(config.node_id)));
            start_counter(config, services).await
        };
        let cluster = Box::pin(Cluster::start_with(parent, Plan::default(), start)).await?;
        let leader_id = cluster.leader().status().node_id;
        let client = |id| cluster.leader().channel(id).map(ManagerServiceClient::new);
        let followers: Option<_> = (1..=3).filter(|id| *id != leader_id).map(client).collect();
        let followers = followers.ok_or("the leader knows its followers")?;
        Ok(BareReplication { cluster, leader: Leader { store: store_of(leader_id), followers } })
    }

    /// Lets each of `writers` replicate `bytes` bytes, less than 4 MiB, `rounds` times.
    ///
    /// # Errors
    ///
    /// If a call or a write fails.
    pub async fn write(
        &self,
        writers: usize,
        bytes: usize,
        rounds: u64,
    ) -> anyhow::Result<Timings> {
        let began = Instant::now();
        let writer = |_| async { tokio::spawn(self.leader.clone().write(bytes, rounds)).await? };
        let each = try_join_all((0..writers).map(writer)).await?;
        Ok(Timings::new(began.elapsed(), each.into_iter().flatten()))
    }

    /// Stops all members.
    pub async fn shutdown(self) {
        self.cluster.shutdown().await;
    }
}

impl Leader {
    async fn write(self, bytes: usize, rounds: u64) -> anyhow::Result<Vec<Duration>> {
        let mut each = Vec::new();
        for _ in 0..rounds {
            let began = Instant::now();
            let stored = self.store.append(vec![7; bytes]);
            let calls = self.followers.iter().cloned().map(|mut follower| {
                let request = RenewRequest { cluster_id: vec![7; bytes], ..Default::default() };
                Box::pin(async move { follower.renew(request).await })
            });
            let (first, _, slower) = select_all(calls).await;
            first?;
            stored.await??;
            each.push(began.elapsed());
            // Counts for the rate only: no follower may fall ever further behind.
            try_join_all(slower).await?;
        }
        Ok(each)
    }
}

impl Store {
    fn new(parent: &Path) -> io::Result<Store> {
        Ok(Store(Arc::new(Mutex::new(Disk::new(parent)?))))
    }

    fn append(&self, bytes: Vec<u8>) -> JoinHandle<io::Result<()>> {
        let disk = Arc::clone(&self.0);
        spawn_blocking(move || disk.lock().unwrap_or_else(PoisonError::into_inner).append(&bytes))
    }
}

#[async_trait]
impl ManagerService for Store {
    async fn renew(&self, call: Request<RenewRequest>) -> Result<Response<RenewReply>, Status> {
        self.append(call.into_inner().cluster_id).await.map_err(io::Error::other)??;
        Ok(Response::new(RenewReply::default()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn each_member_stores_each_write_once() {
        let parent = tempfile::tempdir().unwrap();
        let files = [(); 3].map(|()| tempfile::tempfile().unwrap());
        let disks = files.each_ref().map(|file| Disk::of(file.try_clone().unwrap()));
        let stores = disks.map(|disk| Store(Arc::new(Mutex::new(disk))));
        let bare = BareReplication::start_on(parent.path(), &stores).await.unwrap();
        bare.write(2, 100, 3).await.unwrap();
        assert_eq!(files.map(|file| file.metadata().unwrap().len()), [600; 3]);
        bare.shutdown().await;
    }
}
