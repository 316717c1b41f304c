//! The write-ahead log: Raft's entries, vote and committed pointer in files.
//!
//! # The path of an append
//!
//! `append` encodes the entries into the group being gathered and into the tail cache
//! (`state.rs`, `record.rs`, `cache.rs`); they are readable at once. The writer
//! (`writer.rs`) takes the group once the previous one is durable, fills in its header
//! (`group.rs`), opens a new segment if the current one is full (`segment.rs`), writes,
//! syncs, records the offsets of the entries (`index.rs`) and calls the callbacks. Reads of
//! entries that have left the cache go to the files (`range.rs`, `reader.rs`). After a
//! restart, `checked.rs` reads the segments (`scan.rs`) and distinguishes a torn tail from
//! damage (`tail.rs`), and `recovery.rs` repairs the traces of a crash.
//!
//! The log treats entries, votes and pointers as opaque bytes. It never retries, and it never
//! repairs damage: a damaged node is replaced and copies the log from its peers ("Protocol-Aware
//! Recovery", FAST'18).
//!
//! # The files
//!
//! A log is a directory with the segments `NNNNNNNNNNNNNNNN.wal`, named by their number in 16
//! hexadecimal digits, ascending without a gap, and `wal.lock`, which is locked while the log is
//! open. Files of purged segments wait as `*.spare` to be used again (`spares.rs`). Other files are
//! ignored. All numbers are little-endian; all checksums are CRC32C
//! (Castagnoli). The byte layout of each part is in the file named:
//!
//! ```text
//! segment = head (76 bytes, segment.rs), opening group, change groups..., seal group
//! group   = header (48 bytes, group.rs), records...
//! record  = header (32 bytes, record.rs), payload
//! ```
//!
//! Bytes are only ever appended. Durable bytes never change until the segment is purged. So that a
//! sync need not make a new length durable, the newest file is longer than its content: zeros are
//! written ahead (`writer.rs`), or the file is **recycled**. The rest is cut off before the next
//! segment is created, when the log is closed, and when it is opened after a crash.
//!
//! - A **record** is one change: an entry, a vote, a committed pointer, a truncation or a purge.
//!   Applying the records in order gives the state of the log.
//! - A **group** is the unit that one `write` and one `fdatasync` make durable. It counts as a
//!   whole or not at all. Groups are numbered across all segments. A group is written only after
//!   the previous one is durable, so its header, which repeats its own offset, states that
//!   everything before that offset is durable. Its checksum includes the segment's nonce, so no
//!   payload and no remnant of another file can pass for a group.
//! - The **opening group** repeats the vote, the committed pointer and the purge point, so that
//!   older segments can be removed without losing them.
//! - The **seal** is an empty group that ends a segment. It is written once the next segment and
//!   its name are durable, and before the next segment takes its first change. So a sealed segment
//!   without a successor is damage, and so is a successor with changes after an unsealed segment.
//! - The **end mark** follows the last group of a recycled segment, and proves that it is durable.
//! - The **head** holds the nonces of this segment and of the previous one, and the length of the
//!   previous one. A segment that was shortened, or replaced by another copy, does not match its
//!   successor.
//! - A **purge** record names the oldest segment still needed. Older segments are removed after the
//!   record is durable, oldest first, each with a sync of the directory. The segments present are
//!   therefore always a gapless end of the sequence. If they begin later than the last purge says,
//!   a segment is missing.
//!
//! # Crashes and damage
//!
//! When the log is opened, reading stops at the first group that is not valid.
//!
//! - In the newest segment, if the group can be the last write cut off half-way, it is a **torn
//!   tail**. It was not acknowledged, and is cut off and reported as [`Recovery::torn_tail`] (in a
//!   recycled file only if its header is there), or as [`Recovery::zeros`] if it is all zeros.
//! - Anywhere else, or if other data follows, or if no torn write can have left the group like this
//!   (it has its full length and none of its sectors is missing), it is **damage**. The log does
//!   not open; [`WalError::Corrupt`] names the file and the offset.
//! - If the newest segment has no valid start and its predecessor has no seal, its creation was
//!   interrupted, and it is removed. The same holds for segment 1 if no other segment ever existed.
//!
//! Some damage looks like a crash when only the log directory is examined: the newest file cut
//! short, or zeroed from a group's header to its end; a change in the last group, if that group
//! holds zeros where a sector, the group's part of one, or its end may be missing, or if the
//! segment is recycled and a crash took its end mark (`tail.rs`); all files gone, which
//! [`Recovery::created`] reports. A node that knows from elsewhere that it had more entries (its
//! applied state is ahead of the log) must not continue.
//!
//! # Errors while running
//!
//! The first failed write or sync fails the log permanently: every callback, pending or later, gets
//! that error, and reads fail. The log opens again after a restart if the disk works: recovery
//! needs no free space. The content of the failed group may or may not be there then; it was not
//! acknowledged.
//!
//! # What is promised, and the tests in `wal/tests/` that show it
//!
//! - Acknowledged data is synced, names included, both as the system and as the disk see it:
//!   `as_the_system_sees_it_every_acknowledgement_follows_a_sync_of_all_that_was_written`,
//!   `every_acknowledgement_follows_a_sync_of_what_it_acknowledges`,
//!   `a_segment_is_durable_before_its_predecessor_is_sealed_and_both_before_use`.
//! - No timers, and one sync for all queued changes: `nothing_in_the_log_waits_for_a_time`,
//!   `all_that_queues_behind_a_sync_rides_on_the_next`,
//!   `sixty_four_writers_in_flight_cost_as_many_syncs_as_one`.
//! - A log whose tail is torn, zeroed or cut at any byte opens at its last whole group, and reports
//!   it: `a_tail_cut_at_any_byte_opens_with_the_last_whole_group_and_says_so`,
//!   `a_tail_zeroed_from_any_byte_of_the_last_group_opens_and_says_so`,
//!   `after_a_cut_the_log_goes_on_and_opens_again`.
//! - No crash state loses acknowledged data or brings dropped data back:
//!   `every_crash_state_of_every_two_changes_of_a_new_log_is_recovered`,
//!   `every_crash_state_of_every_two_changes_at_the_end_of_a_segment_is_recovered`,
//!   `every_crash_state_of_every_three_changes_is_recovered`,
//!   `a_crash_at_every_disk_operation_loses_nothing_acknowledged_and_resurrects_nothing`.
//! - A changed bit and a missing, shortened or stale segment are rejected, with file and offset:
//!   `every_bit_of_a_small_log_matters`,
//!   `a_flipped_bit_anywhere_is_refused_naming_file_and_offset`,
//!   `a_missing_segment_is_refused_whichever_it_is`,
//!   `a_shortened_segment_is_refused_at_every_length`, `a_stale_or_foreign_segment_is_refused`; for
//!   the last group, `a_bit_of_the_last_group_is_refused_or_only_that_group_is_lost`.
//! - Opening is idempotent, a crash during it is harmless, and a torn first segment opens as new:
//!   `a_log_opens_as_it_was_closed_and_twice_the_same`,
//!   `a_crash_at_every_step_of_recovery_is_harmless`,
//!   `a_first_segment_torn_before_any_acknowledgement_opens_as_new`.
//! - On any error every callback is called, nothing is retried, and a restart recovers:
//!   `after_an_error_at_any_operation_every_callback_gets_it_and_a_restart_heals`,
//!   `after_a_full_disk_every_callback_gets_the_error_and_a_restart_with_room_heals`,
//!   `a_failed_sync_is_not_retried_and_the_error_names_its_cause`,
//!   `a_failed_log_touches_the_disk_no_more`.
//! - Memory and the size of a read are bounded:
//!   `the_cache_serves_the_tail_and_stays_within_its_bound`,
//!   `a_caller_that_outruns_the_disk_is_held_back_not_refused`,
//!   `old_entries_come_from_the_disk_and_within_the_limit_of_bytes`,
//!   `opening_reads_every_byte_once_and_holds_one_segment_and_four_bytes_an_entry`.
//! - Zeros written ahead hide neither damage nor a torn write:
//!   `groups_take_the_place_of_zeros_and_a_kill_leaves_the_rest_of_them`,
//!   `a_flipped_bit_before_zeros_is_refused_and_one_among_them_harms_nothing`,
//!   `a_group_torn_before_zeros_is_cut_and_told`,
//!   `zeros_in_any_segment_but_the_newest_are_refused`.
//! - The old content of a recycled file never counts, and hides no damage before an end mark:
//!   `every_crash_state_of_every_two_changes_around_a_recycled_file_is_recovered`,
//!   `whole_old_records_in_a_torn_group_do_not_count`,
//!   `a_flipped_bit_in_a_recycled_segment_is_refused_even_in_its_last_group`.
//! - A purge frees disk space, except for the spare files:
//!   `spare_files_are_bounded_and_go_when_space_is_short_or_the_log_ends`,
//!   `a_purge_of_nine_tenths_leaves_at_most_a_fifth_of_the_disk`,
//!   `disk_space_comes_back_after_a_purge_while_entries_are_read`.

