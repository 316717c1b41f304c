//! The interface between the load and the systems.

#[cfg(feature = "maps")]
pub(crate) mod d_engine;
#[cfg(feature = "maps")]
mod d_engine_map;
pub(crate) mod hiqlite;
#[cfg(feature = "maps")]
pub(crate) mod raft_core;
#[cfg(feature = "sqlite")]
pub(crate) mod raft_database;
mod raft_members;
#[cfg(feature = "sqlite")]
pub(crate) mod raft_sqlite;
#[cfg(feature = "sqlite")]
mod table;

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::time::Duration;

/// Number of members, all of them voters.
const MEMBERS: usize = 3;
/// Timeout of a write, far above the latency of any system under the heaviest load.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval between two checks for a leader while a cluster starts.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Three members that have elected a leader. They run until the process ends.
pub(crate) trait Cluster: Send + Sync + 'static {
    /// Inserts a value into the replicated map, by a call to the leader without a connection.
    /// Returns when the write is acknowledged, and fails if the system reports an error.
    fn write(&self, key: String, value: Vec<u8>)
    -> impl Future<Output = anyhow::Result<()>> + Send;

    /// Returns the value of a key in the leader's map. Fails if the system reports an error.
    async fn read(&self, key: &str) -> anyhow::Result<Option<Vec<u8>>>;

    /// Returns `true` if the member that receives the writes is still the leader.
    async fn is_leader_unchanged(&self) -> bool;
}

/// Binds `count` ports on the loopback interface.
fn listeners(count: usize) -> io::Result<Vec<TcpListener>> {
    (0..count).map(|_| TcpListener::bind("127.0.0.1:0")).collect()
}

/// Returns distinct addresses that were free at the time of the call, for libraries that bind
/// their ports themselves.
fn free_addresses(count: usize) -> io::Result<Vec<SocketAddr>> {
    listeners(count)?.iter().map(TcpListener::local_addr).collect()
}
