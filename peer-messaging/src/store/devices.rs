//! What follows when somebody has a new device (`handover.rs`) or a new key (`succession.rs`,
//! `misdelivery.rs`).

pub(crate) mod handover;
pub(super) mod misdelivery;
pub(super) mod succession;
