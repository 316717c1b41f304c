//! The single writer: takes groups, writes each with one `write` and one `fdatasync`, then calls
//! the callbacks that waited for it.
//!
//! While one group is being written, the next one is gathered (`state.rs`). One sync thus covers
//! all changes that queued up during the last: group commit without a timer. The writer runs on its
//! own thread, or step by step under the control of a simulation.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use crate::disk::{Disk, DiskLock};

use crate::log::wal::config::WalConfig;
use crate::log::wal::group::{GROUP_HEADER_BYTES, GroupKind};
use crate::log::wal::index::SegmentRun;
use crate::log::wal::segment::{self, Carried, Head, Segment};
use crate::log::wal::shared::Shared;
use crate::log::wal::spares::Spares;
use crate::log::wal::state::{Group, Work};

/// Writes the segment files.
///
/// Invariants:
/// - everything before `active.bytes` is durable whenever a group is started. Only in the newest
///   segment does anything follow it: zeros, or an end mark and the old content of a recycled file;
/// - `carried` is the state after the groups written so far, so that a new segment repeats earlier
///   state but nothing of its own first group of changes.
pub(crate) struct Writer {
    pub(crate) shared: Arc<Shared>,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) dir: PathBuf,
    pub(crate) config: WalConfig,
    pub(crate) active: Segment,
    /// Length of the active segment before its first change, in bytes.
    pub(crate) active_start_bytes: u64,
    pub(crate) next_group: u64,
    pub(crate) carried: Carried,
    /// Length of a group in bytes, averaged over about the last eight.
    pub(crate) usual_group_bytes: usize,
    /// Buffer for the group after the one that is being gathered.
    pub(crate) next_buffer: Vec<u8>,
    pub(crate) spares: Spares,
    /// Excludes other owners for as long as this writer may write.
    pub(crate) _lock: DiskLock,
}

impl Writer {
    /// Runs until the log is closed and everything is durable, or until the log fails.
    pub(crate) fn run(mut self) {
        while let Some(work) = self.shared.await_work(&mut self.next_buffer) {
            self.perform(work);
        }
        self.end();
    }

    /// Frees the space held for later groups when the log is closed, unless it has failed.
    pub(crate) fn end(&mut self) {
        if self.shared.lock().failed.is_none()
            && let Err(error) = self.release_space()
        {
            self.shared.fail(error);
        }
    }

    fn release_spares(&mut self) -> io::Result<()> {
        self.shared.lock().stats.spare_bytes = 0;
        self.spares.clear(&*self.disk)
    }

    fn release_space(&mut self) -> io::Result<()> {
        self.release_spares()?;
        match self.mark_end()? {
            Some(end) => self.active.cut(end),
            None => self.active.trim().map(drop),
        }
    }

    /// Does one unit of work, at most one group or one removal; returns `false` if there is none.
    pub(crate) fn step(&mut self) -> bool {
        let work = self.shared.lock().take(&mut self.next_buffer);
        work.is_some_and(|work| {
            self.perform(work);
            true
        })
    }

    fn perform(&mut self, work: Work) {
        // A panic fails the log like an error does, so that a bug never leaves callers waiting.
        let result = catch_unwind(AssertUnwindSafe(|| match work {
            Work::Group(group) => self.write_group(group),
            Work::Retire(segment) => self.retire(&segment),
            Work::ReleaseSpares => self.release_spares(),
        }));
        let result = result.unwrap_or_else(|_| Err(io::Error::other("the log writer panicked")));
        if let Err(error) = result {
            tracing::error!(
                dir = %self.dir.display(),
                %error,
                "the log has failed and accepts no more writes; check the disk, then restart the \
                 node"
            );
            self.shared.fail(error);
        }
    }

    /// Makes one group durable, publishes it, and calls its callbacks.
    fn write_group(&mut self, mut group: Group) -> io::Result<()> {
        if group.records == 0 {
            // The callers only wait for earlier changes. Those are durable, since groups are
            // written in order.
            self.next_buffer = group.buffer;
            let published = self.shared.lock().publish(self.active.bytes, self.active.bytes);
            self.shared.complete(published);
            return Ok(());
        }
        let length = group.buffer.len() as u64;
        let full = self.active.bytes.saturating_add(length) > self.config.segment_bytes;
        let mut syncs = 1;
        if full && self.active.bytes > self.active_start_bytes {
            syncs += self.roll()?;
        }
        let (base, head) = (self.active.bytes, self.active.head);
        let (header, body) = group.buffer.split_at_mut(GROUP_HEADER_BYTES);
        let described =
            head.group(GroupKind::Changes, (self.next_group, base), (body, group.records));
        header.copy_from_slice(&described.encode(head.nonce));
        self.next_group = next_number(self.next_group)?;
        let end = base + length;
        self.usual_group_bytes = match self.usual_group_bytes {
            0 => group.buffer.len(),
            usual => (usual * 7 + group.buffer.len()) / 8,
        };
        let zeros = self.zeros_after(end);
        group.buffer.resize(group.buffer.len() + zeros as usize, 0);
        self.active.file_bytes = self.active.file_bytes.max(end + zeros);
        let started = Instant::now();
        self.active.file.write_at(&group.buffer, base)?;
        self.active.file.sync_data()?;
        let took = started.elapsed();
        self.active.bytes = end;
        self.carried = group.carried;
        self.next_buffer = group.buffer;
        let mut state = self.shared.lock();
        let stats = &mut state.stats;
        stats.groups += 1;
        stats.syncs += syncs;
        stats.bytes_written += length;
        state.sync.time(took);
        let published = state.publish(base, self.active.bytes);
        drop(state);
        self.shared.complete(published);
        self.mark_end().map(drop)
    }

