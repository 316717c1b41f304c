//! Telegraph for bots and other clients: an account, the directory and a running messenger.
//!
//! 1. [`Client::open`] takes a profile, which one process holds at a time. It believes only
//!    managers of the authority in [`Trust`].
//! 2. [`Client::register`] creates the account, and [`Client::login`] a session. Later starts need
//!    only [`Client::unlock`], which asks no manager.
//! 3. [`Client::go_online`] listens for other clients, and announces the signed address.
//! 4. [`Client::send`] stores a message, which [`messaging`] delivers directly to its recipient.
//!    The [`managers`] give the address, believed only as far as its [`person`] has signed it.
//! 5. [`Client::inbox`] returns incoming messages, and [`Client::reply_once`] answers them.
//!    [`Client::messenger`] has the rest: edits, files, contacts and search.
//!
//! `docs/messenger/sdk.md` has the set-up and the limits of this example:
//!
//! ```no_run
#![doc = include_str!("../examples/echo.rs")]
//! ```

mod account;
pub mod client;
mod directory;
pub mod error;
pub mod event;
mod exit_code;
#[cfg(feature = "fuzzing")]
mod fuzzing;
#[doc(hidden)]
pub mod internal;
mod local_file;
mod log_target;
pub mod options;
mod presence;
mod profile;
mod system;
pub mod trust;

pub use account::{password, session};
pub use directory::{managers, person};
pub use event::keys;
/// Crate of the messenger that [`client::Client::messenger`] returns, with its message types.
pub use peer_messaging as messaging;
/// Crate of the names and replies in this crate's functions.
pub use telegraph_proto as proto;

pub use account::password::Password;
pub use client::Client;
pub use client::inbox::{Inbox, Reply};
pub use error::ClientError;
pub use event::ClientEvent;
pub use options::Options;
pub use peer_messaging::content::NewMessage;
pub use peer_messaging::message::{Message, MessageId, MessageKind};
pub use telegraph_proto::account::Username;
pub use trust::Trust;
