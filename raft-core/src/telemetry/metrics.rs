//! Metrics of a node. Updates never block each other on the hot path.
//!
//! Nothing decides by a metric, so a change here cannot alter what a node does.
//!
//! To add a metric, add a row to the table below: it declares the field, and prints it.
//! `metrics/node_page.rs` adds what is known elsewhere: the state of the node, its log, its disk
//! and its queues.

pub(crate) mod build;
pub(crate) mod labels;
pub(crate) mod node_page;
pub(crate) mod peer;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use raft_core_base::metrics::histogram::{ENTRIES, LONG, STEP};
use raft_core_base::metrics::{Counter, CounterFamily, Gauge, Histogram, Page, SecondsGauge};
use raft_core_wire::error::ProposeError;
use raft_core_wire::member::NodeId;

use crate::error::RejectionReason;
use crate::telemetry::decisions;
use crate::telemetry::metrics::peer::PeerMetrics;

/// Kind of call to another member. Each call has a deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rpc {
    /// Handshake with another node.
    Hello,
    /// Vote or pre-vote.
    Vote,
    /// Append request.
    Append,
    /// Snapshot transfer, including the query for the bytes already received.
    Snapshot,
    /// Leadership transfer.
    Transfer,
    /// Forwarded command.
    Propose,
    /// Read index.
    ReadIndex,
    /// Request for a promise to form a cluster.
    Promise,
    /// Request to join a cluster, or a member's announcement of a change.
    Join,
}

impl Rpc {
    const ALL: [Rpc; 9] = [
        Rpc::Hello,
        Rpc::Vote,
        Rpc::Append,
        Rpc::Snapshot,
        Rpc::Transfer,
        Rpc::Propose,
        Rpc::ReadIndex,
        Rpc::Promise,
        Rpc::Join,
    ];

    /// Returns the name in the metrics.
    fn name(self) -> &'static str {
        match self {
            Rpc::Hello => "hello",
            Rpc::Vote => "vote",
            Rpc::Append => "append",
            Rpc::Snapshot => "snapshot",
            Rpc::Transfer => "transfer_leader",
            Rpc::Propose => "propose",
            Rpc::ReadIndex => "read_index",
            Rpc::Promise => "promise",
            Rpc::Join => "join",
        }
    }
}

