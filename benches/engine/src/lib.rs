//! What the benches of raft-core share.
//!
//! # The life of a figure
//!
//! 1. A [`Cluster`] (`cluster.rs`) starts members in this process. As on separate machines, each
//!    has its own directory, log and port, and uses mutual TLS.
//! 2. Commands go to the leader ([`propose`]). A [`Counter`], which does almost no work, applies
//!    them, so that consensus is measured.
//! 3. [`Disk`] (`disk.rs`) and [`round_trips`] measure the unavoidable cost of any durable or
//!    replicated system, in the same run.
//! 4. All durations go into the [`Histogram`] of a [`Timings`] (`figures.rs`), without those of
//!    criterion's warm-up ([`Samples`]).
//! 5. A [`Summary`] prints both side by side.
//!
//! The resource [`Usage`] (`usage.rs`) of a process is read from the kernel.
//!
//! Members in one process share processors and one disk, so the figures compare versions of this
//! code on one machine and do not predict the performance of three.

mod cluster;
mod disk;
mod figures;
mod usage;

use mimalloc::MiMalloc;

pub use cluster::counter::Counter;
pub use cluster::echo::round_trips;
pub use cluster::link::{Link, ROUND_TRIPS};
pub use cluster::load::propose;
pub use cluster::{Cluster, Plan, start_counter_in_memory};
pub use disk::{Disk, data_folder};
pub use figures::histogram::Histogram;
pub use figures::median::median;
pub use figures::samples::{SAMPLES, Samples, is_measured};
pub use figures::summary::{Bound, Summary};
pub use figures::timings::{Timings, at_once};
pub use usage::{Usage, anonymous_bytes, bytes_fetched, bytes_read, forget_peak};

/// Allocator of the managers, used by all benches and programs here.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;
