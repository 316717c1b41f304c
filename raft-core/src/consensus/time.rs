//! Log time.
//!
//! - `log_clock.rs`: the clock that each member keeps.
//! - `clocks.rs`: the voters' clocks, and the time that they agree on.
//! - `log_time.rs`: how a leader sets the clock, and stamps commands with it.
//! - `serving.rs`: since when the leader has served, so that an outage ages no key.

pub(crate) mod clocks;
pub(crate) mod log_clock;
pub(crate) mod log_time;
pub(crate) mod serving;
