//! Shares of what all callers use.

pub(crate) mod fair_queue;
pub(crate) mod limiter;
pub(crate) mod system;
