//! What is on its way: incoming and outgoing messages (`inbox.rs`, `outbox.rs`), read receipts
//! (`receipt.rs`), and offers of files (`file.rs`).

pub(crate) mod file;
pub(crate) mod inbox;
pub(crate) mod outbox;
pub(super) mod receipt;
