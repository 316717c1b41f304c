//! Settings of the write-ahead log.

use crate::log::wal::error::WalError;

/// Settings of the write-ahead log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WalConfig {
    /// Size at which a new segment is started (16 MiB; 4 KiB to 1 GiB). Smaller segments free space
    /// sooner after a purge, larger ones make fewer files. A group is never split, so a segment can
    /// exceed this size if a single group does.
    pub segment_bytes: u64,
    /// Size of the log's tail kept in memory (16 MiB). Followers that keep up, and the state
    /// machine, read from there. Entries that are not yet durable are kept beyond this bound.
    pub cache_bytes: usize,
    /// Backlog of bytes not yet durable below which `when_room` lets appenders continue (8 MiB:
    /// about half a segment, and several times the size that one `fdatasync` should cover).
    pub room_bytes: usize,
    /// Backlog above which `append` blocks its caller (64 MiB). Bounds the memory for callers that
    /// do not await `when_room`.
    pub backlog_max_bytes: usize,
    /// Size of the zeros written after a group that makes its segment longer (256 KiB; 0 for none),
    /// so that syncs of the following groups change no metadata. The log runs out of disk space
    /// earlier by this amount, and reads this much more after a crash.
    pub preallocate_bytes: u64,
    /// Usual group size above which no zeros are written ahead (32 KiB). They would last for only
    /// a few groups, and cost more disk time than they save.
    pub preallocate_group_max_bytes: usize,
    /// Maximum number of purged segments whose files are kept and written again (8; 0 for none).
    /// Recycled segments have format version 2.
    pub spare_segments: usize,
    /// Free disk space below which a purge keeps no file, and removes those kept before (2 GiB).
    pub spare_min_free_bytes: u64,
    /// Unit of the system's page cache (4 KiB; 1 byte to 64 KiB). Writes into a recycled segment
    /// end at a multiple of it: before a partial write, the system would read the old content.
    pub page_bytes: u64,
}

impl Default for WalConfig {
    fn default() -> WalConfig {
        WalConfig {
            segment_bytes: 16 << 20,
            cache_bytes: 16 << 20,
            room_bytes: 8 << 20,
            backlog_max_bytes: 64 << 20,
            preallocate_bytes: 256 << 10,
            preallocate_group_max_bytes: 32 << 10,
            spare_segments: 8,
            spare_min_free_bytes: 2 << 30,
            page_bytes: 4 << 10,
        }
    }
}

impl WalConfig {
    /// Checks that all settings are within their bounds.
    ///
    /// # Errors
    /// [`WalError::Config`] names the setting that is out of bounds.
    pub(crate) fn validate(&self) -> Result<(), WalError> {
        let refuse = |why: &str| Err(WalError::Config(why.into()));
        if !(4 << 10..=1 << 30).contains(&self.segment_bytes) {
            return refuse("segment_bytes must be between 4 KiB and 1 GiB");
        }
        if self.room_bytes == 0 {
            return refuse("room_bytes must not be 0: no append would ever have room");
        }
        if !(self.room_bytes..=1 << 30).contains(&self.backlog_max_bytes) {
            return refuse("backlog_max_bytes must be between room_bytes and 1 GiB");
        }
        if self.preallocate_bytes > 16 << 20 {
            return refuse("preallocate_bytes must be at most 16 MiB");
        }
        if !(1..=64 << 10).contains(&self.page_bytes) {
            return refuse("page_bytes must be between 1 and 64 KiB");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_defaults_are_valid_and_nonsense_is_refused() {
        WalConfig::default().validate().unwrap();
        for bad in [
            WalConfig { segment_bytes: 100, ..WalConfig::default() },
            WalConfig { segment_bytes: u64::MAX, ..WalConfig::default() },
            WalConfig { room_bytes: 0, ..WalConfig::default() },
            WalConfig { backlog_max_bytes: 1, ..WalConfig::default() },
            WalConfig { backlog_max_bytes: usize::MAX, ..WalConfig::default() },
            WalConfig { preallocate_bytes: 1 << 30, ..WalConfig::default() },
            WalConfig { page_bytes: 0, ..WalConfig::default() },
        ] {
            assert!(matches!(bad.validate(), Err(WalError::Config(_))), "{bad:?}");
        }
    }
}
