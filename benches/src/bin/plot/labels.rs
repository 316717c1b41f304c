//! What the documents call the loads, figures and programs, in the order of their tables.

use crate::run::{P99, RATE};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Language {
    English,
    Spanish,
}

impl Language {
    pub(crate) fn pick<T>(self, english: T, spanish: T) -> T {
        if self == Language::English { english } else { spanish }
    }

    /// Converts numbers from their English form.
    pub(crate) fn numbers(self, english: &str) -> String {
        self.pick(english.to_owned(), english.replace(',', " ").replace('.', ","))
    }
}

pub(crate) struct Label {
    /// Name in the output of `compare`.
    pub(crate) name: &'static str,
    english: &'static str,
    spanish: &'static str,
}

impl Label {
    pub(crate) fn text(&self, language: Language) -> &'static str {
        language.pick(self.english, self.spanish)
    }
}

pub(crate) struct Work {
    /// In its texts, `KEYS` stands for the size of the large state.
    pub(crate) label: Label,
    pub(crate) tls: bool,
}

pub(crate) struct Figure {
    pub(crate) label: Label,
    /// Factor from the unit of `compare` to that of the label.
    pub(crate) scale: f64,
}

const fn label(name: &'static str, english: &'static str, spanish: &'static str) -> Label {
    Label { name, english, spanish }
}

const fn plain(name: &'static str, english: &'static str, spanish: &'static str) -> Work {
    Work { label: label(name, english, spanish), tls: false }
}

const fn tls(name: &'static str, english: &'static str, spanish: &'static str) -> Work {
    Work { label: label(name, english, spanish), tls: true }
}

const fn figure(
    name: &'static str,
    scale: f64,
    english: &'static str,
    spanish: &'static str,
) -> Figure {
    Figure { label: label(name, english, spanish), scale }
}

/// A baseline is not published.
pub(crate) const PROGRAMS: &[Label] = &[
    label("kv_service", "`kv_service`", "`kv_service`"),
    label("host in memory", "host, in memory", "host, en memoria"),
    label("host on tables", "tables, default", "tablas, por defecto"),
    label("tuned tables", "tables, 256 MiB buffer", "tablas, búfer de 256 MiB"),
    label("embedded", "embedded counter", "contador embebido"),
];

pub(crate) const FIGURES: &[Figure] = &[
    figure(RATE, 1.0, "per second", "por segundo"),
    figure(
        "callers saw/s",
        1.0,
        "per second without the deferred work",
        "por segundo sin el trabajo aplazado",
    ),
    figure("p50, us", 1e-3, "p50, ms", "p50, ms"),
    figure(P99, 1e-3, "p99, ms", "p99, ms"),
    figure("p999, us", 1e-3, "p99.9, ms", "p99.9, ms"),
    figure("longest, us", 1e-3, "longest write, ms", "escritura más lenta, ms"),
    figure(
        "stall, ms",
        1.0,
        "longest write during a snapshot or compaction, ms",
        "escritura más lenta durante una instantánea o compactación, ms",
    ),
    figure("CPU s/1,000", 1e3, "CPU for each, µs", "CPU por operación, µs"),
    figure("busy cores", 1.0, "busy cores", "núcleos ocupados"),
    figure("anonymous, MiB", 1.0, "memory, MiB", "memoria, MiB"),
    figure(
        "memory, MiB",
        1.0,
        "memory with mapped files, MiB",
        "memoria con archivos mapeados, MiB",
    ),
    figure("disk B/user B", 1.0, "bytes to disk per byte", "bytes a disco por byte"),
    figure("time, ms", 1.0, "ms", "ms"),
    figure("elections", 1.0, "elections", "elecciones"),
];

pub(crate) const WORKS: &[Work] = &[
    plain("separate", "writes by separate clients", "escrituras de clientes independientes"),
    plain(
        "slow sync",
        "writes by separate clients, with syncs 2 ms slower",
        "escrituras de clientes independientes, con un disco 2 ms más lento",
    ),
    plain("request", "writes, each an HTTP/2 request", "escrituras por petición HTTP/2"),
    plain("write", "writes through one client", "escrituras de un cliente"),
    tls("write", "writes through one client with TLS", "escrituras de un cliente con TLS"),
    tls("gateway", "writes as JSON over HTTPS", "escrituras en JSON por HTTPS"),
    tls(
        "gateway, keys",
        "writes as JSON, ours with idempotency keys",
        "escrituras en JSON, las nuestras con claves de idempotencia",
    ),
    plain("bulk", "writes, 128 in each call", "escrituras, 128 en cada llamada"),
    plain(
        "batch",
        "writes, 128 in a transaction or `propose_batch`",
        "escrituras, 128 por transacción o `propose_batch`",
    ),
    plain("packed", "writes, ours through a `Packer`", "escrituras con nuestro `Packer`"),
    plain(
        "embedded",
        "writes, of which only etcd's are remote",
        "escrituras, remotas solo en etcd",
    ),
    plain("steady", "writes for a long time", "escrituras prolongadas"),
    plain("2 ms apart", "writes, members 2 ms apart", "escrituras, nodos a 2 ms"),
    plain("20 ms apart", "writes, members 20 ms apart", "escrituras, nodos a 20 ms"),
    plain("100 ms apart", "writes, members 100 ms apart", "escrituras, nodos a 100 ms"),
    plain("read", "reads, each an HTTP/2 request", "lecturas por petición HTTP/2"),
    plain("query", "reads through one client", "lecturas de un cliente"),
    plain("mixed", "nine reads for each write", "nueve lecturas por escritura"),
    plain("fixed rate", "evenly spaced writes", "escrituras a ritmo fijo"),
    plain("idle", "empty members", "nodos vacíos"),
    plain("failover", "failover after the leader is killed", "sustituir al líder si muere"),
    plain("freeze", "failover after the leader hangs", "sustituir al líder si se cuelga"),
    plain(
        "pause",
        "five pauses of the leader, of 350 to 650 ms",
        "cinco pausas del líder, de 350 a 650 ms",
    ),
    plain("restart, read", "from a restart to a read", "del reinicio a una lectura"),
    plain("restart, write", "from a restart to a write", "del reinicio a una escritura"),
    tls("tables, uniform", "uniform writes to KEYS keys", "escrituras uniformes en KEYS claves"),
    tls("tables, zipfian", "zipfian writes to KEYS keys", "escrituras Zipf en KEYS claves"),
    tls("tables, read", "point reads of KEYS keys", "lecturas puntuales en KEYS claves"),
    tls("tables, queue", "a short queue: append a row and remove the first", "una cola"),
    tls("tables, fill", "loading KEYS keys", "cargar KEYS claves"),
    tls("tables, scan", "a scan of KEYS keys", "recorrer KEYS claves"),
    tls("tables, snapshot", "a snapshot of KEYS keys", "instantánea de KEYS claves"),
    tls("tables, restart", "a clean restart with KEYS keys", "reinicio limpio con KEYS claves"),
    tls("tables, new member", "a new member with KEYS keys", "nodo nuevo con KEYS claves"),
];
