//! The systems of the comparison.

use std::fmt;

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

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
