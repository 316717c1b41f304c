//! Client interface to the compared systems.

use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use bytes::Bytes;
use raft_core::Node;
use tokio::time::timeout;

use crate::keys::{Draw, KEY_BYTES, VALUE_BYTES};
use crate::{etcd, gateway, host, kv_service};

/// Timeout of a call, longer than any relevant duration.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Number of writes in a bulk call: the most that a transaction of etcd takes by default.
const BULK: u64 = 128;

/// Operations of the callers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mix {
    /// Single writes through one client.
    Writes,
    /// The same, of which a few keys get most.
    Zipfian,
    /// Commands that append a row to a table and remove its first one.
    Queue,
    /// Single writes, for which each caller has its own client and connection.
    Separate,
    /// Single writes, each with its own HTTP/2 request.
    Requests,
    /// Single writes as JSON, for which each caller has its own connection.
    Json,
    /// The same with a new idempotency key for each.
    JsonOnce,
    /// Reads as JSON, for which each caller has its own connection.
    JsonReads,
    Reads,
    /// Nine reads per write.
    Mixed,
    /// Single writes, which raft-core's client packs.
    Packed,
    /// Reads, which raft-core's client sends on its stream.
    Queries,
    /// Many writes in one transaction or command.
    Bulk,
    /// Many writes in one transaction, or in one call of `propose_batch`.
    Batch,
}

impl Mix {
    /// Returns the number of operations in a call.
    pub(crate) fn operations(self) -> u64 {
        if matches!(self, Mix::Bulk | Mix::Batch) { BULK } else { 1 }
    }
}

/// A client of one of the systems, or a substitute for one. Cheap to clone; clones share
/// connections.
#[derive(Clone, Debug)]
pub(crate) enum Client {
    Etcd(etcd::Client),
    KvService(kv_service::Client),
    Host(host::Client),
    Gateway(gateway::Client),
    /// A member in this process. It counts writes and stores nothing.
    Embedded(Node),
}

impl Client {
    /// Makes the next call of a caller. Returns whether it has written.
    pub(crate) async fn call(
        &self,
        mix: Mix,
        turn: usize,
        draw: &mut Draw,
    ) -> anyhow::Result<bool> {
        let reads = matches!(mix, Mix::Reads | Mix::JsonReads | Mix::Queries)
            || (mix == Mix::Mixed && draw.below(10) > 0);
        match (self, mix) {
            (Client::KvService(it), Mix::Queries) => found(it.query(draw.key()).await?)?,
            (Client::KvService(it), Mix::Packed) => {
                it.put_packed((draw.key(), draw.value())).await?
            }
            (Client::KvService(it), Mix::Requests) => {
                timeout(TIMEOUT, it.put_by_request(turn, &draw.key(), draw.value())).await??;
            }
            (Client::Gateway(it), Mix::JsonOnce) => {
                timeout(TIMEOUT, it.put(&draw.key(), &draw.value(), true)).await??;
            }
            (Client::KvService(it), Mix::Batch) => it.put_batch(draw.pairs(BULK)).await?,
            (Client::Host(it), Mix::Queue) => it.enqueue(&draw.value()).await?,
            (_, Mix::Zipfian) => self.put(turn, draw.zipfian_key(), draw.value()).await?,
            (_, Mix::Bulk | Mix::Batch) => self.put_all(turn, draw.pairs(BULK)).await?,
            _ if reads => self.get(turn, draw.key()).await?,
            _ => self.put(turn, draw.key(), draw.value()).await?,
        }
        Ok(!reads)
    }

    /// Writes a value and waits for its acknowledgement. Calls with a different `turn` may use
    /// another connection.
    pub(crate) async fn put(&self, turn: usize, key: String, value: Bytes) -> anyhow::Result<()> {
        // Each write has one timer. raft-core's calls have their own.
        match self {
            Client::Etcd(client) => {
                let call = timeout(TIMEOUT, client.put(turn, key, value));
                call.await.context("a write took too long")?
            }
            Client::KvService(client) => client.put(&key, &value).await,
            Client::Host(client) => client.put(key, &value).await,
            Client::Gateway(client) => timeout(TIMEOUT, client.put(&key, &value, false)).await?,
            Client::Embedded(node) => Ok(node.propose(value, TIMEOUT).await.map(drop)?),
        }
    }

    /// Writes different keys in one transaction or command.
    pub(crate) async fn put_all(
        &self,
        turn: usize,
        pairs: Vec<(String, Bytes)>,
    ) -> anyhow::Result<()> {
        match self {
            Client::Etcd(client) => timeout(TIMEOUT, client.put_all(turn, pairs)).await?,
            Client::KvService(client) => client.put_all(pairs).await,
            Client::Host(client) => client.put_all(pairs).await,
            Client::Gateway(_) | Client::Embedded(_) => bail!("this client writes single values"),
        }
    }

    /// Reads an existing key linearizably.
    pub(crate) async fn get(&self, turn: usize, key: String) -> anyhow::Result<()> {
        let call = async {
            match self {
                Client::Etcd(client) => client.get(turn, key).await,
                Client::KvService(client) => client.get(turn, &key).await,
                Client::Host(client) => client.get(key).await,
                Client::Gateway(client) => client.get(&key).await,
                Client::Embedded(_) => bail!("this client only writes"),
            }
        };
        found(timeout(TIMEOUT, call).await.context("a read took too long")??)
    }

    /// Returns the number of user bytes in each write.
    pub(crate) fn bytes_a_write(&self) -> usize {
        match self {
            Client::Embedded(_) => VALUE_BYTES,
            _ => KEY_BYTES + VALUE_BYTES,
        }
    }
}

/// Fails unless a value of the right length was read.
pub(crate) fn found(value: Option<Bytes>) -> anyhow::Result<()> {
    let length = value.context("a key that was written is not there")?.len();
    ensure!(length == VALUE_BYTES, "a value of {length} bytes was read");
    Ok(())
}
