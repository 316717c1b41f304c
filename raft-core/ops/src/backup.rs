//! Backups on request and on a schedule, and new clusters from them.
//!
//! `plan.rs` is what a running node does. Plain files are kept by `schedule.rs`, which reads them.
//! Uploads and encrypted files are kept by `archive.rs`, which has only their names.
//! `log_archive.rs` adds pieces of the log between them, which form the chains of `history.rs`.
//! Both write only to a history that `continuity.rs` has checked, and `retention.rs` deletes the
//! old pieces. `listing.rs` reads no more names than a task needs. `plain.rs` says where nothing
//! may be stored without encryption.
//!
//! To restore a moment, `choice.rs` chooses the history, `shelf.rs` a backup in it, and `rewind.rs`
//! joins that with its pieces into an ordinary backup, once `pasts.rs` has found that they agree.
//! `trial.rs` loads one into a temporary node. Before a restore or a recovery, `reach.rs` says
//! whether the archive has more.

#[cfg(feature = "s3")]
mod answer;
mod archive;
#[cfg(feature = "s3")]
mod bucket;
pub mod bundle;
pub mod catalogue;
pub(crate) mod choice;
mod continuity;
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
mod listing;
pub mod location;
mod log_archive;
mod log_lister;
mod loose;
pub mod moment;
pub(crate) mod output;
mod pasts;
mod piece;
pub(crate) mod plain;
pub mod plan;
pub mod reach;
pub(crate) mod refusal;
pub mod request;
pub mod restore;
mod retention;
pub mod rewind;
pub mod schedule;
pub(crate) mod shelf;
pub mod source;
pub(crate) mod store;
pub mod stream;
pub mod transfer;
pub mod trial;
