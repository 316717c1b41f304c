//! Tests of the remote client, with scripted members and with real ones.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on says so by panicking")]

mod calls;
mod distance;
mod large_replies;
mod names;
mod overload;
mod packing;
mod queries;
mod real_member;
mod tls;
mod types;
