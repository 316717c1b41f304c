//! Backups on request and on a schedule, and new clusters from them.
//!
//! `plan.rs` is what a running node does. Plain files are kept by `schedule.rs`, which reads them.
//! Uploads and encrypted files are kept by `archive.rs`, which has only their names.
//! `log_archive.rs` adds pieces of the log between them, which form the chains of `history.rs`.
//!
//! To restore a moment, `shelf.rs` chooses a backup, and `rewind.rs` joins it with its pieces into
//! an ordinary backup. `trial.rs` loads one into a temporary node.

#[cfg(feature = "s3")]
mod answer;
mod archive;
#[cfg(feature = "s3")]
mod bucket;
pub mod bundle;
pub mod catalogue;
#[cfg(feature = "s3")]
mod credentials;
#[cfg(feature = "s3")]
mod download;
pub mod encryption;
mod findings;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
pub(crate) mod history;
#[cfg(any(feature = "fuzzing", feature = "s3"))]
mod ini;
pub(crate) mod inventory;
pub mod location;
mod log_archive;
pub mod moment;
pub(crate) mod output;
mod piece;
pub mod plan;
pub mod request;
pub mod restore;
pub mod rewind;
pub mod schedule;
pub(crate) mod shelf;
pub mod source;
pub(crate) mod store;
pub mod stream;
pub mod transfer;
pub mod trial;
