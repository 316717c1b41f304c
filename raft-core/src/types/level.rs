//! What a build can apply.
//!
//! A release that adds kinds of entries has a higher level. The membership records the level of
//! each member. Before a feature proposes an entry of a new kind, it lets the level of that kind
//! begin (`node/levels.rs`), which takes one entry and succeeds only if all members have the level.
//! Until then, a member can go back to an earlier release.

use std::fmt;
use std::ops::RangeInclusive;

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

/// The level of a state and its highest command version, as records and snapshots have them.
///
/// 0.2.0 knows no levels, but it refuses a state whose version is too high. So the level takes the
/// place of the version, counted down from the highest number. It thus also survives a backup or a
/// restore by 0.2.0, which drops all that it does not know.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StoredVersion {
    /// The command version at the first level, and otherwise the level.
    pub(crate) word: u32,
    /// The command version at any later level; 0 if it is unknown.
    pub(crate) beside_level: u32,
}

impl StoredVersion {
    /// The levels that a word can stand for. This is part of the format.
    const LEVELS: RangeInclusive<u32> = 1..=255;

    pub(crate) fn new(version: u32, level: Level) -> StoredVersion {
        match level {
            Level::FIRST => StoredVersion { word: version, beside_level: 0 },
            Level(level) => StoredVersion { word: u32::MAX - level, beside_level: version },
        }
    }

    /// Returns the command version and the level.
    pub(crate) fn read(self) -> (u32, Level) {
        let level = u32::MAX - self.word;
        match StoredVersion::LEVELS.contains(&level) {
            true => (self.beside_level, Level(level)),
            false => (self.word, Level::FIRST),
        }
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
