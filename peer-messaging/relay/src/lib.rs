//! A relay: joins two people who cannot reach each other, and copies their own TLS.
//!
//! ```no_run
//! use telegraph_relay::{Relay, RelayConfig, RelayKey};
//!
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! let key = RelayKey::read("certs/relay.key".as_ref())?;
//! let relay = Relay::bind(RelayConfig::default(), &key)?;
//! tokio::signal::ctrl_c().await?;
//! relay.shutdown().await;
//! # Ok(()) }
//! ```
//!
//! # The life of a connection
//!
//! 1. It gets one of the few slots for strangers (`server.rs`), proves an account's key and shows
//!    that account's pass (`connection.rs`), which no newer login has outdated (`accounts.rs`).
//! 2. As a line, it then carries pings and rings (`line.rs`).
//! 3. As a call, it rings the callee's line (`rings.rs`) and waits for the answering connection.
//!    The two become a circuit (`circuit.rs`), whose bytes take turns with others (`pace.rs`).
//!
//! # What this crate does not do
//!
//! It opens no connection, writes no file, and logs no account and no client's address. It knows
//! neither managers nor other relays, and nothing of the protocol within a circuit.

mod accounts;
mod circuit;
mod config;
mod connection;
mod line;
mod metrics;
mod operations;
mod pace;
mod rings;
mod server;
mod state;
#[cfg(test)]
mod tests;

pub use config::{RelayConfig, RelayError};
pub use server::Relay;
pub use telegraph_circuit::RelayKey;
