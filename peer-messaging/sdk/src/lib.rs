//! Telegraph client: one profile for one user, with messages sent directly to the recipient.
//!
//! # The life of a sent message, as far as this crate goes
//!
//! 1. `telegraph send bob hello` is parsed into arguments (`cli.rs`) and then into a request
//!    (`request.rs`), which `perform.rs` executes. If `telegraph run` holds the profile, the
//!    request goes through its socket (`control.rs`). Otherwise this process opens the profile
//!    itself (`profile.rs`): locked, closed to other users, with its secrets sealed
//!    (`profile/vault.rs`).
//! 2. The password opens the account (`client/enrol.rs` → `account.rs`): the key that signs.
//! 3. [`client::Client::go_online`] (`client/presence.rs`) opens a listener for other clients,
//!    signs the address and announces it to managers and contacts. Heartbeats keep the lease
//!    (`presence.rs`).
//! 4. [`client::Client::send`] (`client/messages.rs`) puts the message into the messenger's outbox.
//!    From there on, peer-messaging handles it.
//! 5. The messenger looks up bob's address (`directory.rs`). Any manager may answer (`managers.rs`,
//!    one attempt is `managers/endpoint.rs`). The answer is believed only as far as bob signed it
//!    (`person.rs`), and at first contact only if enough managers give the same one.
//! 6. When a heartbeat's answer shows that bob is back online, the messenger tries again.
//! 7. The outcome is printed (`output.rs`), with text of other users made safe for the terminal
//!    (`escape.rs`).
//!
//! # What this crate does not do
//!
//! It neither delivers nor stores messages (peer-messaging does), and contains no consensus code.
//! It accepts no manager without the trusted authority ([`trust`]), takes no password from an
//! argument ([`password`]), and stores no secret unencrypted. `web.rs`, `chat.rs` and `prompt.rs`
//! are user interfaces, not interfaces for programs: those use the socket (`docs/interface.md`),
//! `--json`, or this library.

mod account;
pub mod client;
mod deprecated;
mod directory;
pub mod error;
pub mod event;
#[doc(hidden)]
pub mod local_file;
pub mod options;
mod presence;
pub mod profile;
pub mod trust;

#[doc(hidden)]
pub use account::unix_ms;
pub use account::{password, session};
pub use directory::{managers, person};
/// Crate of the messenger that [`client::Client::messenger`] returns, with its message types.
pub use peer_messaging as messaging;
#[doc(hidden)]
pub use presence::port_mapping::PortMapping;
/// Crate of the names and replies in this crate's functions.
pub use telegraph_proto as proto;
