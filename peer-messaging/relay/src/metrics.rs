//! Leaf: counters, and the refusals that they count.

use raft_core_base::metrics::{Counter, CounterFamily, Page};
use telegraph_proto::relay::Outcome;

/// Reason for which a connection is refused: its label in metrics, and the client's verdict.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Refusal(pub(crate) &'static str, pub(crate) Outcome);

impl Refusal {
    pub(crate) const NO_HELLO: Self = Self("no_hello", Outcome::Unsupported);
    pub(crate) const UNSUPPORTED: Self = Self("unsupported", Outcome::Unsupported);
    pub(crate) const BAD_PASS: Self = Self("bad_pass", Outcome::BadPass);
    pub(crate) const EXPIRED: Self = Self("expired", Outcome::Expired);
    pub(crate) const REPLACED: Self = Self("replaced", Outcome::Replaced);
    pub(crate) const AWAY: Self = Self("away", Outcome::Away);
    pub(crate) const FULL: Self = Self("full", Outcome::Busy);
    pub(crate) const ACCOUNT_CIRCUITS: Self = Self("account_circuits", Outcome::Busy);
    pub(crate) const ACCOUNT_CALLS: Self = Self("account_calls", Outcome::Busy);
    pub(crate) const RINGS: Self = Self("rings", Outcome::Busy);

    const ALL: [Self; 10] = [
        Self::NO_HELLO,
        Self::UNSUPPORTED,
        Self::BAD_PASS,
        Self::EXPIRED,
        Self::REPLACED,
        Self::AWAY,
        Self::FULL,
        Self::ACCOUNT_CIRCUITS,
        Self::ACCOUNT_CALLS,
        Self::RINGS,
    ];
}

#[derive(Debug)]
pub(crate) struct Metrics {
    pub(crate) circuits: Counter,
    pub(crate) bytes: Counter,
    pub(crate) refused: CounterFamily,
    pub(crate) delayed: CounterFamily,
    pub(crate) silent: CounterFamily,
}

impl Metrics {
    pub(crate) fn new() -> Self {
        Self {
            circuits: Counter::default(),
            bytes: Counter::default(),
            refused: CounterFamily::new("reason", &Refusal::ALL.map(|refusal| refusal.0)),
            delayed: CounterFamily::new("rate", &["account", "total"]),
            silent: CounterFamily::new("kind", &["line", "circuit"]),
        }
    }

    pub(crate) fn write(&self, page: &mut Page) {
        page.metric(
            "circuits_total",
            "",
            "Circuits that the called client accepted.",
            &self.circuits,
        );
        page.metric("bytes_total", "", "Bytes relayed through circuits.", &self.bytes);
        page.metric("refused_total", "", "Connections that were refused.", &self.refused);
        page.metric("delayed_total", "", "Times that a rate limit delayed traffic.", &self.delayed);
        page.metric("silent_total", "", "Connections closed by the idle timeout.", &self.silent);
    }
}
