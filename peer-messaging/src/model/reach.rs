//! Ways on which people are reached, and what stands in the way.

pub use telegraph_circuit::{Access, NotAProxy, Proxy};

/// Way of the messages between two people. It is encrypted from end to end in any case.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Path {
    /// A connection between the two devices, whichever has opened it.
    Direct,
    /// A circuit through a relay.
    Relayed,
}

/// Reason why a person was not reached. In every case, their addresses gave no answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Obstacle {
    /// The directory does not say that they are online.
    Away,
    /// The person is online, and this messenger has no relay.
    NoRelay,
    /// The person is online, but does not answer at their relays. Their program may use none.
    NotAtRelay,
    /// The person's relays do not answer.
    RelayDown,
    /// The person's relays are at a limit, or do not take our pass.
    RelayRefused,
}

/// Relay at which this messenger waits for callers.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Home {
    /// Address of the relay, `host:port`.
    pub address: String,
    /// Whether callers get through now.
    pub is_connected: bool,
    /// Reason for the last failure. `None` while connected, and at the first attempt.
    pub problem: Option<String>,
}
