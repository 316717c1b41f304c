//! The application's state machine, as the engine calls it.
//!
//! - `worker.rs`: runs it on its own thread.
//! - `attached.rs`: connects it to its node.
//! - `preload.rs`: loads a snapshot while it arrives.

pub(crate) mod attached;
pub(crate) mod preload;
pub(crate) mod worker;
