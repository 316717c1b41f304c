//! The relay's protocol and its client: a byte stream between two accounts that cannot reach each
//! other.
//!
//! # The life of a circuit
//!
//! 1. A manager signs a pass (`pass.rs`) with the key that it shares with the relays (`key.rs`).
//! 2. The callee computes its two homes among the relays (`access.rs`), and keeps a line to each
//!    (`line.rs`).
//! 3. The caller computes the same homes, connects and names the callee (`client.rs`, `frame.rs`).
//! 4. The relay rings the line. The callee answers on a new connection, and the relay joins both.
//!
//! # What this crate does not do
//!
//! It hides nothing from the relay, and does not prove who is at the other end: the two accounts
//! speak their own TLS (`tls.rs`) within the circuit. The relay itself is `telegraph-relay`.

mod access;
mod client;
mod error;
pub mod frame;
mod key;
mod line;
mod pass;
mod proxy;
#[cfg(test)]
mod tests;
pub mod tls;

pub use key::RelayKey;
pub use proxy::{NotAProxy, Proxy};
// The rest serves this project's own crates, and is no part of the API.
pub use {access::*, client::*, error::Error, line::*, pass::Pass};
