//! A log time that this node has seen, so that log time does not go back at a restart. The log
//! cannot tell it, because the last entry of an idle cluster is up to an hour old.
//! `DATA/log-time` holds `reached MILLISECONDS` and `applied MILLISECONDS`.

use std::io;

use crate::identity::text_file::DataFiles;

const FILE: &str = "log-time";

/// A lower bound of log time. Both fields are milliseconds since 1970, and 0 if there is none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TimeFloor {
    /// Time that the log clock has shown.
    pub(crate) reached_ms: u64,
    /// Time of the last command that was applied at that moment.
    pub(crate) applied_ms: u64,
}

impl TimeFloor {
    /// Returns the lower bound for a log whose last command has the time `applied_ms`.
    ///
    /// A later command voids the floor. Its leader may not have known the floor, and a jump to it
    /// would then shorten what that command has granted.
    pub(crate) fn after(self, applied_ms: u64) -> u64 {
        let is_valid = applied_ms > 0 && self.applied_ms == applied_ms;
        if is_valid { self.reached_ms.max(applied_ms) } else { applied_ms }
    }

    /// Returns the saved floor, unless the file is missing or damaged.
    pub(crate) fn read(files: &DataFiles) -> Option<TimeFloor> {
        let lines = files.file(FILE).read().ok()??;
        Some(TimeFloor {
            reached_ms: lines.first()?.strip_prefix("reached ")?.parse().ok()?,
            applied_ms: lines.get(1)?.strip_prefix("applied ")?.parse().ok()?,
        })
    }

    /// Saves the floor without a sync: its loss only makes things expire later. Blocks.
    pub(crate) fn note(self, files: &DataFiles) -> io::Result<()> {
        let TimeFloor { reached_ms, applied_ms } = self;
        files.file(FILE).note(&[format!("reached {reached_ms}"), format!("applied {applied_ms}")])
    }
}
