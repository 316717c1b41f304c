//! The wall clock, and how much of it is believed.

/// Largest step of the clock that is believed without a second source, in milliseconds: a day.
const PLAUSIBLE_MS: u64 = 86_400_000;

/// Reading of the clock. All times are in milliseconds since 1970.
///
/// - `believed` follows each plausible step of `wall`, and stands still at a jump. The two are
///   equal again when the clock returns, or when another clock confirms it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Time {
    pub(crate) wall: u64,
    pub(crate) believed: u64,
    /// Highest reading at which the timer of a message may have started.
    pub(crate) highest: u64,
}

impl Time {
    pub(crate) fn advance(&mut self, wall: u64) {
        if wall.abs_diff(self.believed) <= PLAUSIBLE_MS {
            self.believed = wall;
        } else if wall.abs_diff(self.wall) <= PLAUSIBLE_MS {
            self.believed = self.believed.saturating_add(wall).saturating_sub(self.wall);
        }
        (self.wall, self.highest) = (wall, self.highest.max(wall));
    }

    /// Believes the clock, unless it has jumped again since the reading that was confirmed.
    pub(crate) fn confirm(&mut self, wall: u64) {
        if self.wall.abs_diff(wall) <= PLAUSIBLE_MS {
            self.believed = self.wall;
        }
    }

    pub(crate) fn is_doubted(self) -> bool {
        self.wall != self.believed
    }

    /// Returns `true` if the clock has come back from far ahead, even if it is still doubted.
    pub(crate) fn was_ahead(self) -> bool {
        self.highest.saturating_sub(self.latest()) > PLAUSIBLE_MS
    }

    /// Returns the time by which messages are deleted.
    pub(crate) fn earliest(self) -> u64 {
        self.wall.min(self.believed)
    }

    /// Returns the time by which messages are dated and hidden. With the date of a clock that is
    /// behind, the retention would delete them as soon as it is corrected.
    pub(crate) fn latest(self) -> u64 {
        self.wall.max(self.believed)
    }
}
