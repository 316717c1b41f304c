//! The compared systems, and what their members have in common.

use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// A system that runs as three processes, with TLS. The first one is the reference.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Program {
    /// etcd from Debian.
    Etcd,
    /// A typed map in memory, on `raft-core-host`.
    HostInMemory,
    /// The same with a typed table of `raft-core-redb`.
    HostOnTables,
}

/// Conditions under which both systems run.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Layout {
    /// Round trip between the members.
    pub(crate) round_trip: Duration,
    /// Whether every sync takes 2 ms longer.
    pub(crate) slow_syncs: bool,
    /// Whether etcd's election timeout is shortened to about that of raft-core.
    pub(crate) equal_timers: bool,
    /// Whether etcd compacts only when it is asked to.
    pub(crate) manual_compaction: bool,
    /// Whether the host has room for an idempotency key with every write.
    pub(crate) many_keys: bool,
}

impl Layout {
    pub(crate) const USUAL: Layout = Layout {
        round_trip: Duration::ZERO,
        slow_syncs: false,
        equal_timers: false,
        manual_compaction: false,
        many_keys: false,
    };
}

/// A system with figures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum System {
    Etcd,
    HostInMemory,
    HostOnTables,
    /// `HostOnTables` while a query reads all rows.
    BesideScan,
    /// An HTTPS server that does nothing.
    Bare,
}

/// Addresses of a member.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Address {
    /// Address of etcd's gRPC service.
    pub(crate) client: SocketAddr,
    /// Address of the JSON gateway.
    pub(crate) http: SocketAddr,
    pub(crate) peer: SocketAddr,
    /// Address at which the other members reach `peer`.
    pub(crate) advertised: SocketAddr,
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
    /// The programs that are compared with a small state.
    pub(crate) const BOTH: [Program; 2] = [Program::Etcd, Program::HostInMemory];
}

impl System {
    /// All systems, in the order of the tables.
    pub(crate) const ALL: [System; 5] = [
        System::Etcd,
        System::HostInMemory,
        System::HostOnTables,
        System::BesideScan,
        System::Bare,
    ];

    /// Pairs of systems whose figures are divided, if both were measured under the same load.
    pub(crate) const RATIOS: [(System, System); 4] = [
        (System::HostInMemory, System::Etcd),
        (System::HostOnTables, System::Etcd),
        (System::BesideScan, System::HostOnTables),
        (System::HostInMemory, System::Bare),
    ];

    /// Name of the system in tables and files.
    pub(crate) fn name(self) -> &'static str {
        match self {
            System::Etcd => "etcd",
            System::HostInMemory => "host in memory",
            System::HostOnTables => "host on tables",
            System::BesideScan => "beside a scan",
            System::Bare => "bare HTTPS",
        }
    }
}

impl From<Program> for System {
    fn from(program: Program) -> System {
        match program {
            Program::Etcd => System::Etcd,
            Program::HostInMemory => System::HostInMemory,
            Program::HostOnTables => System::HostOnTables,
        }
    }
}

impl fmt::Display for Program {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(System::from(*self).name())
    }
}
