//! Consistency levels of reads, which remote clients use too.

pub use raft_core_types::read_level::ReadLevel;
