//! The systems of the comparison on SQLite. It has the items of `system.rs`.

use std::fmt;
use std::path::Path;

use clap::ValueEnum;
use hiqlite::LogSync;
use serde::{Deserialize, Serialize};

use crate::cluster::hiqlite::Hiqlite;
use crate::cluster::own_store::OwnStore;
use crate::cluster::raft_sqlite::RaftSqlite;
use crate::load::{self, Load, Measured};

pub(crate) const CALLERS: &[u32] = &[64];

pub(crate) const AIMS: &[(System, u32, f64)] =
    &[(System::OwnStore, 64, 0.7), (System::HiqliteImmediate, 64, 5.0)];

/// A way to replicate a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ValueEnum)]
pub(crate) enum System {
    /// raft-core-sqlite, with its savepoints and guards.
    RaftCoreSqlite,
    /// raft-core with a hand-written store that has a declaration.
    OwnStore,
    /// The same without a declaration, so that no replies are stored.
    OwnStoreUnchecked,
    /// hiqlite with `LogSync::Immediate`, which syncs its log before it acknowledges.
    HiqliteImmediate,
    /// hiqlite with its default, which syncs its log every 200 ms.
    HiqliteDefault,
}

impl System {
    pub(crate) const OURS: System = System::RaftCoreSqlite;

    pub(crate) async fn measure(self, load: Load, directory: &Path) -> anyhow::Result<Measured> {
        match self {
            System::RaftCoreSqlite => load::run(RaftSqlite::start(directory).await?, load).await,
            System::OwnStore | System::OwnStoreUnchecked => {
                load::run(OwnStore::start(directory, self == System::OwnStore).await?, load).await
            }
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
