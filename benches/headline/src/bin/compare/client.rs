//! Client interface to the compared systems.

use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use bytes::Bytes;
use tokio::time::timeout;

use crate::keys::{Draw, VALUE_BYTES};
use crate::{etcd, gateway, host};

/// Timeout of a call, longer than any relevant duration.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Number of writes in a bulk call: the most that a transaction of etcd takes by default.
const BULK: u64 = 128;

/// The way in which callers reach a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Interface {
    /// Each has its own connection, as each system recommends: gRPC to etcd, and JSON to the host.
    Usual,
    /// Each has its own connection, and sends JSON to both.
    Json,
    /// All share one client: gRPC on a few connections to etcd, or `raft-core-client`.
    Shared,
}

/// Operations of the callers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mix {
    /// Single writes.
    Writes,
    /// The same, of which a few keys get most.
    Zipfian,
    /// Single writes as JSON, with a new idempotency key for each.
    Keyed,
    /// Many writes in one transaction or command.
    Bulk,
    /// Commands that append a row to a table and remove its first one.
    Queue,
    /// Linearizable reads.
    Reads,
}

impl Mix {
    /// Returns the number of operations in a call.
    pub(crate) fn operations(self) -> u64 {
        if self == Mix::Bulk { BULK } else { 1 }
    }
}

/// A client of one of the systems. Cheap to clone; clones share connections.
#[derive(Clone, Debug)]
pub(crate) enum Client {
    Etcd(etcd::Client),
    Host(host::Client),
    Gateway(gateway::Client),
}

impl Client {
    /// Makes the next call of a caller. Returns whether it has written.
    pub(crate) async fn call(
        &self,
        mix: Mix,
        turn: usize,
        draw: &mut Draw,
    ) -> anyhow::Result<bool> {
        match (self, mix) {
            (_, Mix::Writes) => self.put(turn, draw.key(), draw.value()).await?,
            (_, Mix::Zipfian) => self.put(turn, draw.zipfian_key(), draw.value()).await?,
            (_, Mix::Bulk) => self.put_all(turn, draw.pairs(BULK)).await?,
            (_, Mix::Reads) => self.get(turn, draw.key()).await?,
            (Client::Gateway(it), Mix::Keyed) => {
                timeout(TIMEOUT, it.put(&draw.key(), &draw.value(), true)).await??;
            }
            (Client::Host(it), Mix::Queue) => it.enqueue(&draw.value()).await?,
            (_, Mix::Keyed | Mix::Queue) => bail!("this client cannot make such a call"),
        }
        Ok(mix != Mix::Reads)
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
            Client::Host(client) => client.put(key, &value).await,
            Client::Gateway(client) => timeout(TIMEOUT, client.put(&key, &value, false)).await?,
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
            Client::Host(client) => client.put_all(pairs).await,
            Client::Gateway(_) => bail!("this client writes single values"),
        }
    }

    /// Reads an existing key linearizably. Fails unless its value has the right length.
    pub(crate) async fn get(&self, turn: usize, key: String) -> anyhow::Result<()> {
        let call = async {
            match self {
                Client::Etcd(client) => client.get(turn, key).await,
                Client::Host(client) => client.get(key).await,
                Client::Gateway(client) => client.get(&key).await,
            }
        };
        let value = timeout(TIMEOUT, call).await.context("a read took too long")??;

        let length = value.context("a key that was written is not there")?.len();
        ensure!(length == VALUE_BYTES, "a value of {length} bytes was read");
        Ok(())
    }
}