/// Declares the fields of [`Metrics`]: type, initial value, name and label on the page, and help.
/// Rows of the same name are adjacent.
macro_rules! metrics {
    ($(
        $field:ident: $kind:ty = $new:expr;
            $name:literal $([$label:ident = $value:literal])? $help:literal
    )+) => {
        /// Measurements of a node, shared by all its parts.
        #[derive(Debug)]
        pub(crate) struct Metrics {
            $(#[doc = $help] pub(crate) $field: $kind,)+
            peers: Mutex<BTreeMap<NodeId, Arc<PeerMetrics>>>,
        }

        impl Default for Metrics {
            fn default() -> Metrics {
                Metrics {
                    $($field: $new,)+
                    peers: Mutex::default(),
                }
            }
        }

        impl Metrics {
            /// Writes all rows of the table.
            fn expose(&self, page: &mut Page) {
                $({
                    let label = concat!($(stringify!($label), "=\"", $value, "\"")?);
                    page.metric($name, label, $help, &self.$field);
                })+
            }
        }
    };
}

metrics! {
    append: Histogram = Histogram::new(&STEP);
        "append_seconds"
        "Latency of an append until the local log accepts it."
    append_durable: Histogram = Histogram::new(&STEP);
        "append_durable_seconds"
        "Latency of an append until it is durable on this node."
    commit: Histogram = Histogram::new(&STEP);
        "commit_seconds"
        "Latency on the leader from proposal until a quorum has committed the command."
    apply: Histogram = Histogram::new(&STEP);
        "apply_seconds"
        "Time of one call of the state machine's apply, waiting for its thread included."
    apply_entries: Histogram = Histogram::new(&ENTRIES);
        "apply_batch_entries"
        "Log entries per call of the state machine's apply."
    propose_applied: Histogram = Histogram::new(&STEP);
        "propose_seconds" [outcome = "applied"]
        "Latency of proposals made through this node, by outcome."
    propose_refused: Histogram = Histogram::new(&STEP);
        "propose_seconds" [outcome = "refused"]
        "Latency of proposals made through this node, by outcome."
    propose_unknown: Histogram = Histogram::new(&STEP);
        "propose_seconds" [outcome = "unknown"]
        "Latency of proposals made through this node, by outcome."
    forwarded_proposals: Counter = Counter::default();
        "forwarded_proposals_total"
        "Proposals forwarded to the leader."
    read_confirmed: Histogram = Histogram::new(&STEP);
        "read_barrier_seconds" [outcome = "confirmed"]
        "Latency of a linearizable read until this node has caught up, by outcome."
    read_failed: Histogram = Histogram::new(&STEP);
        "read_barrier_seconds" [outcome = "failed"]
        "Latency of a linearizable read until this node has caught up, by outcome."
    read_rounds: Counter = Counter::default();
        "read_rounds_total"
        "Read-index rounds; concurrent linearizable reads share one."
    queries: CounterFamily = CounterFamily::new("outcome", &["answered", "refused", "failed"]);
        "queries_total"
        "Queries of remote clients. A refused one is asked again; a failed one is not."
    query_turn: Histogram = Histogram::new(&STEP);
        "query_turn_seconds"
        "Time for which one turn of queries kept the state machine from applying."
    election: Histogram = Histogram::new(&STEP);
        "election_seconds"
        "Duration of periods without a known leader, including at startup."
    leader_changes: Counter = Counter::default();
        "leader_changes_total"
        "Leader changes seen by this node."
    candidacies: Counter = Counter::default();
        "candidacies_total"
        "Elections in which this node was a candidate, excluding pre-votes."
    terms: Counter = Counter::default();
        "terms_total"
        "Terms this node has entered since its start."
    snapshot_build: Histogram = Histogram::new(&LONG);
        "snapshot_build_seconds"
        "Time to write a snapshot of the state machine and make it durable."
    snapshot_send: Histogram = Histogram::new(&LONG);
        "snapshot_send_seconds"
        "Time to send a snapshot, or the rest of one, until the member had installed it."
    snapshot_install: Histogram = Histogram::new(&LONG);
        "snapshot_install_seconds"
        "Time to install a received snapshot in the state machine."
    snapshot_unreadable: Gauge = Gauge::default();
        "snapshot_unreadable"
        "1 while snapshots are discarded because they cannot be read back; the log grows."
    snapshot_lacking_bytes: Gauge = Gauge::default();
        "snapshot_lacking_bytes"
        "Estimate of the further free disk space that the next snapshot needs; 0 if it fits."
    state_clone: Histogram = Histogram::new(&LONG);
        "state_clone_seconds"
        "Time for which commands waited for a copy of a typed state during a snapshot."
    snapshot_built_bytes: Counter = Counter::default();
        "snapshot_built_bytes_total"
        "Bytes of snapshots written."
    snapshot_sent_bytes: Counter = Counter::default();
        "snapshot_sent_bytes_total"
        "Bytes of snapshots sent."
    snapshot_received_bytes: Counter = Counter::default();
        "snapshot_received_bytes_total"
        "Bytes of snapshots received."
    snapshots_without_space: Counter = Counter::default();
        "snapshots_without_room_total"
        "Snapshots from the leader refused for lack of disk space."
    resumed_in: Counter = Counter::default();
        "snapshot_transfers_resumed_total" [direction = "in"]
        "Snapshot transfers resumed after an interruption."
    resumed_out: Counter = Counter::default();
        "snapshot_transfers_resumed_total" [direction = "out"]
        "Snapshot transfers resumed after an interruption."
    certificate_until: SecondsGauge = SecondsGauge::default();
        "certificate_expiry_timestamp_seconds"
        "Expiry of this node's certificate, in seconds since 1970."
    disk_check: SecondsGauge = SecondsGauge::default();
        "disk_check_seconds"
        "p90 latency of a small synced write, measured at startup."
    keys: Gauge = Gauge::default();
        "idempotency_keys"
        "Keys in the table of idempotency keys."
    keys_keep: Gauge = Gauge::default();
        "idempotency_keys_keep_seconds"
        "Shortest time for which an idempotency key is kept."
    keys_limit: Gauge = Gauge::default();
        "idempotency_keys_limit"
        "Capacity of the table of idempotency keys; 0 while keys are kept as sessions."
    sessions: Gauge = Gauge::default();
        "sessions"
        "Open sessions, including keys that are kept as sessions."
    sessions_room: Gauge = Gauge::default();
        "sessions_room"
        "Session slots available at the last command."
    leader_priority: Gauge = Gauge::default();
        "leader_priority"
        "Priority of this member as leader. The highest among the voters is preferred."
    disk_slow: Gauge = Gauge::default();
        "slow_disk"
        "1 while appends take too long for the election timeout."
    replica_comparisons: Counter = Counter::default();
        "replica_comparisons_total"
        "Times that this follower has compared its checksums with the leader's."
    replica_differs: Gauge = Gauge::default();
        "replica_differs"
        "1 while this replica differs from the present leader's."
    replica_fenced: Gauge = Gauge::default();
        "replica_fenced"
        "1 while this replica answers no caller, because it has differed from a majority."
    builds_differ: Gauge = Gauge::default();
        "builds_differ"
        "1 once this replica has replied differently than a leader that runs another build."
    tail_cut_bytes: Gauge = Gauge::default();
        "wal_tail_cut_bytes"
        "Bytes of a torn write cut off the log at start."
    bootstrap_rounds: Counter = Counter::default();
        "bootstrap_rounds_total"
        "Rounds of asking all other members whether to bootstrap the cluster."
    refused_callers: CounterFamily = CounterFamily::new("reason", &RejectionReason::LABELS);
        "refused_callers_total"
        "Calls whose caller was refused, by reason."
    decisions: CounterFamily = CounterFamily::new("kind", &decisions::KINDS);
        "assembly_decisions_total"
        "Decisions of automatic cluster formation and membership, by kind."
    deadlines: CounterFamily = CounterFamily::new("rpc", &Rpc::ALL.map(Rpc::name));
        "rpc_deadlines_total"
        "RPCs to members that timed out."
}

impl Metrics {
    /// Records a command under its outcome.
    pub(crate) fn proposal<T>(&self, outcome: &Result<T, ProposeError>, took: Duration) {
        let histogram = match outcome {
            Ok(_) => &self.propose_applied,
            Err(error) if error.may_have_happened() => &self.propose_unknown,
            Err(_) => &self.propose_refused,
        };
        histogram.time(took);
    }

    /// Records a linearizable read.
    pub(crate) fn read(&self, confirmed: bool, took: Duration) {
        let histogram = if confirmed { &self.read_confirmed } else { &self.read_failed };
        histogram.time(took);
    }

    /// Counts a call that reached its deadline.
    pub(crate) fn deadline(&self, rpc: Rpc) {
        self.deadlines.one(rpc.name());
    }

    /// Returns the measurements for a member, which are created on first use.
    pub(crate) fn peer(&self, id: NodeId) -> Arc<PeerMetrics> {
        let mut peers = self.peers.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(peers.entry(id).or_default())
    }

    /// Returns the measurements for all members called so far, by id.
    fn peers(&self) -> Vec<(NodeId, Arc<PeerMetrics>)> {
        let peers = self.peers.lock().unwrap_or_else(PoisonError::into_inner);
        peers.iter().map(|(id, peer)| (*id, Arc::clone(peer))).collect()
    }
}
