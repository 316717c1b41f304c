//! Start of the hosted service's members, and typed calls to them.

use std::ffi::OsString;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use raft_core_client::TypedClient;
use raft_core_client::query::{QueryClient, ReadLevel};

use crate::credentials::Credentials;
use crate::hosted::{Command, Query, Reply};
use crate::system::Address;

/// Timeout of a call, longer than a scan of all rows.
const TIMEOUT: Duration = Duration::from_secs(60);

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
    let words = format!(
        "{kind} serve --name member-{index} --advertise {ip} --raft-listen {peer} --rest-listen \
         {http} --bootstrap-expect {} --discovery-host {peers} --no-auth --max-requests 32768 \
         --idempotency-keys 4000000 --idempotency-ttl 1m",
        all.len()
    );
    let paths = [("--data-dir", directory), ("--ca", ca), ("--cert", cert), ("--key", key)];
    let paths = paths.into_iter().flat_map(|(flag, path)| [flag.into(), path.into()]);
    words.split(' ').map(OsString::from).chain(paths).collect()
}

#[derive(Clone, Debug)]
pub(crate) struct Client(TypedClient<Command, Reply>);

impl Client {
    pub(crate) fn new(client: raft_core_client::Client) -> Client {
        Client(TypedClient::new(client, |_| 1))
    }

    pub(crate) async fn put(&self, key: String, value: &[u8]) -> anyhow::Result<()> {
        self.0.propose(&Command::Put { key, value: text(value) }, TIMEOUT).await?;
        Ok(())
    }

    pub(crate) async fn put_all(&self, pairs: Vec<(String, Bytes)>) -> anyhow::Result<()> {
        let pairs = pairs.into_iter().map(|(key, value)| (key, text(&value)));
        self.0.propose(&Command::PutAll(pairs.collect()), TIMEOUT).await?;
        Ok(())
    }

    /// Has the member read every row, and returns the size of all values.
    pub(crate) async fn scan(&self) -> anyhow::Result<usize> {
        let queries = QueryClient::<Query, usize>::new(self.0.client().clone());
        Ok(queries.query(&Query::TotalBytes, ReadLevel::Linearizable, TIMEOUT).await?.value)
    }
}

fn text(value: &[u8]) -> String {
    String::from_utf8_lossy(value).into_owned()
}
