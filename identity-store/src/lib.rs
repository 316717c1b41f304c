//! The replicated account directory: usernames and their keys, sessions, addresses and presence.
//!
//! # The life of a command
//!
//! 1. A manager fills a [`Command`] with everything that is random or secret, already hashed, and
//!    encodes it: `model/command.rs`, `model/command/wire.rs`. raft-core replicates the bytes.
//! 2. Every replica passes committed entries to [`IdentityStore`], a state machine: `store.rs`.
//! 3. The rules decode and check each entry: `apply.rs`, and one file for each kind of command in
//!    `apply/`. The outcome depends on the state and the entry alone. Signed statements are trusted
//!    for their signatures alone. A refused command gets a reply and changes nothing.
//! 4. The rules read and change records and indexes through `tables/lookup.rs` and
//!    `apply/account_writer.rs`, on an overlay, so that each command of a batch sees the changes of
//!    earlier ones: `tables/overlay.rs`. Records are defined in `model/account.rs` and
//!    `model/session.rs`, encoded by `tables/record.rs`, and stored under the keys of
//!    `tables/keys.rs`.
//! 5. The changes of the batch and the engine's records are committed as one atomic batch on one
//!    tree: `view.rs`, `view/tree.rs`, `database.rs`. Then the replies are returned:
//!    `model/reply.rs`.
//! 6. Callers read the result through [`IdentityReader`]: `reader.rs`. Sessions in use are kept in
//!    memory (`view/session_cache.rs`), and the leader follows presence (`view/presence_feed.rs`).
//!
//! # The view is never the source of truth
//!
//! The source of truth is raft-core's log and its snapshots. The view is verified
//! (`tables/checksum.rs`, `view/audit.rs`) at start, or range by range before its first use
//! (`tables/ranges.rs`, `view/unverified.rs`). A view that does not open, has lost data, is
//! inconsistent or failed before is set aside for an empty one (`view/data_dir.rs`), and the engine
//! rebuilds it. `snapshot.rs` defines the contents of a snapshot. It is written from a
//! point-in-time view of the state while commits continue (`store/snapshot_view.rs`,
//! `view/pre_images.rs`). `tables/digest.rs` compares replicas. A restore (`tables/indexes.rs`) or
//! a compaction (`view/compaction.rs`) fills new files, and the old ones are deleted
//! (`view/generation.rs`).
//!
//! # Limits of this crate
//!
//! The crate reads no clock, generates no random numbers, hashes no passwords, opens no sockets,
//! and depends on neither HTTP nor gRPC. It never sees a password, a session token, a secret key or
//! a message.

mod apply;
mod database;
mod error;
mod model;
mod reader;
mod snapshot;
mod store;
mod tables;
#[cfg(test)]
mod tests;
mod view;

#[cfg(any(test, feature = "memory"))]
pub use database::memory::MemoryDatabase;
pub use error::{SnapshotError, StoreError};
pub use model::account::{Account, Device, MAX_ADDRESSES, MAX_DEVICE_NAME, Presence};
pub use model::command::{
    AdminAction, Command, MAX_TRANSITIONS, MalformedCommand, PresenceTransition, SessionSelector,
};
pub use model::password_hash::PasswordHash;
pub use model::reply::{MalformedReply, Rejection, RejectionReason, Reply};
pub use model::session::{Session, SessionEnd};
pub use model::trust_command::{RECOVERABLE_MS, TrustCommand};
pub use reader::trust::KeyLogPage;
pub use reader::{IdentityReader, ViewSize};
pub use snapshot::accounts_in_snapshot;
pub use store::IdentityStore;
pub use tables::lookup::Counts;
pub use view::session_cache::SessionOwner;
