//! Shared parts of the tests that run our programs as processes: those of this package and of
//! `tests/compatibility`.

#![cfg(target_os = "linux")]
#![allow(missing_docs, missing_debug_implementations, reason = "only tests use this library")]
#![allow(clippy::new_without_default, reason = "`Managers::new` changes the network")]
#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]

pub mod history;
pub mod managers;
pub mod network;
pub mod push;
pub mod registrar;
pub mod registration;
pub mod remote;
pub mod site;
pub mod terminal;
pub mod views;
pub mod ways;
