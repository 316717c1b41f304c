//! How much work a leader takes on, and what its callers are told.
//!
//! - `in_flight.rs`: the limits of accepted commands. `pace.rs` has the estimate for them.
//! - `rounds.rs`: lets concurrent proposals leave together.
//! - `outbox.rs`: bounds the replies that remote callers have not read.
//! - `outcome.rs`, `refusal.rs`: the results of a proposal.

pub(crate) mod in_flight;
pub(crate) mod outbox;
pub(crate) mod outcome;
pub(crate) mod pace;
pub(crate) mod refusal;
pub(crate) mod rounds;
