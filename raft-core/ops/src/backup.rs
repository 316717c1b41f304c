//! Backups on request and on a schedule, and new clusters from them.

pub mod catalogue;
pub mod location;
pub mod request;
pub mod restore;
pub mod schedule;
pub mod stream;
pub mod transfer;
