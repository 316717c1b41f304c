//! Measurements for one other member.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, OnceLock, PoisonError};

use raft_core_base::metrics::histogram::{Histogram, STEP};
use raft_core_base::metrics::{Gauge, Page};
use raft_core_wire::position::Position;
use tokio::sync::Notify;

use crate::telemetry::reachability::ReachabilityReports;

/// Measurements for one other member.
#[derive(Debug)]
pub(crate) struct PeerMetrics {
    /// Time from handing an append request to the connection until the member confirms that the
    /// entries are on its disk.
    pub(crate) replicate: Histogram,
    /// Number of append requests in flight.
    pub(crate) under_way: Gauge,
    /// Reachability of the member.
    pub(crate) contacts: ReachabilityReports,
    /// True if the member last reported low disk space.
    pub(crate) low_disk: AtomicBool,
    /// True if it also reported no room for commands that free space.
    pub(crate) is_exhausted: AtomicBool,
    /// False if the member last reported that nobody reads there.
    pub(crate) has_readers: AtomicBool,
    /// Notified when that becomes true.
    pub(crate) first_reader: Notify,
    /// True if the member last reported that it is fenced.
    pub(crate) is_fenced: AtomicBool,
    /// True if the member last reported that its calls reach a quorum but not this node.
    pub(crate) misses_us: AtomicBool,
    /// Priority as leader that the member last reported.
    pub(crate) leader_priority: Gauge,
    /// True if the member last reported a transfer that priorities must not undo.
    pub(crate) has_handed_over: AtomicBool,
    /// True if the member last reported that it must stay a learner.
    pub(crate) never_votes: AtomicBool,
    /// Index of the last entry that the member reported as applied.
    pub(crate) applied: Gauge,
    /// True if the member last reported that it has fallen behind by seconds.
    pub(crate) has_fallen_behind: AtomicBool,
    /// Build that the member last reported; 0 if it is unknown.
    pub(crate) build: Gauge,
    /// Index after which the member last reported that it has compared no reply.
    pub(crate) compared_index: Gauge,
    /// Index of the last command when the member was first found empty and of another build.
    pub(crate) seed_upto: OnceLock<u64>,
    /// Held by a stream of entries, so that a later one can wait for its end.
    pub(crate) sending: tokio::sync::Mutex<()>,
    /// Term and position of the last entry that the member acknowledged to this node.
    acknowledged: Mutex<Option<(u64, Position)>>,
}

impl Default for PeerMetrics {
    fn default() -> PeerMetrics {
        PeerMetrics {
            replicate: Histogram::new(&STEP),
            under_way: Gauge::default(),
            contacts: ReachabilityReports::default(),
            low_disk: AtomicBool::new(false),
            is_exhausted: AtomicBool::new(false),
            has_readers: AtomicBool::new(true),
            first_reader: Notify::new(),
            is_fenced: AtomicBool::new(false),
            misses_us: AtomicBool::new(false),
            leader_priority: Gauge::default(),
            has_handed_over: AtomicBool::new(false),
            never_votes: AtomicBool::new(false),
            applied: Gauge::default(),
            has_fallen_behind: AtomicBool::new(false),
            build: Gauge::default(),
            compared_index: Gauge::default(),
            seed_upto: OnceLock::new(),
            sending: tokio::sync::Mutex::default(),
            acknowledged: Mutex::default(),
        }
    }
}

impl PeerMetrics {
    pub(crate) fn set_has_readers(&self, has_readers: bool) {
        let had_readers = self.has_readers.swap(has_readers, Ordering::Relaxed);
        if has_readers && !had_readers {
            self.first_reader.notify_one();
        }
    }

    /// Returns the last entry that the member acknowledged while this node led `term`.
    pub(crate) fn acknowledged(&self, term: u64) -> Option<Position> {
        let acknowledged = *self.acknowledged.lock().unwrap_or_else(PoisonError::into_inner);
        acknowledged.filter(|(of, _)| *of == term).map(|(_, at)| at)
    }

    /// Records an entry that the member acknowledged while this node led `term`.
    pub(crate) fn record_acknowledged(&self, term: u64, at: Position) {
        let mut last = self.acknowledged.lock().unwrap_or_else(PoisonError::into_inner);
        *last = (*last).max(Some((term, at)));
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
            peer.low_disk.load(Ordering::Relaxed).into()
        }),
        ("peer_reachable", "1 while a member answers calls.", |peer| {
            peer.contacts.is_connected().into()
        }),
    ];
    for (name, help, value) in gauges {
        for (label, peer) in peers.clone() {
            page.gauge(name, &label, help, value(peer));
        }
    }
}