mod cache;
pub(crate) mod checked;
pub(crate) mod config;
pub(crate) mod error;
pub(crate) mod group;
pub(crate) mod index;
mod little_endian;
pub(crate) mod opening;
mod range;
pub(crate) mod reader;
pub(crate) mod record;
pub(crate) mod recovery;
pub(crate) mod scan;
pub(crate) mod segment;
mod shared;
mod spares;
mod state;
mod tail;
mod writer;

#[cfg(test)]
mod tests;

use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use std::{fmt, io};

use bytes::Bytes;
use tracing::Span;

use crate::disk::Disk;
use crate::log::log_store::{Durable, LogPosition, LogState, LogStats, LogStore, Record};
use crate::log::wal::config::WalConfig;
use crate::log::wal::error::WalError;
use crate::log::wal::opening::prepare;
use crate::log::wal::recovery::Recovery;
use crate::log::wal::shared::Shared;
use crate::log::wal::state::WalState;
use crate::log::wal::writer::Writer;

/// An open log. Dropping it closes it, which waits for the writer.
pub struct Wal {
    shared: Arc<Shared>,
    writer: Mutex<Driver>,
}

/// Runs the writer: a thread, or a simulation step by step.
enum Driver {
    Thread(JoinHandle<()>),
    Steps(Box<Writer>),
    Ended,
}

