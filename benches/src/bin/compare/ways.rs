//! Access to the members of a cluster: their addresses and credentials.

use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use telegraph_benches::Link;
use telegraph_service::testing::free_address;

use crate::client::Client;
use crate::credentials::Credentials;
use crate::system::{Address, Program, Status};
use crate::{etcd, kv_service};

/// Number of members in a cluster.
pub(crate) const MEMBERS: usize = 3;

/// Addresses of the members. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Ways {
    program: Program,
    addresses: [Address; MEMBERS],
    credentials: Option<Credentials>,
    /// Number of connections shared by the callers of a load client.
    connections: usize,
}

impl Ways {
    /// Creates the addresses of a new cluster, with TLS if there are credentials.
    pub(crate) fn new(
        program: Program,
        credentials: Option<Credentials>,
        connections: usize,
    ) -> Ways {
        let free = || free_address().to_string();
        let addresses = std::array::from_fn(|_| {
            let peer = free();
            Address { client: free(), advertised: peer.clone(), peer }
        });
        Ways { program, addresses, credentials, connections }
    }

    /// Makes the members reach each other through proxies. Clients stay next to the leader.
    pub(crate) fn move_apart(&mut self, round_trip: Duration) -> io::Result<Vec<Link>> {
        let link = |address: &mut Address| {
            let link = Link::to(address.peer.parse().map_err(io::Error::other)?, round_trip)?;
            address.advertised = link.address().to_string();
            Ok(link)
        };
        self.addresses.iter_mut().filter(|_| !round_trip.is_zero()).map(link).collect()
    }

    /// Returns the arguments with which member `index` is started.
    pub(crate) fn arguments(&self, index: usize, directory: &Path) -> Vec<OsString> {
        let (all, credentials) = (&self.addresses, self.credentials.as_ref());
        match self.program {
            Program::Etcd => etcd::arguments(index, all, directory, credentials),
            Program::KvService => kv_service::arguments(index, all, directory, credentials),
        }
    }

    /// Requests the status of member `index`.
    pub(crate) async fn status(&self, index: usize) -> anyhow::Result<Status> {
        let (address, credentials) = (&self.addresses[index].client, self.credentials.as_ref());
        match self.program {
            Program::Etcd => etcd::status(&etcd::channel(address, credentials)?).await,
            Program::KvService => kv_service::status(address).await,
        }
    }

    /// Creates a load client that sends all calls to the leader.
    pub(crate) async fn client(&self, leader: usize) -> anyhow::Result<Client> {
        let (all, credentials) = (&self.addresses, self.credentials.as_ref());
        Ok(match self.program {
            Program::Etcd => {
                let connections = vec![all[leader].client.as_str(); self.connections];
                Client::Etcd(etcd::Client::to_each(&connections, credentials)?)
            }
            Program::KvService => Client::KvService(
                kv_service::Client::to_leader(all, leader, self.connections, credentials).await?,
            ),
        })
    }

    /// Creates a client for writes that knows all members but not the leader, and therefore
    /// continues when a member dies. The client of etcd uses the members in turn.
    pub(crate) async fn roaming_client(&self) -> anyhow::Result<Client> {
        let (all, credentials) = (&self.addresses, self.credentials.as_ref());
        Ok(match self.program {
            Program::Etcd => {
                let all = all.each_ref().map(|address| address.client.as_str());
                Client::Etcd(etcd::Client::to_each(&all, credentials)?)
            }
            Program::KvService => {
                Client::KvService(kv_service::Client::to_all(all, credentials).await?)
            }
        })
    }

    /// Reads linearizably from the member selected by `turn`, over a new connection.
    pub(crate) async fn get_once(&self, turn: usize, key: &str) -> anyhow::Result<Option<Bytes>> {
        let address = self.addresses[turn % MEMBERS].client.as_str();
        match self.program {
            Program::Etcd => {
                let client = etcd::Client::to_each(&[address], self.credentials.as_ref())?;
                client.get(0, key.to_owned()).await
            }
            Program::KvService => kv_service::get_once(address, key).await,
        }
    }
}
