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
//!
//! All random choices follow from a seed, which is printed. Set `RAFT_TEST_SEED` to repeat a run.
//!
//! The test tools panic with an explanation if a test cannot continue. This module may change
//! between versions more freely than the rest of the crate.

// May use `config`, `error`, `node`, `runtime`, `state_machine`, `storage`, `transport`,
// `typed`, `types`.

mod cluster;
mod history;
pub(crate) mod memory_logs;
mod network;
pub(crate) mod replay;
mod schema;
mod seed;
pub(crate) mod seeded;
pub(crate) mod simulated;
mod suite;

pub use crate::testing::cluster::Cluster;
pub use crate::testing::cluster::plan::{ClusterPlan, LogKind};
pub use crate::testing::cluster::typed::TypedCluster;
pub use crate::testing::history::anomaly::{Anomaly, Shown};
pub use crate::testing::history::{Call, Done, History, Model, Summary};
pub use crate::testing::network::Network;
pub use crate::testing::replay::assert_replay;
pub use crate::testing::schema::{assert_schema, assert_types};
pub use crate::testing::suite::MachineSuite;
pub use crate::testing::suite::law::{BrokenLaw, Law};

pub use raft_core_base::disk::sim::{Crash, DiskOp, Fault, Flaw, Random, SimDisk};
pub use raft_core_base::disk::{Disk, DiskEntry, DiskFile, DiskLock, Space};
