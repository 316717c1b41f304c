//! The parts of raft-core that need neither a network nor an asynchronous runtime. Telegraph's
//! programs use them too.
//!
//! **This crate is internal**, and any release may change it. Use `raft-core`, which re-exports
//! what a service needs.
//!
//! - [`disk`]: the disk as a trait, real and simulated, and atomic replacement of files.
//! - `log`: the write-ahead log. Only nodes link it, with the feature of that name.
//! - `memory`: the memory of the machine or container, with the feature `sysinfo`.
//! - [`metrics`]: counters, gauges and histograms for Prometheus.
//! - [`input`]: parsers for what people type or paste.

pub mod disk;
pub mod input;
#[cfg(feature = "log")]
pub mod log;
#[cfg(feature = "sysinfo")]
pub mod memory;
pub mod metrics;
