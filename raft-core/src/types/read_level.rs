//! Consistency levels of reads, which remote clients use too.

pub use raft_core_wire::read_level::ReadLevel;
