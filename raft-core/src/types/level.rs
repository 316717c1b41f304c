//! What a build can apply.
//!
//! A release that adds kinds of entries has a higher level. The membership records the level of
//! each member. Before a feature proposes an entry of a new kind, it lets the level of that kind
//! begin (`node/levels.rs`), which takes one entry and succeeds only if all members have the level.
//! Until then, a member can go back to an earlier release.

use std::fmt;

/// Generation of the entries in a log. A build can apply those of its level and of all lower ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Level(pub u32);

impl Level {
    /// Level of 0.2.0, and of a member without a record. Every cluster begins with it.
    pub const FIRST: Level = Level(0);

    /// Level of this release.
    pub const PRESENT: Level = Level(1);
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Limits of what this node applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Readable {
    /// Highest version of the service's commands.
    pub(crate) version: u32,
    /// Highest level of the engine.
    pub(crate) level: Level,
}

impl Readable {
    /// Returns the limits of this release with a service of that version.
    pub(crate) fn upto(version: u32) -> Readable {
        Readable { version, level: Level::PRESENT }
    }
}
