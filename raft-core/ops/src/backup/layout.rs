//! What the names in a store say about its backups, which a node may be unable to read.
//!
//! `names.rs` and `piece_names.rs` define the names, and `listing.rs` reads no more of them than a
//! task needs. Backups and pieces of the log form the chains of `history.rs`. `choice.rs` chooses
//! among several histories, and `refusal.rs` words its doubts. `plaintext.rs` says where nothing
//! may be stored without encryption.

pub(crate) mod choice;
pub(crate) mod history;
pub(super) mod listing;
pub(crate) mod names;
pub(super) mod piece_names;
pub(crate) mod plaintext;
pub(crate) mod refusal;
