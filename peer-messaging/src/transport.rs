//! Authenticated connections between two peers.

pub(crate) mod connection;
pub(crate) mod monitored_stream;
pub(crate) mod paths;
pub(crate) mod tls;
pub(crate) mod ways_back;
