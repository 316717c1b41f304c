//! The compared systems, and what their members have in common.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// A system that runs as three processes. The first one is the reference.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Program {
    /// etcd from Debian.
    Etcd,
    /// Example service of raft-core.
    KvService,
    /// A typed map in memory, on `raft-core-host`. It always uses TLS.
    HostInMemory,
    /// The same with a typed table of `raft-core-redb`.
    HostOnTables,
    /// The same with a write buffer of 256 MiB.
    HostTuned,
    /// `HostOnTables` of another build of this program.
    Baseline,
}

/// Conditions under which both systems run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Layout {
    pub(crate) tls: bool,
    /// Round trip between the members.
    pub(crate) round_trip: Duration,
    /// Whether every sync takes 2 ms longer.
    pub(crate) slow_syncs: bool,
    /// Whether etcd's election timeout is shortened to about that of raft-core.
    pub(crate) equal_timers: bool,
    /// Whether etcd compacts only when it is asked to.
    pub(crate) manual_compaction: bool,
}

impl Layout {
    pub(crate) const USUAL: Layout = Layout {
        tls: false,
        round_trip: Duration::ZERO,
        slow_syncs: false,
        equal_timers: false,
        manual_compaction: false,
    };
}

/// Returns the order of the turns in a round, which counts from 1. Two rounds give A, B, B, A, so
/// that a machine that slowly changes its speed favours neither side.
pub(crate) fn in_turn<T, const N: usize>(mut sides: [T; N], round: u32) -> [T; N] {
    if round.is_multiple_of(2) {
        sides.reverse();
    }
    sides
}

/// A system with figures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum System {
    Etcd,
    KvService,
    HostInMemory,
    HostOnTables,
    HostTuned,
    Baseline,
    /// `HostOnTables` while a query reads all rows.
    BesideScan,
    /// Three members of raft-core in this process, with a state machine that counts commands.
    Embedded,
    /// The same with a log that stores nothing.
    EmbeddedMemory,
}

/// Addresses of a member.
#[derive(Clone, Debug)]
pub(crate) struct Address {
    pub(crate) client: String,
    /// Address of the JSON gateway.
    pub(crate) http: String,
    pub(crate) peer: String,
    /// Address at which the other members reach `peer`.
    pub(crate) advertised: String,
}

/// Leader and term. Every election ends with a new term, even if the same member wins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Lead {
    pub(crate) term: u64,
    /// Id of the leader.
    pub(crate) leader: u64,
}

/// Status of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub(crate) struct Status {
    /// Id of the member.
    pub(crate) id: u64,
    /// Id of the leader.
    pub(crate) leader: Option<u64>,
    pub(crate) term: u64,
    /// Index of the last applied entry.
    pub(crate) applied: u64,
}

impl Program {
    /// The programs whose members are killed and restarted.
    pub(crate) const BOTH: [Program; 2] = [Program::Etcd, Program::KvService];
}

impl System {
    /// All systems, in the order of the tables.
    pub(crate) const ALL: [System; 9] = [
        System::Etcd,
        System::KvService,
        System::HostInMemory,
        System::HostOnTables,
        System::HostTuned,
        System::Baseline,
        System::BesideScan,
        System::Embedded,
        System::EmbeddedMemory,
    ];

    /// Pairs of systems whose figures are divided, if both were measured under the same load.
    pub(crate) const RATIOS: [(System, System); 9] = [
        (System::HostInMemory, System::Etcd),
        (System::HostOnTables, System::Etcd),
        (System::HostTuned, System::Etcd),
        (System::HostOnTables, System::Baseline),
        (System::HostTuned, System::Baseline),
        (System::BesideScan, System::HostOnTables),
        (System::KvService, System::Etcd),
        (System::Embedded, System::Etcd),
        (System::Embedded, System::EmbeddedMemory),
    ];

    /// Name of the system in tables and files.
    pub(crate) fn name(self) -> &'static str {
        match self {
            System::Etcd => "etcd",
            System::KvService => "kv_service",
            System::HostInMemory => "host in memory",
            System::HostOnTables => "host on tables",
            System::HostTuned => "tuned tables",
            System::Baseline => "baseline",
            System::BesideScan => "beside a scan",
            System::Embedded => "embedded",
            System::EmbeddedMemory => "embedded, memory log",
        }
    }
}

impl From<Program> for System {
    fn from(program: Program) -> System {
        match program {
            Program::Etcd => System::Etcd,
            Program::KvService => System::KvService,
            Program::HostInMemory => System::HostInMemory,
            Program::HostOnTables => System::HostOnTables,
            Program::HostTuned => System::HostTuned,
            Program::Baseline => System::Baseline,
        }
    }
}

impl fmt::Display for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        System::from(*self).fmt(f)
    }
}

impl fmt::Display for System {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}
