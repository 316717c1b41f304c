//! Durations, their statistics, and the table that shows them.

pub(crate) mod histogram;
pub(crate) mod median;
pub(crate) mod samples;
pub(crate) mod summary;
pub(crate) mod timings;
