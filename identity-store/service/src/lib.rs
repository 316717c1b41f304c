//! Identity manager: the replicated directory of accounts, with presence, behind REST, gRPC and UDP
//! discovery. Managers never see a message.
//!
//! # Embedding a manager
//!
//! This runs the first of three managers, with the files of `telegraph-manager certs init`:
//!
//! ```no_run
//! use raft_core::membership::Member;
//! use telegraph_service::{Manager, ManagerConfig, certs};
//!
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! let mut config = ManagerConfig::default();
//! config.node.node_id = 1;
//! config.node.data_dir = "data".into();
//! config.node.listen = "0.0.0.0:7000".parse()?;
//! config.node.tls = Some(certs::Files::of("certs".as_ref()).read()?);
//! for id in 1..=3 {
//!     let [address, service_address] = [7000, 8000].map(|port| format!("manager-{id}:{port}"));
//!     config.node.members.push(Member { id, address, service_address, ..Member::default() });
//! }
//! let manager = Manager::bind(config).await?;
//! tokio::select! {
//!     reason = manager.join() => eprintln!("{reason}"),
//!     _ = tokio::signal::ctrl_c() => {}
//! }
//! manager.shutdown().await?;
//! # Ok(()) }
//! ```
//!
//! The commands of `telegraph-manager`, such as `status` and `backup`, work on its data directory.
//! People need an invitation from `account invite`, unless you change `config.registration`.
//! Log targets begin with `telegraph_manager` or `raft_core`.
//!
//! # The life of a request that changes something
//!
//! 1. A connection gets a slot and speaks TLS, in the listener of `raft-core-ops`.
//! 2. `edge/middleware.rs` gives the request an id, counts it and enforces its limits. The table in
//!    `edge/routes.rs` defines who may call what.
//! 3. A handler in `edge/rest.rs` reads the request into validated values (`edge/extract.rs`,
//!    `edge/convert.rs`), or refuses it. The session is looked up first (`api/sessions.rs`).
//! 4. `api.rs` and its files check the request again against the newest state, hash passwords
//!    (`api/passwords.rs`), build a command of identity-store and propose it to raft-core's node.
//! 5. The reply returns the same way. The table in `edge/problem.rs` turns a refusal into a problem
//!    document. The request counts towards the limits until its answer has been sent.
//!
//! A heartbeat takes another path and writes nothing: see `presence.rs`.
//!
//! # What this crate does not do
//!
//! This crate decides nothing that replicas must agree on. `apply` of identity-store does, and it
//! repeats the checks that are made here. The crate never handles messages between users, and
//! stores none of their secrets except bcrypt hashes. For leases and its own logs, it trusts only
//! its own clock.

mod admin;
mod api;
pub mod certs;
mod clock;
mod config;
mod edge;
#[cfg(feature = "fuzzing")]
mod fuzzing;
#[doc(hidden)]
pub mod internal;
mod limits;
mod log_target;
#[allow(missing_docs, reason = "only `internal` shows it")]
mod operator;
mod presence;
mod server;
mod storage;
mod telemetry;
#[cfg(feature = "testing")]
pub mod testing;

pub use config::{BackupSchedule, Backups, ConfigError, ManagerConfig, RegistrationPolicy, relays};
pub use limits::limiter::LoginLimit;
pub use raft_core_ops::internal::certs::tls::TlsError;
pub use server::Manager;
pub use server::error::ManagerError;
