//! External dependencies of a node, all replaceable in one place.
//!
//! | dependency | default | alternative |
//! |---|---|---|
//! | [`Transport`], `transport.rs` | TCP | the in-memory network of `testing/network.rs` |
//! | [`LogOpener`], `storage/log_opener.rs` | the write-ahead log | `MemoryLog` |
//! | [`Disk`] | std's files | `raft_core_base::disk::sim::SimDisk` |
//! | [`WallClock`], `runtime/clock.rs` | the system's | one that is wrong, `testing/seeded.rs` |
//! | [`RandomSource`], `runtime/random.rs` | the system's | a seeded one, `testing/seeded.rs` |
//! | monotonic time | tokio's | tokio's, paused or simulated |
//! | openraft's runtime and randomness | tokio | one alias, `consensus/adapter/runtime.rs` |
//!
//! A whole cluster repeats exactly if it also runs on one thread, in virtual time, and with seeded
//! randomness of the operating system (`runtime/blocking.rs`, `testing/simulated.rs`): the program
//! in `raft-core/sim` does that. It does not cover the files of the state machine and the cached
//! addresses of discovery, which are always on the machine's disk, and TLS, which takes
//! its randomness from its own library.

#![cfg_attr(
    not(feature = "testing"),
    allow(unreachable_pub, reason = "public with the feature `testing`")
)]

use std::sync::Arc;

use raft_core_base::disk::{Disk, RealDisk};

use crate::runtime::clock::{SystemClock, WallClock};
use crate::runtime::random::{RandomSource, SystemRandom};
use crate::storage::log_opener::{LogOpener, WalOpener};
use crate::transport::{Tcp, Transport};

/// External dependencies of a node; by default the real ones. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Environment {
    /// Connects and listens.
    pub transport: Arc<dyn Transport>,
    /// Holds the data directory: identity, snapshots and reserve. The log is opened by `logs`.
    pub disk: Arc<dyn Disk>,
    /// Opens the log.
    pub logs: Arc<dyn LogOpener>,
    /// Returns the time of day.
    pub clock: Arc<dyn WallClock>,
    /// Generates random bytes.
    pub random: Arc<dyn RandomSource>,
}

impl Default for Environment {
    fn default() -> Environment {
        Environment {
            transport: Arc::new(Tcp),
            disk: Arc::new(RealDisk),
            logs: Arc::new(WalOpener::new(Arc::new(RealDisk))),
            clock: Arc::new(SystemClock),
            random: Arc::new(SystemRandom),
        }
    }
}
