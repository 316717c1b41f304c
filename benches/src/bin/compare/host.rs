//! Start of the hosted service's members, and typed calls to them.

use std::ffi::OsString;
use std::path::Path;
use std::time::Duration;

use anyhow::bail;
use bytes::Bytes;
use raft_core_client::TypedClient;
use raft_core_client::query::{QueryClient, ReadLevel};

use crate::credentials::Credentials;
use crate::hosted::{Command, Found, ON_TABLES, Query, Reply};
use crate::system::Address;

/// Timeout of a call, longer than a scan of all rows.
const TIMEOUT: Duration = Duration::from_secs(300);

/// Returns the arguments of member `index`. The limits are raised because all callers have one
/// address, and may each send thousands of idempotency keys. Like etcd, it checks no tokens.
pub(crate) fn arguments(
    kind: &str,
    index: usize,
    all: &[Address],
    directory: &Path,
    Credentials { ca, cert, key, .. }: &Credentials,
) -> Vec<OsString> {
    let Address { peer, http, .. } = &all[index];
    let ip = peer.rsplit_once(':').map_or(&**peer, |(ip, _)| ip);
    let peers = Vec::from_iter(all.iter().map(|it| it.peer.as_str())).join(",");
    let limits = match kind {
        // The request for a snapshot waits until it is written.
        ON_TABLES => "--request-timeout 15m",
        _ => "--idempotency-keys 4000000 --idempotency-ttl 1m",
    };
    let words = format!(
        "{kind} serve --name member-{index} --advertise {ip} --raft-listen {peer} --rest-listen \
         {http} --bootstrap-expect {} --discovery-host {peers} --no-auth --max-requests 32768 \
         {limits} --stop-wait 0s",
        all.len()
    );
    let paths = [("--data-dir", directory), ("--ca", ca), ("--cert", cert), ("--key", key)];
    let paths = paths.into_iter().flat_map(|(flag, path)| [flag.into(), path.into()]);
    words.split(' ').map(OsString::from).chain(paths).collect()
}

#[derive(Clone, Debug)]
pub(crate) struct Client {
    commands: TypedClient<Command, Reply>,
    queries: QueryClient<Query, Found>,
}

impl Client {
    pub(crate) fn new(client: raft_core_client::Client) -> Client {
        Client {
            queries: QueryClient::new(client.clone()),
            commands: TypedClient::new(client, |_| 1),
        }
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
