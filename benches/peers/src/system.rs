//! The systems of the comparison.

use std::fmt;
use std::path::Path;

use clap::ValueEnum;
use hiqlite::LogSync;
use serde::{Deserialize, Serialize};

use crate::cluster::d_engine::DEngine;
use crate::cluster::hiqlite::Hiqlite;
use crate::cluster::raft_core::RaftCore;
use crate::load::{self, Load, Measured};

/// Numbers of writes under way.
pub(crate) const CALLERS: &[u32] = &[1, 64, 256, 1024];

/// The lowest intended ratios of our writes per second to those of a system, by the number of
/// writes under way.
pub(crate) const AIMS: &[(System, u32, f64)] = &[
    (System::HiqliteImmediate, 1, 2.5),
    (System::HiqliteImmediate, 64, 12.0),
    (System::HiqliteImmediate, 256, 25.0),
    (System::HiqliteImmediate, 1024, 30.0),
];

/// A library with its setting for durability.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ValueEnum)]
pub(crate) enum System {
    /// raft-core, which syncs its log before it acknowledges.
    RaftCore,
    /// hiqlite with `LogSync::Immediate`, which syncs its log before it acknowledges.
    HiqliteImmediate,
    /// hiqlite with its default, which syncs its log every 200 ms.
    HiqliteDefault,
    /// d-engine, which acknowledges from memory and syncs in the background.
    DEngine,
}

impl System {
    /// The system to which the ratios refer.
    pub(crate) const OURS: System = System::RaftCore;

    pub(crate) async fn measure(self, load: Load, directory: &Path) -> anyhow::Result<Measured> {
        match self {
            System::RaftCore => load::run(RaftCore::start(directory).await?, load).await,
            System::HiqliteImmediate => {
                load::run(Hiqlite::start(directory, Some(LogSync::Immediate)).await?, load).await
            }
            System::HiqliteDefault => load::run(Hiqlite::start(directory, None).await?, load).await,
            System::DEngine => load::run(DEngine::start(directory).await?, load).await,
        }
    }

    /// Returns the place of a write at the time of its acknowledgement.
    pub(crate) fn acknowledges_from(self) -> &'static str {
        match self {
            System::RaftCore | System::HiqliteImmediate => "disk",
            System::HiqliteDefault => "page cache",
            System::DEngine => "memory",
        }
    }
}

impl fmt::Display for System {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            System::RaftCore => "raft-core",
            System::HiqliteImmediate => "hiqlite-immediate",
            System::HiqliteDefault => "hiqlite-default",
            System::DEngine => "d-engine",
        })
    }
}
