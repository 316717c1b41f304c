//! The systems of the comparison on SQLite. It has the items of `system.rs`.

use std::fmt;
use std::path::Path;

use clap::ValueEnum;
use hiqlite::LogSync;
use serde::{Deserialize, Serialize};

use crate::cluster::hiqlite::Hiqlite;
use crate::cluster::raft_database::RaftDatabase;
use crate::cluster::raft_sqlite::RaftSqlite;
use crate::load::{self, Load, Measured};

pub(crate) const CALLERS: &[u32] = &[1, 64];

pub(crate) const AIMS: &[(System, u32, f64)] =
    &[(System::TypedMachine, 64, 0.95), (System::HiqliteDefault, 64, 3.2)];

/// A way to replicate a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ValueEnum)]
pub(crate) enum System {
    /// The `Database` of raft-core-sqlite, which takes SQL and applies each write once.
    Database,
    /// A typed `SqliteMachine` that runs the same SQL.
    TypedMachine,
    /// hiqlite with `LogSync::Immediate`, which syncs its log before it acknowledges.
    HiqliteImmediate,
    /// hiqlite with its default, which syncs its log every 200 ms.
    HiqliteDefault,
}

impl System {
    pub(crate) const OURS: System = System::Database;

    pub(crate) async fn measure(self, load: Load, directory: &Path) -> anyhow::Result<Measured> {
        match self {
            System::Database => load::run(RaftDatabase::start(directory).await?, load).await,
            System::TypedMachine => load::run(RaftSqlite::start(directory).await?, load).await,
            System::HiqliteImmediate | System::HiqliteDefault => {
                let sync = (self == System::HiqliteImmediate).then_some(LogSync::Immediate);
                load::run(Hiqlite::start(directory, sync).await?, load).await
            }
        }
    }

    pub(crate) fn acknowledges_from(self) -> &'static str {
        if self == System::HiqliteDefault { "page cache" } else { "disk" }
    }
}

impl fmt::Display for System {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.to_possible_value().ok_or(fmt::Error)?.get_name())
    }
}
