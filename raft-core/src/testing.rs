//! Test kit for applications that are built on this crate. Requires the cargo feature `testing`,
//! which belongs in `[dev-dependencies]`:
//!
//! ```toml
//! [dev-dependencies]
//! raft-core = { path = "../telegraph/raft-core", features = ["testing"] }
//! ```
//!
//! - [`MachineSuite`] tests the laws of state machines on yours. Begin here: a machine that breaks
//!   a law makes replicas diverge, and nothing else detects it.
//! - [`assert_schema`] catches an edit of your types that a node would refuse.
//! - [`Cluster`] runs real nodes in one process, and can crash and restart them. They use a
//!   [`Network`] in memory that can be cut, delayed and healed. [`ClusterPlan::start_typed`] starts
//!   one for a [`StateMachine`](crate::StateMachine), with an example.
//! - [`History`] records the replies that callers got, and checks them against the log for lost and
//!   duplicate writes and stale reads.
//! - [`Environment`] contains a node's external dependencies: the network, the log, the disk below
//!   it, the clock and the randomness. A test can replace them
//!   ([`NodeBuilder::environment`](crate::NodeBuilder::environment)).
//!
//! All random choices follow from a seed, which is printed. Set `RAFT_TEST_SEED` to repeat a run.
//!
//! The test tools panic with an explanation if a test cannot continue. This module may change
//! between versions more freely than the rest of the crate.

// May use `builder`, `config`, `error`, `node`, `runtime`, `state_machine`, `storage`,
// `transport`, `typed`, `types`.

mod cluster;
mod history;
mod memory_logs;
mod network;
mod old_rules;
mod replay;
mod schema;
mod seed;
mod seeded;
mod simulated;
mod suite;

pub use crate::node::environment::Environment;
pub use crate::runtime::clock::{SystemClock, WallClock};
#[cfg(feature = "planted-bugs")]
pub use crate::runtime::planted::PlantedBug;
pub use crate::runtime::random::{RandomSource, SystemRandom};
pub use crate::storage::log_opener::{LogOpener, OpenedLog, WalOpener};
pub use crate::testing::cluster::Cluster;
pub use crate::testing::cluster::plan::{ClusterPlan, LogKind};
pub use crate::testing::cluster::typed::TypedCluster;
pub use crate::testing::history::anomaly::{Anomaly, Shown};
pub use crate::testing::history::{Call, Done, History, Model, Summary};
pub use crate::testing::memory_logs::MemoryLogs;
pub use crate::testing::network::Network;
#[doc(hidden)]
pub use crate::testing::old_rules::keep_old_rules;
pub use crate::testing::replay::{assert_replay, assert_replay_of};
pub use crate::testing::schema::{assert_schema, assert_types};
pub use crate::testing::seeded::{SeededRandom, ShiftedClock};
pub use crate::testing::simulated::simulate_on_this_thread;
pub use crate::testing::suite::MachineSuite;
pub use crate::testing::suite::law::{BrokenLaw, Law};
pub use crate::transport::{Acceptor, AnyConnection, Connection, Tcp, Transport};

pub use raft_core_base::disk::sim::{Crash, DiskOp, Fault, Flaw, Random, SimDisk};
pub use raft_core_base::disk::{Disk, DiskEntry, DiskFile, DiskLock, Space};
pub use raft_core_base::log::{
    Durable, LogPosition, LogState, LogStats, LogStore, PAYLOAD_MAX_BYTES, POINTER_MAX_BYTES,
    Record,
};
