//! Exports and backups. All functions block.

pub mod backup;
mod container;
pub mod export;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod html;