impl Wal {
    /// Opens the log in `dir`, creating it if missing, and starts its writer thread. Blocks: it
    /// reads the whole log.
    ///
    /// # Errors
    /// If another owner has the log open, if it is damaged, or if a disk operation fails.
    pub fn open(
        dir: &Path,
        disk: Arc<dyn Disk>,
        config: WalConfig,
    ) -> Result<(Wal, Recovery), WalError> {
        config.validate()?;
        let (writer, shared, report) = prepare(dir, disk, config)?;
        let node = Span::current();
        let thread = thread::Builder::new()
            .name("raft-wal".into())
            .spawn(move || node.in_scope(|| writer.run()))
            .map_err(|source| WalError::Io {
                operation: "start the writer thread for",
                path: dir.to_owned(),
                source,
            })?;
        Ok((Wal { shared, writer: Mutex::new(Driver::Thread(thread)) }, report))
    }

    /// Opens the log without a thread: it writes only when [`Wal::step`] is called. For
    /// simulations. An append never waits, however large the backlog is.
    pub fn open_stepped(
        dir: &Path,
        disk: Arc<dyn Disk>,
        config: WalConfig,
    ) -> Result<(Wal, Recovery), WalError> {
        config.validate()?;
        let config = WalConfig { backlog_max_bytes: usize::MAX, ..config };
        let (writer, shared, report) = prepare(dir, disk, config)?;
        Ok((Wal { shared, writer: Mutex::new(Driver::Steps(Box::new(writer))) }, report))
    }

