//! Start of the hosted service's members, and typed calls to them.

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use anyhow::bail;
use bytes::Bytes;
use raft_core_client::discovery::Discovery;
use raft_core_client::query::{QueryClient, ReadLevel};
use raft_core_client::{ClientConfig, TypedClient};

use crate::credentials::Credentials;
use crate::hosted::{Command, Found, ON_TABLES, Query, Reply};
use crate::system::{Address, Layout};

/// Timeout of a call, longer than a scan of all rows.
const TIMEOUT: Duration = Duration::from_secs(300);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the arguments of member `index`. It admits more requests than by default, because all
/// callers have one address.
pub(crate) fn arguments(
    kind: &str,
    index: usize,
    all: &[Address],
    directory: &Path,
    Credentials { ca, cert, key, tokens, .. }: &Credentials,
    layout: Layout,
) -> Vec<OsString> {
    let Address { peer, http, advertised, .. } = all[index];
    let peers = Vec::from_iter(all.iter().map(|it| it.advertised.to_string())).join(",");
    let mut words = format!(
        "{kind} serve --name member-{index} --advertise {} --raft-listen {peer} --rest-listen \
         {http} --bootstrap-expect {} --discovery-host {peers} --max-requests 4096 --stop-wait 0s",
        advertised.ip(),
        all.len()
    );
    if layout.many_keys {
        words += " --idempotency-keys 4000000 --idempotency-ttl 1m";
    }
    if kind == ON_TABLES {
        // The request for a snapshot waits until it is written.
        words += " --request-timeout 15m";
    }

    let paths = [
        ("--data-dir", directory),
        ("--ca", ca),
        ("--cert", cert),
        ("--key", key),
        ("--tokens", tokens),
    ];
    let paths = paths.into_iter().flat_map(|(flag, path)| [flag.into(), path.into()]);
    words.split(' ').map(OsString::from).chain(paths).collect()
}

/// A client at the port of the members. A host admits it only with a member's certificate.
#[derive(Clone, Debug)]
pub(crate) struct Client {
    commands: TypedClient<Command, Reply>,
    queries: QueryClient<Query, Found>,
}

impl Client {
    pub(crate) async fn connect(
        member: SocketAddr,
        credentials: &Credentials,
    ) -> anyhow::Result<Client> {
        let config = ClientConfig {
            discovery: Discovery::fixed([member.to_string()]),
            tls: Some(credentials.tls.clone()),
            ..ClientConfig::default()
        };
        let client = Box::pin(raft_core_client::Client::connect(config, CONNECT_TIMEOUT)).await?;
        Ok(Client {
            queries: QueryClient::new(client.clone()),
            commands: TypedClient::new(client, |_| 1),
        })
    }

    pub(crate) async fn put(&self, key: String, value: &[u8]) -> anyhow::Result<()> {
        self.commands.propose(&Command::Put { key, value: text(value) }, TIMEOUT).await?;
        Ok(())
    }

    pub(crate) async fn put_all(&self, pairs: Vec<(String, Bytes)>) -> anyhow::Result<()> {
        let pairs = pairs.into_iter().map(|(key, value)| (key, text(&value)));
        self.commands.propose(&Command::PutAll(pairs.collect()), TIMEOUT).await?;
        Ok(())
    }

    /// Has the member read every row, and returns the size of all values.
    pub(crate) async fn scan(&self) -> anyhow::Result<usize> {
        match self.query(Query::TotalBytes).await? {
            Found::TotalBytes(bytes) => Ok(bytes),
            Found::Value(_) => bail!("a scan has returned a value"),
        }
    }

    pub(crate) async fn get(&self, key: String) -> anyhow::Result<Option<Bytes>> {
        match self.query(Query::Get(key)).await? {
            Found::Value(value) => Ok(value.map(Bytes::from)),
            Found::TotalBytes(_) => bail!("a read has returned a size"),
        }
    }

    pub(crate) async fn enqueue(&self, value: &[u8]) -> anyhow::Result<()> {
        self.commands.propose(&Command::Enqueue(text(value)), TIMEOUT).await?;
        Ok(())
    }

    async fn query(&self, query: Query) -> anyhow::Result<Found> {
        Ok(self.queries.query(&query, ReadLevel::Linearizable, TIMEOUT).await?.value)
    }
}

fn text(value: &[u8]) -> String {
    String::from_utf8_lossy(value).into_owned()
}
