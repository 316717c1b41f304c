//! Page with all metrics of a node.

use raft_core_base::log::LogStats;
use raft_core_base::metrics::{Gauge, Page};
use raft_core_net::Counts;
use raft_core_wire::member::NodeId;
use raft_core_wire::position::Position;

use crate::runtime::task_errors::TaskErrors;
use crate::storage::disk_space::LowDisk;
use crate::telemetry::metrics::build::build;
use crate::telemetry::metrics::labels::PeerLabels;
use crate::telemetry::metrics::{Metrics, peer};
use crate::types::status::{Role, Status};
use crate::types::store_link::StoreLink;

/// Input of the metrics page.
#[derive(Debug)]
pub(crate) struct PageInput<'a> {
    /// Status of the node.
    pub(crate) status: &'a Status,
    /// Measurements.
    pub(crate) metrics: &'a Metrics,
    /// Disk space, and whether commands are rejected because of it.
    pub(crate) low_disk: &'a LowDisk,
    /// Figures of a store that has any.
    pub(crate) store: Option<&'a StoreLink>,
    /// Failures of background tasks.
    pub(crate) task_errors: &'a TaskErrors,
    /// Statistics of the log.
    pub(crate) log: LogStats,
    /// Lead of the wall clock over log time, in milliseconds.
    pub(crate) time_gap_ms: i64,
    /// Index of the last purged log entry.
    pub(crate) purged_index: u64,
    /// Last entry replicated to each other member; empty unless this node leads.
    pub(crate) replicated: Vec<(NodeId, Option<Position>)>,
    /// Labels of the other members.
    pub(crate) labels: PeerLabels,
    /// Name, current length and capacity of each queue.
    pub(crate) queues: Vec<(&'static str, u64, u64)>,
    /// Incoming connections, by state.
    pub(crate) connections: [(&'static str, Counts); 2],
}

/// Collects all metrics in one page.
pub(crate) fn expose(input: &PageInput<'_>) -> Page {
    let mut page = Page::new("raft_");
    let labels = format!(r#"version="{}",build="{}""#, env!("CARGO_PKG_VERSION"), build());
    page.gauge("build_info", &labels, "1, for the library's version and the program's build.", 1);
    let help = "Lead of the system clock over log time; 0 while that is unknown.";
    page.gauge("log_time_gap_seconds", "", help, input.time_gap_ms as f64 / 1e3);
    expose_status(&mut page, input);
    expose_calls(&mut page, input.metrics);
    input.metrics.expose(&mut page);
    expose_log(&mut page, &input.log);
    let peers = input.metrics.peers();
    peer::expose(&mut page, peers.iter().map(|(id, peer)| (input.labels.get(*id), &**peer)));
    expose_disk(&mut page, input);
    input.store.inspect(|store| expose_store(&mut page, store));
    expose_lag(&mut page, input);
    expose_queues(&mut page, input);
    expose_tasks(&mut page, input.task_errors);
    page
}

fn expose_tasks(page: &mut Page, errors: &TaskErrors) {
    for (task, error) in errors.all() {
        // The application may have chosen the name.
        let task = task.replace(['"', '\\', '\n'], "-");
        let help = "1 while the last attempt of a background task has failed.";
        page.gauge("task_failing", &format!(r#"task="{task}""#), help, u8::from(error.is_some()));
    }
}

fn expose_status(page: &mut Page, input: &PageInput<'_>) {
    let (status, index) = (input.status, |at: Option<Position>| at.map_or(0, |at| at.index));
    for (name, help, value) in [
        ("term", "Current term.", status.term),
        ("is_leader", "1 while this node is the leader.", u64::from(status.role == Role::Leader)),
        ("has_leader", "1 while a leader is known.", u64::from(status.leader.is_some())),
        ("commit_index", "Index of the last committed entry.", status.committed.index),
        ("applied_index", "Index of the last applied entry.", status.applied.index),
        ("last_log_index", "Index of the last log entry.", status.last_log.index),
        ("purged_index", "Index of the last compacted entry.", input.purged_index),
        ("snapshot_index", "Last index in the newest snapshot.", index(status.snapshot)),
        ("voters", "Members with a vote.", status.voters.len() as u64),
    ] {
        page.gauge(name, "", help, value);
    }
    page.counter("rebuilds_total", "", "State machine rebuilds.", status.rebuilds);
}

/// Writes the number of commands and reads, which the histograms of their durations count.
fn expose_calls(page: &mut Page, metrics: &Metrics) {
    for (label, histogram) in [
        ("outcome=\"applied\"", &metrics.propose_applied),
        ("outcome=\"refused\"", &metrics.propose_refused),
        ("outcome=\"unknown\"", &metrics.propose_unknown),
    ] {
        let help = "Commands proposed through this node, by outcome.";
        page.counter("proposals_total", label, help, histogram.read().count());
    }
    let reads = metrics.read_confirmed.read().count() + metrics.read_failed.read().count();
    page.counter("reads_total", "", "Linearizable reads.", reads);
}

fn expose_log(page: &mut Page, log: &LogStats) {
    for (name, help, value) in [
        ("wal_appends_total", "Appends accepted by the log.", log.appends),
        ("wal_entries_total", "Entries accepted by the log.", log.entries),
        ("wal_groups_total", "Write groups made durable.", log.groups),
        ("wal_syncs_total", "Calls of fdatasync.", log.syncs),
        ("wal_written_bytes_total", "Bytes written to the log.", log.bytes_written),
        ("wal_disk_reads_total", "Entries read from disk, not cache.", log.disk_reads),
    ] {
        page.counter(name, "", help, value);
    }
    for (name, help, value) in [
        ("wal_segments", "Segment files of the log.", log.segments),
        ("wal_disk_bytes", "Bytes of all files of the log.", log.disk_bytes),
        ("wal_spare_bytes", "Bytes of purged log segments kept for reuse.", log.spare_bytes),
        ("wal_cache_bytes", "Bytes of entries cached.", log.cache_bytes),
        ("wal_backlog_bytes", "Bytes not yet durable.", log.backlog_bytes),
    ] {
        page.gauge(name, "", help, value);
    }
    if let Some(sync) = &log.sync {
        page.histogram("wal_sync_seconds", "", "Time to make a write group durable.", sync);
    }
}

fn expose_disk(page: &mut Page, input: &PageInput<'_>) {
    let (low_disk, space) = (input.low_disk, input.low_disk.space());
    for (name, help, value) in [
        ("disk_free_bytes", "Free bytes of the data directory's file system.", space.free_bytes),
        ("disk_size_bytes", "Bytes of the data directory's file system.", space.total_bytes),
        ("low_disk", "1 while free disk space is below the threshold.", low_disk.is_low().into()),
        (
            "refuses_proposals",
            "1 while this node refuses commands for lack of disk space.",
            low_disk.refuses().into(),
        ),
    ] {
        page.gauge(name, "", help, value);
    }
}

fn expose_store(page: &mut Page, store: &StoreLink) {
    page.metric("turns_total", "", "Turns that this node has taken, by cause.", &store.turns);
    page.metric("store_bytes", "", "Size of the SQLite database.", &store.bytes);
    page.metric("store_wal_bytes", "", "Size of its write-ahead log.", &store.wal_bytes);

    let migration = Gauge::default();
    migration.set(store.migrations.get().map_or(0, |last| *last.borrow()).into());
    page.metric("store_migration", "", "Number of its last migration.", &migration);
}

fn expose_lag(page: &mut Page, input: &PageInput<'_>) {
    let help = "Replication lag of a member, in log entries; on the leader only.";
    let last = input.status.last_log.index;
    let others = input.replicated.iter().filter(|(peer, _)| *peer != input.status.node_id);
    for (peer, has) in others {
        let lag = last.saturating_sub(has.map_or(0, |has| has.index));
        page.gauge("peer_lag_entries", &input.labels.get(*peer), help, lag);
    }
}

fn expose_queues(page: &mut Page, input: &PageInput<'_>) {
    for (queue, depth, _) in &input.queues {
        let label = format!("queue=\"{queue}\"");
        page.gauge("queue_depth", &label, "Current usage of a bounded queue.", *depth);
    }
    for (queue, _, capacity) in &input.queues {
        let label = format!("queue=\"{queue}\"");
        page.gauge("queue_capacity", &label, "Capacity of a bounded queue.", *capacity);
    }
    let states = || input.connections.iter().map(|(state, at)| (format!("state=\"{state}\""), at));
    for (state, at) in states() {
        page.gauge("connections", &state, "Open inbound connections.", at.taken);
    }
    for (state, at) in states() {
        page.gauge("connections_max", &state, "Inbound connection limit.", at.total);
    }
    let help = "Connections evicted at the limit, the longest idle first.";
    for (state, at) in states() {
        page.counter("connections_displaced_total", &state, help, at.displaced);
    }
    let help = "Connections refused at the limit.";
    for (state, at) in states() {
        page.counter("connections_refused_total", &state, help, at.refused);
    }
}
