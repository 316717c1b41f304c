//! Appends, votes and heartbeats between this node's engine and those of the other members.

#![expect(clippy::result_large_err, reason = "openraft prescribes the error of a call")]

pub(crate) mod append_in;
mod append_out;
pub(crate) mod append_stream;
mod commit_delay;
pub(crate) mod network;
pub(crate) mod peer;
mod seed;
mod send_snapshot;
