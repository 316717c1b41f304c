//! Authenticated connections between two peers.

pub(crate) mod connection;
pub(crate) mod monitored_stream;
pub(crate) mod tls;
