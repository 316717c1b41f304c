//! Care of the data directory.

pub(crate) mod compaction;
pub mod data_dir;
pub(crate) mod verification;
