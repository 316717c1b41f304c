//! Backups on request and on a schedule, and new clusters from them.
//!
//! `plan.rs` is what a running node does. Plain files are kept by `schedule.rs`, which reads them.
//! Uploads and encrypted files are kept by `archive.rs`, which has only their names.

mod archive;
#[cfg(feature = "s3")]
mod bucket;
pub mod catalogue;
#[cfg(feature = "s3")]
mod credentials;
pub mod encryption;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
#[cfg(any(feature = "fuzzing", feature = "s3"))]
mod ini;
pub(crate) mod inventory;
pub mod location;
pub(crate) mod output;
pub mod plan;
pub mod request;
pub mod restore;
pub mod schedule;
pub mod source;
pub(crate) mod store;
pub mod stream;
pub mod transfer;
