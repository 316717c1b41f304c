//! What the documents call the loads, figures and programs, in the order of their tables.

use crate::run::{P99, RATE};

pub(crate) struct Label {
    /// Name in the output of `compare`.
    pub(crate) name: &'static str,
    pub(crate) text: &'static str,
}

pub(crate) struct Work {
    /// In its text, `KEYS` stands for the size of the large state.
    pub(crate) label: Label,
    pub(crate) tls: bool,
}

pub(crate) struct Figure {
    pub(crate) label: Label,
    /// Factor from the unit of `compare` to that of the label.
    pub(crate) scale: f64,
}

const fn label(name: &'static str, text: &'static str) -> Label {
    Label { name, text }
}

const fn plain(name: &'static str, text: &'static str) -> Work {
    Work { label: label(name, text), tls: false }
}

const fn tls(name: &'static str, text: &'static str) -> Work {
    Work { label: label(name, text), tls: true }
}

const fn figure(name: &'static str, scale: f64, text: &'static str) -> Figure {
    Figure { label: label(name, text), scale }
}

/// A baseline is not published.
pub(crate) const PROGRAMS: &[Label] = &[
    label("kv_service", "`kv_service`"),
    label("host in memory", "host, in memory"),
    label("host on tables", "tables, default"),
    label("tuned tables", "tables, 256 MiB buffer"),
    label("embedded", "embedded counter"),
];

pub(crate) const FIGURES: &[Figure] = &[
    figure(RATE, 1.0, "per second"),
    figure("callers saw/s", 1.0, "per second without the deferred work"),
    figure("p50, us", 1e-3, "p50, ms"),
    figure(P99, 1e-3, "p99, ms"),
    figure("p999, us", 1e-3, "p99.9, ms"),
    figure("longest, us", 1e-3, "longest write, ms"),
    figure("stall, ms", 1.0, "longest write during a snapshot or compaction, ms"),
    figure("CPU s/1,000", 1e3, "CPU for each, µs"),
    figure("busy cores", 1.0, "busy cores"),
    figure("anonymous, MiB", 1.0, "memory, MiB"),
    figure("memory, MiB", 1.0, "memory with mapped files, MiB"),
    figure("disk B/user B", 1.0, "bytes to disk per byte"),
    figure("time, ms", 1.0, "ms"),
    figure("elections", 1.0, "elections"),
];

pub(crate) const WORKS: &[Work] = &[
    plain("separate", "writes by separate clients"),
    plain("slow sync", "writes by separate clients, with syncs 2 ms slower"),
    plain("request", "writes, each an HTTP/2 request"),
    plain("write", "writes through one client"),
    tls("write", "writes through one client with TLS"),
    tls("gateway", "writes as JSON over HTTPS"),
    tls("gateway, keys", "writes as JSON, ours with idempotency keys"),
    plain("bulk", "writes, 128 in each call"),
    plain("batch", "writes, 128 in a transaction or `propose_batch`"),
    plain("packed", "writes, ours through a `Packer`"),
    plain("embedded", "writes, of which only etcd's are remote"),
    plain("steady", "writes for a long time"),
    plain("2 ms apart", "writes, members 2 ms apart"),
    plain("20 ms apart", "writes, members 20 ms apart"),
    plain("100 ms apart", "writes, members 100 ms apart"),
    plain("read", "reads, each an HTTP/2 request"),
    plain("query", "reads through one client"),
    tls("gateway, read", "reads as JSON over HTTPS"),
    plain("mixed", "nine reads for each write"),
    plain("fixed rate", "evenly spaced writes"),
    plain("idle", "empty members"),
    plain("failover", "failover after the leader is killed"),
    plain("freeze", "failover after the leader hangs"),
    plain("pause", "five pauses of the leader, of 350 to 650 ms"),
    plain("restart, read", "from a restart to a read"),
    plain("restart, write", "from a restart to a write"),
    tls("tables, uniform", "uniform writes to KEYS keys"),
    tls("tables, zipfian", "zipfian writes to KEYS keys"),
    tls("tables, read", "point reads of KEYS keys"),
    tls("tables, queue", "a short queue: append a row and remove the first"),
    tls("tables, fill", "loading KEYS keys"),
    tls("tables, scan", "a scan of KEYS keys"),
    tls("tables, snapshot", "a snapshot of KEYS keys"),
    tls("tables, restart", "a clean restart with KEYS keys"),
    tls("tables, new member", "a new member with KEYS keys"),
];
