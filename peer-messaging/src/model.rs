//! Messages, conversations and contacts, as plain values.

pub mod content;
pub mod conversation;
pub(crate) mod directory;
pub(crate) mod envelope;
pub(crate) mod event;
pub mod file;
pub mod link;
pub mod message;
pub(crate) mod order;
pub(crate) mod progress;
pub mod reach;
pub mod search;
pub(crate) mod time;
