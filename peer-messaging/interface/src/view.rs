//! State that page and screen share.

pub mod online;
pub mod rich_text;
pub mod timeline;
