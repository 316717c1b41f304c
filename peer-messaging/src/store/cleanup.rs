//! What leaves the store: whole conversations (`deletion.rs`), old messages (`retention.rs`),
//! disappearing ones (`time.rs`), and unused space (`space.rs`).

pub(super) mod deletion;
pub(super) mod retention;
pub(super) mod space;
pub(super) mod time;