    /// Makes one group durable or removes one segment; returns `false` if there is no work.
    pub fn step(&self) -> bool {
        let mut driver = self.writer.lock().unwrap_or_else(PoisonError::into_inner);
        match &mut *driver {
            Driver::Steps(writer) => writer.step(),
            Driver::Thread(_) | Driver::Ended => false,
        }
    }

    /// Calls `wake` once at the next accepted change, after which [`Wal::step`] has work. Replaces
    /// an earlier `wake`, and drops it when the log is dropped.
    pub fn on_change(&self, wake: Box<dyn FnOnce() + Send>) {
        self.shared.lock().on_change = Some(wake);
    }
}

impl Drop for Wal {
    fn drop(&mut self) {
        if let Err(error) = self.close() {
            // The cause was logged at the time of the failure.
            tracing::debug!(%error, "the log was closed after it had failed");
        }
    }
}

impl fmt::Debug for Wal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Wal").field("state", &self.state()).finish_non_exhaustive()
    }
}

impl LogStore for Wal {
    fn state(&self) -> LogState {
        self.shared.lock().state()
    }

    fn append(&self, records: Vec<Record>, done: Durable) {
        self.shared.submit(done, |state| state.append(records));
    }

    fn save_vote(&self, vote: Bytes, done: Durable) {
        self.shared.submit(done, |state| state.save_vote(vote));
    }

    fn save_committed(&self, committed: Bytes) {
        let mut state = self.shared.lock();
        if let Err(error) = state.check_open().and_then(|()| state.save_committed(committed)) {
            tracing::debug!(%error, "the committed pointer was not saved");
        }
    }

    fn truncate_after(&self, keep: Option<u64>, done: Durable) {
        self.shared.submit(done, |state| state.truncate_after(keep));
    }

    fn purge(&self, upto: LogPosition, done: Durable) {
        self.shared.submit(done, |state| state.purge(upto));
    }

    fn read(&self, from: u64, to_exclusive: u64, max_bytes: usize) -> io::Result<Vec<Record>> {
        range::read(&self.shared, from, to_exclusive, max_bytes)
    }

    fn read_cached(
        &self,
        from: u64,
        to_exclusive: u64,
        max_bytes: usize,
    ) -> io::Result<Option<Vec<Record>>> {
        range::read_cached(&self.shared.lock(), from, to_exclusive, max_bytes)
    }

    fn durable_last(&self) -> Option<LogPosition> {
        self.shared.lock().durable_last()
    }

    fn when_room(&self, wake: Box<dyn FnOnce() + Send>) {
        let mut state = self.shared.lock();
        if state.has_room() {
            drop(state);
            wake();
        } else {
            state.await_room(wake);
        }
    }

    fn failed(&self) -> Option<Arc<io::Error>> {
        self.shared.lock().failed.clone()
    }

    fn release_space(&self) {
        if self.shared.lock().stats.spare_bytes > 0 {
            self.shared.submit(Box::new(drop), WalState::release_spares);
        }
    }

    fn bytes_between(&self, from: u64, to_exclusive: u64) -> io::Result<u64> {
        let index = &self.shared.lock().index;
        Ok(index.bytes_from(from).saturating_sub(index.bytes_from(to_exclusive)))
    }

    fn stats(&self) -> LogStats {
        self.shared.lock().stats()
    }

    fn abandon(&self) {
        self.shared.fail(io::Error::other("the node was halted"));
    }

    fn close(&self) -> io::Result<()> {
        self.shared.begin_close();
        let mut driver = self.writer.lock().unwrap_or_else(PoisonError::into_inner);
        match std::mem::replace(&mut *driver, Driver::Ended) {
            // The last handle may be dropped by a callback, on the writer's own thread.
            Driver::Thread(thread) if thread.thread().id() == thread::current().id() => {}
            Driver::Thread(thread) => {
                if thread.join().is_err() {
                    self.shared.fail(io::Error::other("the log writer panicked"));
                }
            }
            Driver::Steps(mut writer) => {
                while writer.step() {}
                writer.end();
            }
            Driver::Ended => {}
        }
        self.shared.lock().check_failed()
    }
}
