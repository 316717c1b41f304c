//! Client interface to the compared systems.

use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use bytes::Bytes;
use raft_core::Node;
use tokio::time::timeout;

use crate::keys::{KEY_BYTES, VALUE_BYTES};
use crate::{etcd, kv_service};

/// Timeout of a call, longer than any relevant duration.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A client of one of the systems, or a substitute for one. Cheap to clone; clones share
/// connections.
#[derive(Clone, Debug)]
pub(crate) enum Client {
    Etcd(etcd::Client),
    KvService(kv_service::Client),
    /// A member in this process. It counts writes and stores nothing.
    Embedded(Node),
}

impl Client {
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
            Client::Embedded(node) => Ok(node.propose(value, TIMEOUT).await.map(drop)?),
        }
    }

    /// Reads an existing key linearizably.
    pub(crate) async fn get(&self, turn: usize, key: String) -> anyhow::Result<()> {
        let call = async {
            match self {
                Client::Etcd(client) => client.get(turn, key).await,
                Client::KvService(client) => client.get(turn, &key).await,
                Client::Embedded(_) => bail!("what only counts has nothing to be read"),
            }
        };
        found(timeout(TIMEOUT, call).await.context("a read took too long")??)
    }

    /// Returns the number of user bytes in each write.
    pub(crate) fn bytes_a_write(&self) -> usize {
        match self {
            Client::Etcd(_) | Client::KvService(_) => KEY_BYTES + VALUE_BYTES,
            Client::Embedded(_) => VALUE_BYTES,
        }
    }
}

/// Fails unless a value of the right length was read.
pub(crate) fn found(value: Option<Bytes>) -> anyhow::Result<()> {
    let length = value.context("a key that was written is not there")?.len();
    ensure!(length == VALUE_BYTES, "a value of {length} bytes was read");
    Ok(())
}
