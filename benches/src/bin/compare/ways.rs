//! Access to the members of a cluster: their addresses and credentials.

use std::ffi::OsString;
use std::io;
use std::path::Path;

use bytes::Bytes;
use futures_util::future::try_join_all;
use telegraph_benches::Link;
use telegraph_service::testing::free_address;

use crate::client::{Client, Mix};
use crate::credentials::Credentials;
use crate::hosted::{IN_MEMORY, ON_TABLES};
use crate::system::{Address, Layout, Program, Status};
use crate::{etcd, gateway, host, kv_service};

/// Number of members in a cluster.
pub(crate) const MEMBERS: usize = 3;

/// The only setting in which the tuned tables differ: a write buffer of 256 MiB.
const TUNED: [&str; 2] = ["--table-buffer-bytes", "268435456"];

/// Addresses of the members. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Ways {
    pub(crate) program: Program,
    pub(crate) layout: Layout,
    addresses: [Address; MEMBERS],
    credentials: Credentials,
    /// Number of connections shared by the callers of a load client.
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
        let free = || free_address().to_string();
        let addresses = std::array::from_fn(|_| {
            let peer = free();
            Address { client: free(), http: free(), advertised: peer.clone(), peer }
        });
        Ways { program, layout, addresses, credentials, connections }
    }

    /// Serves JSON on the port of the other clients, as older versions of etcd must.
    pub(crate) fn share_http_port(&mut self) {
        self.addresses.iter_mut().for_each(|it| it.http.clone_from(&it.client));
    }

    /// Makes the members reach each other through proxies. Clients stay next to the leader.
    pub(crate) fn move_apart(&mut self) -> io::Result<Vec<Link>> {
        let round_trip = self.layout.round_trip;
        let link = |address: &mut Address| {
            let link = Link::to(address.peer.parse().map_err(io::Error::other)?, round_trip)?;
            address.advertised = link.address().to_string();
            Ok(link)
        };
        self.addresses.iter_mut().filter(|_| !round_trip.is_zero()).map(link).collect()
    }

    /// Returns the arguments with which member `index` is started.
    pub(crate) fn arguments(&self, index: usize, directory: &Path) -> Vec<OsString> {
        let (all, tls, layout) = (&self.addresses, self.tls(), self.layout);
        let hosted = |kind| host::arguments(kind, index, all, directory, &self.credentials);
        match self.program {
            Program::Etcd => etcd::arguments(index, all, directory, tls, layout),
            Program::KvService => kv_service::arguments(index, all, directory, tls),
            Program::HostInMemory => hosted(IN_MEMORY),
            Program::HostOnTables | Program::Baseline => hosted(ON_TABLES),
            Program::HostTuned => [hosted(ON_TABLES), TUNED.map(OsString::from).into()].concat(),
        }
    }

    /// Requests the status of member `index`.
    pub(crate) async fn status(&self, index: usize) -> anyhow::Result<Status> {
        let address = &self.addresses[index].client;
        match self.program {
            Program::Etcd => etcd::status(&etcd::channel(address, self.tls())?).await,
            Program::KvService => kv_service::status(address).await,
            _ => self.gateway(index).await?.status().await,
        }
    }

    /// Compacts a cluster of etcd.
    pub(crate) async fn compact(&self) -> anyhow::Result<()> {
        etcd::compact(etcd::channel(&self.addresses[0].client, self.tls())?).await
    }

    /// Has all hosted members write a snapshot, which also flushes their write buffers.
    pub(crate) async fn snapshot(&self) -> anyhow::Result<()> {
        let of = async |index| self.gateway(index).await?.snapshot().await;
        try_join_all((0..MEMBERS).map(of)).await.map(drop)
    }

    /// Tells etcd's leader that a new member follows the member `id` at the address `index`.
    pub(crate) async fn replace(&self, leader: usize, index: usize, id: u64) -> anyhow::Result<()> {
        let scheme = if self.layout.tls { "https" } else { "http" };
        let url = format!("{scheme}://{}", self.addresses[index].advertised);
        etcd::replace(etcd::channel(&self.addresses[leader].client, self.tls())?, id, url).await
    }

    /// Creates a load client that sends all calls to the leader.
    pub(crate) async fn client(&self, leader: usize) -> anyhow::Result<Client> {
        let (all, tls) = (&self.addresses, self.tls());
        Ok(match self.program {
            Program::Etcd => {
                let connections = vec![all[leader].client.as_str(); self.connections];
                Client::Etcd(etcd::Client::to_each(&connections, tls)?)
            }
            Program::KvService => Client::KvService(
                kv_service::Client::to_leader(all, leader, self.connections, tls).await?,
            ),
            _ => self.client_of(&all[leader..=leader]).await?,
        })
    }

    /// Creates the clients of a load: one for all callers, or one for each.
    pub(crate) async fn clients(
        &self,
        leader: usize,
        mix: Mix,
        callers: u32,
    ) -> anyhow::Result<Vec<Client>> {
        let mut clients = Vec::new();
        for _ in 0..callers {
            clients.push(match mix {
                Mix::Separate => self.client_of(&self.addresses[leader..=leader]).await?,
                Mix::Json | Mix::JsonOnce | Mix::JsonReads => {
                    Client::Gateway(self.gateway(leader).await?)
                }
                _ => return Ok(vec![self.client(leader).await?]),
            });
        }
        Ok(clients)
    }

    /// Creates a client for writes that knows all members but not the leader, and therefore
    /// continues when a member dies. The client of etcd uses the members in turn.
    pub(crate) async fn roaming_client(&self) -> anyhow::Result<Client> {
        self.client_of(&self.addresses).await
    }

    async fn client_of(&self, members: &[Address]) -> anyhow::Result<Client> {
        let tls = self.tls();
        Ok(match self.program {
            Program::Etcd => {
                let addresses = Vec::from_iter(members.iter().map(|it| it.client.as_str()));
                Client::Etcd(etcd::Client::to_each(&addresses, tls)?)
            }
            Program::KvService => {
                Client::KvService(kv_service::Client::to_all(members, tls).await?)
            }
            _ => Client::Host(host::Client::new(kv_service::remote_client(members, tls).await?)),
        })
    }

    async fn gateway(&self, index: usize) -> anyhow::Result<gateway::Client> {
        gateway::Client::connect(self.program, &self.addresses[index].http, &self.credentials).await
    }

    fn tls(&self) -> Option<&Credentials> {
        self.layout.tls.then_some(&self.credentials)
    }

    /// Reads linearizably from the member selected by `turn`, over a new connection.
    pub(crate) async fn get_once(&self, turn: usize, key: &str) -> anyhow::Result<Option<Bytes>> {
        let address = self.addresses[turn % MEMBERS].client.as_str();
        match self.program {
            Program::Etcd => {
                let client = etcd::Client::to_each(&[address], self.tls())?;
                client.get(0, key.to_owned()).await
            }
            Program::KvService => kv_service::get_once(address, key).await,
            _ => anyhow::bail!("the hosted service is read through its client"),
        }
    }
}
