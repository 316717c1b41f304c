//! State that page and screen share.

pub(crate) mod journal;
pub mod online;
pub mod query;
pub mod rich_text;
pub mod timeline;
