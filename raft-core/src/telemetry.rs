//! Events and metrics of a node.
//!
//! - `event.rs`: the events; `events.rs` delivers them to subscribers and to the log output.
//! - `metrics.rs`: the table of what is counted and measured. To add a metric, add a row there.
//!   `metrics/node_page.rs` and `metrics/peer.rs` add values that other parts hold, such as the
//!   status.
//! - `observer.rs`: handle with which the other parts of this crate report both.
//! - `decisions.rs`: kinds of decisions that are counted.
//! - `throttle.rs`, `reachability.rs`: limits on repeated events.
//!
//! May use `error`, `runtime`, `storage`, `types`.

pub(crate) mod awaited;
mod decisions;
pub(crate) mod event;
pub(crate) mod events;
pub(crate) mod metrics;
pub(crate) mod observer;
pub(crate) mod reachability;
pub(crate) mod throttle;