    /// Returns the number of zeros to write after a group that ends at `end`; at most 16 MiB.
    ///
    /// When a file grows, each sync writes its new length to the file system's journal. Groups that
    /// overwrite zeros avoid that cost. If the zeros would last for only a few groups of the usual
    /// size, writing them costs more than it saves.
    fn zeros_after(&self, end: u64) -> u64 {
        let config = &self.config;
        if end > self.active.file_bytes {
            let is_worthwhile = self.usual_group_bytes <= config.preallocate_group_max_bytes;
            let ahead = config.preallocate_bytes.min(config.segment_bytes.saturating_sub(end));
            if is_worthwhile { ahead } else { 0 }
        } else if self.active.head.is_recycled {
            let page_end = (end + GROUP_HEADER_BYTES as u64).next_multiple_of(config.page_bytes);
            page_end.min(self.active.file_bytes) - end
        } else {
            0
        }
    }

    /// Writes the end mark if the segment is recycled (`tail.rs`), and returns the mark's end.
    fn mark_end(&mut self) -> io::Result<Option<u64>> {
        // A callback may have failed the log, after which the disk is not touched.
        if !self.active.head.is_recycled || self.shared.lock().failed.is_some() {
            return Ok(None);
        }
        self.active.write_empty(GroupKind::EndMark, self.next_group).map(Some)
    }

    /// Creates the next segment and seals the current one; returns the number of syncs.
    ///
    /// Recovery relies on the order: the file is cut to its content before a successor exists, the
    /// successor is durable before the seal is written, and the seal is durable before the
    /// successor is used.
    fn roll(&mut self) -> io::Result<u64> {
        let syncs = 3 + u64::from(self.active.trim()?);
        let spare = self.spares.take(&*self.disk);
        let head = Head {
            number: next_number(self.active.head.number)?,
            nonce: self.disk.nonce(),
            previous_nonce: self.active.head.nonce,
            previous_bytes: self.active.bytes,
            first_group: next_number(self.next_group)?,
            last_index: self.shared.lock().durable_last().map(|last| last.index),
            is_recycled: spare.is_some(),
        };
        let next =
            segment::create(&*self.disk, &self.dir, (head, &self.carried), spare.as_deref())?;
        let sealed_bytes = self.active.write_empty(GroupKind::Seal, self.next_group)?;
        self.active.file.sync_data()?;
        self.next_group = next_number(head.first_group)?;
        self.active_start_bytes = next.bytes;
        self.active = next;
        let mut state = self.shared.lock();
        state.stats.bytes_written += self.active.bytes + GROUP_HEADER_BYTES as u64;
        state.stats.spare_bytes = self.spares.bytes();
        state.stats.recycled_segments += u64::from(head.is_recycled);
        if let Some(sealed) = state.index.segments.back_mut() {
            sealed.bytes = sealed_bytes;
        }
        state.add_segment(head.number, self.active.bytes);
        Ok(syncs)
    }

    /// Takes a segment that is no longer needed out of the log. Segments leave one at a time, each
    /// durably, so that the rest is a gapless end of the sequence at any power loss.
    fn retire(&mut self, segment: &SegmentRun) -> io::Result<()> {
        let path = segment::path(&self.dir, segment.number);
        self.spares.retire(&*self.disk, &self.config, (&path, segment.bytes))?;
        self.shared.reader.forget(segment.number);
        self.shared.lock().stats.spare_bytes = self.spares.bytes();
        self.disk.sync_dir(&self.dir)
    }
}

impl std::fmt::Debug for Writer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Writer").field("dir", &self.dir).field("active", &self.active).finish()
    }
}

fn next_number(number: u64) -> io::Result<u64> {
    number
        .checked_add(1)
        .ok_or_else(|| io::Error::other("the log's sequence numbers are exhausted"))
}
