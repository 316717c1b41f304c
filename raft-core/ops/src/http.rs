//! The HTTP listener, whose slots no caller can use up.

pub mod client_threads;
pub mod connection;
pub mod listener;
pub mod refused_body;
pub mod response_body;
mod system;
