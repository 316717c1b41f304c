//! Tests of discovery with real sockets.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]

mod stages;
mod sweep;
