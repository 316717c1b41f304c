//! Chooses the size of a table of keys whose limits no operator has set.
//!
//! The leader proposes each size as ordinary `KeyLimits`. So nothing here decides about an entry,
//! and only the limits themselves can tell a grown table from an operator's. They also do so after
//! a restart or a restore.
//!
//! A limit takes no memory: a grown table drops its keys after five minutes. So the table grows in
//! one step to the largest size that its replies allow, and follows their length from then on.

use std::ops::RangeInclusive;

use telegraph_proto::raft::KeyLimits;

use crate::consensus::sessions::keys::{DEFAULT_LIMITS, KEY_BYTES, Keys};

/// Each size of a grown table is a multiple of this prime, which nobody chooses by chance. It is
/// part of the format, and so is [`STEPS`].
const STEP: u32 = 32_771;

/// Multiples from just above the default to just below 2^20 keys, beyond which the queue doubles.
const STEPS: RangeInclusive<u32> = 5..=31;

/// Memory for a grown table while a snapshot is written: half of what our smallest deployment has.
const MEMORY_BYTES: u64 = 256 << 20;

/// Memory for a key without its reply. The queue, the index and the allocator take 136 bytes. The
/// state machine may keep its records in memory too, and a snapshot copies those.
const KEY_MEMORY_BYTES: u64 = 136 + 2 * (KEY_BYTES + 8);

/// Copies of a reply: in the queue, in the records, and for a snapshot.
const REPLY_COPIES: u64 = 3;

/// Further keys that must fit before a size is raised, so that it does not go back and forth.
const MARGIN: u64 = STEP as u64 / 4;

/// State of a table whose size may have to change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Usage {
    /// Present limit.
    pub(crate) keys: u32,
    /// Number of keys that fit into memory, if their replies are like those in the table.
    fitting: u64,
    /// Log time until which young keys take nearly all of the present room.
    scarce_until: u64,
    /// Log time until which young keys would take half of the default room.
    busy_until: u64,
    /// Log time of the last command.
    pub(crate) log_time_ms: u64,
}

/// Returns whether limits are the default ones or those of a grown table.
pub(crate) fn is_automatic(limits: KeyLimits) -> bool {
    limits == DEFAULT_LIMITS || is_grown(limits)
}

pub(crate) fn is_grown(KeyLimits { keys, keep_seconds }: KeyLimits) -> bool {
    keep_seconds == DEFAULT_LIMITS.keep_seconds
        && keys.is_multiple_of(STEP)
        && STEPS.contains(&(keys / STEP))
}

impl Keys {
    /// Returns `None` if an operator has set the limits, or if the default ones suffice.
    pub(crate) fn usage(&self, log_time_ms: u64) -> Option<Usage> {
        // A grown table drops older keys that the default one keeps, so that grows at the last
        // moment.
        let scarce_until = match self.limits == DEFAULT_LIMITS {
            true => self.young_until(DEFAULT_LIMITS.keys - DEFAULT_LIMITS.keys / 16),
            false => self.scarce_until(),
        };
        let is_outgrown = self.limits == DEFAULT_LIMITS && log_time_ms < scarce_until;
        let may_change = self.outages_ms.is_some() && (is_outgrown || is_grown(self.limits));
        may_change.then(|| {
            let replies = (REPLY_COPIES * self.reply_bytes).div_ceil(self.count().max(1));
            Usage {
                keys: self.limits.keys,
                fitting: MEMORY_BYTES / (KEY_MEMORY_BYTES + replies),
                scarce_until,
                busy_until: self.young_until(DEFAULT_LIMITS.keys / 2),
                log_time_ms,
            }
        })
    }
}

impl Usage {
    /// Returns the limits that the table should have at a log time, unless it has them.
    pub(crate) fn wanted(&self, now_ms: u64) -> Option<KeyLimits> {
        let keys = if now_ms >= self.busy_until {
            DEFAULT_LIMITS.keys
        } else if now_ms < self.scarce_until && self.fitting >= u64::from(self.keys) {
            largest_size(self.fitting.saturating_sub(MARGIN)).max(self.keys)
        } else {
            largest_size(self.fitting).min(self.keys)
        };
        (keys != self.keys).then_some(KeyLimits { keys, ..DEFAULT_LIMITS })
    }
}

/// Returns the largest size of at most that many keys, but never less than the default.
fn largest_size(keys: u64) -> u32 {
    let size = STEPS.map(|steps| steps * STEP).rfind(|size| u64::from(*size) <= keys);
    size.unwrap_or(DEFAULT_LIMITS.keys)
}
