//! Commands, the local socket and texts: what the command line, the page and the screen share.
//!
//! [`perform`] answers a request in this process, and [`serve`] answers those of other processes,
//! so that `telegraph` commands, also `chat`, work beside a bot. `docs/messenger/socket-api.md`
//! describes the requests.
//!
//! # Parts
//!
//! Each imports only from the rows below it, and all stand on [`telegraph_sdk`].
//!
//! | module | content |
//! |---|---|
//! | `opening` | taking a profile |
//! | `socket` | the local socket, its events, and screens that attach to it |
//! | `view` | the state that user interfaces draw |
//! | `commands` | requests, with their execution and results |
//! | `archive`, `config` | exports and backups; the profile's `config.toml` |
//! | `output` | parts of results as text |
//! | `picture` | small copies of pictures, and photos without their location |
//! | `response` | errors and parts of results as JSON |
//! | `text` | languages, times and escaping |
//!
//! **This crate is internal**, and its Rust types grow with each command. The stable form of
//! requests and results is their JSON.

#![expect(missing_docs, reason = "comments on many of these types would become part of the schema")]

pub mod archive;
pub mod commands;
pub mod config;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod log_target;
mod memory;
pub mod opening;
pub mod output;
pub mod picture;
pub mod response;
pub mod socket;
pub mod text;
pub mod view;

use serde_json::Value;
use telegraph_sdk::client::Client;

#[doc(inline)]
pub use crate::response::command_error::CommandError;
use crate::socket::control::{self, ControlServer};
#[doc(inline)]
pub use crate::text::language::Language;

/// Performs a request such as `{"command":"status"}`, and returns what the socket would give as
/// `ok` or `err`. Events follow `subscribe` only on the socket.
pub async fn perform(client: &Client, request: Value) -> Result<Value, CommandError> {
    let response = control::answer(client, serde_json::from_value(request)).await?;
    serde_json::to_value(response).map_err(|error| CommandError::output(&error.into()))
}

/// Serves the socket of an unlocked client while `work` runs, and returns the result of that. Fails
/// if the socket cannot be created. The page and the screen serve it themselves.
pub async fn serve<T>(client: &Client, work: impl Future<Output = T>) -> std::io::Result<T> {
    let server = ControlServer::bind(client.clone(), client.directory())?;
    let _if_dropped = server.stop.clone().drop_guard();
    let outcome = work.await;
    server.shutdown().await;
    Ok(outcome)
}
