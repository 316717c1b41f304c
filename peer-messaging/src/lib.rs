//! Peer-to-peer messages, sent directly from one user's device to another's.
//!
//! # The life of a message
//!
//! 1. [`Messenger::compose`] assigns a permanent id, the next sequence number for the recipient,
//!    and the hash of the previous message (`model/envelope.rs`). It encrypts the message into the
//!    outbox, and returns once it is on disk: `messenger/messages.rs`, `store/delivery/outbox.rs`.
//! 2. The delivery task of the recipient wakes up: `delivery.rs`, `delivery/worker.rs`,
//!    `delivery/session.rs`. The recipient's address is known, or requested from the directory. The
//!    key that was seen first stays pinned: `model/directory.rs`, `store/people/peer.rs`.
//! 3. The task connects to that address with TLS 1.3. The other end must prove the pinned key
//!    before anything but a handshake leaves this machine: `transport/tls.rs`,
//!    `transport/connection.rs`. Both ends exchange their newest addresses, then the message is
//!    transmitted ("sent").
//! 4. The recipient's messenger authenticates the caller (`listener.rs`), checks every field
//!    (`listener/peer_server.rs`, `model/envelope.rs`), and stores the message together with its
//!    id, so that it is shown only once however often it arrives: `store/delivery/inbox.rs`. The
//!    receipt confirms that the message is on disk ("delivered"). Strangers have a small quota
//!    until they are answered or accepted, and blocked senders have none:
//!    `store/people/stranger.rs`, `messenger/contacts.rs`.
//! 5. The program that displays messages reads them with [`Messenger::unread`] and reports which
//!    were shown ([`Messenger::mark_shown`]). A receipt for each is returned to the
//!    sender as reliably as messages are delivered: `store/delivery/receipt.rs` ("read").
//!
//! Edits, deletions and reactions take the same way, and change an earlier message ([`content`],
//! `store/amendment.rs`). Each commit also keeps the search index ([`search`], `store/search.rs`)
//! and the journal that [`Messenger::updates`] follows (`store/history/journal.rs`).
//! A file is copied into the store (`store/engine/blob.rs`), and its offer is a message. Once its
//! user accepts (`store/delivery/file.rs`), the recipient fetches the chunks that it lacks
//! (`transfer.rs`).
//!
//! A recipient whose address does not answer is reached over a connection that it has opened
//! (`listener/reverse.rs`), or through a relay (`listener/lines.rs`), with the same TLS. The choice
//! is made in `delivery/route.rs`, and [`reach`] describes it.
//!
//! If the recipient is not reached, the message stays in the outbox, across restarts. Delivery is
//! retried when the recipient is reported online ([`Messenger::report_online`]), when the recipient
//! connects, and by a timer with jitter (`delivery/backoff.rs`). An address where another key
//! answers receives no part of the message.
//!
//! Data on disk is encrypted under a key that the user's password unlocks: `crypto/password.rs`,
//! `store/rows/sealer.rs`.
//!
//! # Limits of this crate
//!
//! The crate does not know how users are found: that is the task of a [`Directory`]. It manages no
//! accounts, speaks no HTTP except what gRPC needs, and displays nothing. No server stores
//! messages: if two users are never online at the same time, a message stays on the sender's
//! device.

mod config;
mod context;
mod crypto;
mod delivery;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod listener;
mod messenger;
mod model;
mod store;
mod transfer;
mod transport;

pub use config::MessengerConfig;
pub use config::clock::Clock;
pub use crypto::key::AccountKey;
pub use crypto::key::error::KeyError;
pub use crypto::key::recovery::RecoveryCode;
pub use crypto::password::{Derived, derive};
pub use crypto::safety_number::SafetyNumber;
pub use messenger::Messenger;
pub use messenger::error::{ComposeError, MessengerError};
pub use messenger::history::Cursor;
pub use model::content;
pub use model::content::MAX_TEXT_BYTES;
pub use model::conversation;
pub use model::directory::{Confirmation, Contact, Directory, DirectoryError, PinnedKey};
pub use model::event::{Event, EventStream};
pub use model::file;
pub use model::link;
pub use model::message;
pub use model::message::{
    Correspondent, DeliveryStage, Direction, Message, MessageId, NotAMessageId,
};
pub use model::order::HistoryOrder;
pub use model::reach;
pub use model::search;
pub use store::Store;
pub use store::amendment::AmendError;
pub use store::backup::{MAX_PART_BYTES, Restore};
pub use store::engine::blob::{FileReader, SealedFile};
pub use store::error::{StoreError, StoreHealth, is_disk_full};
pub use store::export::{ExportPage, Imported, Merged};
pub use store::people::stranger::MessageQuota;

#[cfg(test)]
mod tests;
