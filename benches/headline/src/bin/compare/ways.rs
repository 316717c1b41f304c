//! Access to the members of a cluster: their addresses and credentials.

use std::ffi::OsString;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use anyhow::ensure;
use futures_util::future::try_join_all;
use raft_core_benches::Link;
use telegraph_test_support::free_address;
use tokio::time::{Instant, sleep};
use tonic::transport::Channel;

use crate::client::{Client, Interface};
use crate::credentials::Credentials;
use crate::hosted::{IN_MEMORY, ON_TABLES};
use crate::system::{Address, Layout, Program, Status};
use crate::{etcd, gateway, host};

/// Number of members in a cluster.
pub(crate) const MEMBERS: usize = 3;

/// Where a member listens behind its proxy. The host cannot advertise another port than its own.
const BEHIND_PROXY: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);

/// Pause between two looks at the metrics, which take a little of a member's time.
const METRICS_PAUSE: Duration = Duration::from_millis(500);
/// Time under load in which a member must write another snapshot.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(300);

/// Addresses of the members. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Ways {
    pub(crate) program: Program,
    layout: Layout,
    addresses: [Address; MEMBERS],
    credentials: Credentials,
    /// Number of connections of a shared client of etcd.
    connections: usize,
}

impl Ways {
    /// Creates the addresses of a new cluster.
    pub(crate) fn new(
        program: Program,
        layout: Layout,
        credentials: Credentials,
        connections: usize,
    ) -> Ways {
        let addresses = std::array::from_fn(|_| {
            let peer = free_address();
            Address { client: free_address(), http: free_address(), advertised: peer, peer }
        });
        Ways { program, layout, addresses, credentials, connections }
    }

    /// Serves JSON on the port of the other clients, as older versions of etcd must.
    pub(crate) fn share_http_port(&mut self) {
        self.addresses.iter_mut().for_each(|it| it.http = it.client);
    }

    /// Makes the members reach each other through proxies. Clients stay next to the leader.
    pub(crate) fn move_apart(&mut self) -> std::io::Result<Vec<Link>> {
        let round_trip = self.layout.round_trip;
        let link = |address: &mut Address| {
            address.peer = SocketAddr::from((BEHIND_PROXY, address.advertised.port()));
            Link::at(address.advertised, address.peer, round_trip)
        };
        self.addresses.iter_mut().filter(|_| !round_trip.is_zero()).map(link).collect()
    }

    /// Returns the arguments with which member `index` is started.
    pub(crate) fn arguments(&self, index: usize, directory: &Path) -> Vec<OsString> {
        let Ways { addresses, credentials, layout, .. } = self;
        let hosted =
            |kind| host::arguments(kind, index, addresses, directory, credentials, *layout);
        match self.program {
            Program::Etcd => etcd::arguments(index, addresses, directory, credentials, *layout),
            Program::HostInMemory => hosted(IN_MEMORY),
            Program::HostOnTables => hosted(ON_TABLES),
        }
    }

    /// Requests the status of member `index`.
    pub(crate) async fn status(&self, index: usize) -> anyhow::Result<Status> {
        match self.program {
            Program::Etcd => etcd::status(&self.channel(index)).await,
            _ => self.gateway(index).await?.status().await,
        }
    }

    /// Compacts a cluster of etcd.
    pub(crate) async fn compact(&self) -> anyhow::Result<()> {
        etcd::compact(self.channel(0)).await
    }

    /// Has all hosted members write a snapshot, which also flushes their write buffers.
    pub(crate) async fn snapshot(&self) -> anyhow::Result<()> {
        let of = async |index| self.gateway(index).await?.snapshot().await;
        try_join_all((0..MEMBERS).map(of)).await.map(drop)
    }

    /// Waits until each hosted member has written so many further snapshots by itself.
    pub(crate) async fn wait_for_snapshots(&self, count: u32) -> anyhow::Result<()> {
        if count == 0 {
            return Ok(());
        }
        let deadline = Instant::now() + SNAPSHOT_TIMEOUT * count;
        let before = try_join_all((0..MEMBERS).map(|index| self.snapshots_written(index))).await?;

        for (index, before) in before.into_iter().enumerate() {
            while self.snapshots_written(index).await? < before + u64::from(count) {
                ensure!(Instant::now() < deadline, "member {index} writes too few snapshots");
                sleep(METRICS_PAUSE).await;
            }
        }
        Ok(())
    }

    /// Tells etcd's leader that a new member follows the member `id` at the address `index`.
    pub(crate) async fn replace(&self, leader: usize, index: usize, id: u64) -> anyhow::Result<()> {
        let url = format!("https://{}", self.addresses[index].advertised);
        etcd::replace(self.channel(leader), id, url).await
    }

    /// Creates a client that sends all its calls to member `index`.
    pub(crate) async fn client(
        &self,
        index: usize,
        interface: Interface,
    ) -> anyhow::Result<Client> {
        let grpc = |connections: usize| {
            Client::Etcd(etcd::Client::over((0..connections).map(|_| self.channel(index))))
        };
        Ok(match (self.program, interface) {
            (Program::Etcd, Interface::Usual) => grpc(1),
            (Program::Etcd, Interface::Shared) => grpc(self.connections),
            (_, Interface::Shared) => {
                let address = self.addresses[index].peer;
                Client::Host(host::Client::connect(address, &self.credentials).await?)
            }
            (_, Interface::Usual | Interface::Json) => Client::Gateway(self.gateway(index).await?),
        })
    }

    async fn snapshots_written(&self, index: usize) -> anyhow::Result<u64> {
        self.gateway(index).await?.snapshots_written().await
    }

    async fn gateway(&self, index: usize) -> anyhow::Result<gateway::Client> {
        let address = self.addresses[index].http.to_string();
        gateway::Client::connect(self.program, &address, &self.credentials).await
    }

    fn channel(&self, index: usize) -> Channel {
        self.credentials.channel(&self.addresses[index].client.to_string())
    }
}
