//! Measurements for one other member.

use raft_core_base::metrics::histogram::{Histogram, STEP};
use raft_core_base::metrics::{Gauge, Page};

/// Measurements for one other member.
#[derive(Debug)]
pub(crate) struct PeerMetrics {
    /// Time from handing an append request to the connection until the member confirms that the
    /// entries are on its disk.
    pub(crate) replicate: Histogram,
    /// Number of append requests in flight.
    pub(crate) under_way: Gauge,
    /// 1 if the member last reported low disk space.
    pub(crate) low_disk: Gauge,
    /// 1 while the member answers.
    pub(crate) reachable: Gauge,
}

impl Default for PeerMetrics {
    fn default() -> PeerMetrics {
        PeerMetrics {
            replicate: Histogram::new(&STEP),
            under_way: Gauge::default(),
            low_disk: Gauge::default(),
            reachable: Gauge::default(),
        }
    }
}

/// Reads one value of a member.
type Value = fn(&PeerMetrics) -> u64;

/// Writes the measurements for all members, each with its labels.
pub(crate) fn expose<'a>(
    page: &mut Page,
    peers: impl Iterator<Item = (String, &'a PeerMetrics)> + Clone,
) {
    let help = "Latency from sending an append to a member until it is durable there.";
    for (label, peer) in peers.clone() {
        page.metric("replicate_seconds", &label, help, &peer.replicate);
    }
    let gauges: [(&str, &str, Value); 3] = [
        ("appends_under_way", "Append requests a member has not answered yet.", |peer| {
            peer.under_way.get()
        }),
        ("peer_low_disk", "1 when a member last said that its disk is low.", |peer| {
            peer.low_disk.get()
        }),
        ("peer_reachable", "1 while a member answers calls.", |peer| peer.reachable.get()),
    ];
    for (name, help, value) in gauges {
        for (label, peer) in peers.clone() {
            page.gauge(name, &label, help, value(peer));
        }
    }
}
