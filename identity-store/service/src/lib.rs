//! Identity manager: the replicated directory of accounts, with presence, behind REST, gRPC and UDP
//! discovery. Managers never see a message.
//!
//! # The life of a request that changes something
//!
//! 1. A connection gets a slot and speaks TLS (`edge/listener.rs`, `tls.rs`).
//! 2. `edge/middleware.rs` gives the request an id, counts it and enforces its limits. The table in
//!    `edge/routes.rs` defines who may call what.
//! 3. A handler in `edge/rest.rs` reads the request into validated values (`edge/extract.rs`,
//!    `edge/convert.rs`), or refuses it. The session is looked up first (`api/sessions.rs`).
//! 4. `api.rs` and its files check the request again against the newest state, hash passwords
//!    (`passwords.rs`), build a command of identity-store and propose it to raft-core's node.
//! 5. The reply returns the same way. The table in `edge/problem.rs` turns a refusal into a problem
//!    document. The request counts towards the limits until its answer has been sent
//!    (`edge/response_body.rs`).
//!
//! A heartbeat takes another path and writes nothing: see `presence.rs`.
//!
//! # What this crate does not do
//!
//! This crate decides nothing that replicas must agree on. `apply` of identity-store does, and it
//! repeats the checks that are made here. The crate never handles messages between users, and
//! stores none of their secrets except bcrypt hashes. For leases and its own logs, it trusts only
//! its own clock.

pub mod admin;
mod api;
pub mod certs;
mod clock;
mod config;
mod deprecated;
mod edge;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
mod limits;
#[doc(hidden)]
pub mod operator;
mod presence;
mod server;
mod storage;
pub mod telemetry;
#[cfg(feature = "testing")]
pub mod testing;

pub use certs::tls::TlsError;
pub use clock::unix_ms;
pub use config::{BackupSchedule, ConfigError, ManagerConfig, RegistrationPolicy};
#[doc(hidden)]
pub use deprecated::*;
pub use edge::probe;
pub use edge::problem::ProblemKind;
pub use edge::route::{Access, Route};
pub use edge::routes::routes;
pub use edge::schema::Schema;
pub use limits::limiter::LoginLimit;
pub use server::Manager;
pub use server::error::ManagerError;
pub use storage::data_dir;
pub use telemetry::troubleshooting;
