//! Exports and backups. All functions block.

pub mod backup;
mod container;
pub(crate) mod export;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod html;
