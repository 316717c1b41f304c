//! Care of the data directory.

pub(crate) mod compaction;
pub mod data_dir;
