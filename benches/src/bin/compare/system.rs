//! The compared systems, and what their members have in common.

use std::fmt;

use serde::Deserialize;

/// A system that runs as three processes. The first one is the reference.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Program {
    /// etcd from Debian.
    Etcd,
    /// Example service of raft-core.
    KvService,
}

/// A system with figures.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum System {
    Etcd,
    KvService,
    /// Three members of raft-core in this process, with a state machine that counts commands.
    Embedded,
    /// The same with a log that stores nothing.
    EmbeddedMemory,
}

/// Addresses of a member.
#[derive(Clone, Debug)]
pub(crate) struct Address {
    pub(crate) client: String,
    pub(crate) peer: String,
    /// Address at which the other members reach `peer`.
    pub(crate) advertised: String,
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
    /// Both programs, in the order in which they take turns.
    pub(crate) const BOTH: [Program; 2] = [Program::Etcd, Program::KvService];
}

impl System {
    /// All systems, in the order of the tables.
    pub(crate) const ALL: [System; 4] =
        [System::Etcd, System::KvService, System::Embedded, System::EmbeddedMemory];

    /// Pairs of systems whose figures are divided, if both were measured under the same load.
    pub(crate) const RATIOS: [(System, System); 3] = [
        (System::KvService, System::Etcd),
        (System::Embedded, System::Etcd),
        (System::Embedded, System::EmbeddedMemory),
    ];

    /// Name of the system in tables and files.
    pub(crate) fn name(self) -> &'static str {
        match self {
            System::Etcd => "etcd",
            System::KvService => "kv_service",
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
