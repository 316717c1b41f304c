//! Reading a range of entries: the tail from the cache under the lock, older entries from disk
//! without the lock.
//!
//! While a reader is at the disk, the log may change. It still returns entries that were purged
//! meanwhile, since they existed when the read began. After a truncation it returns what it has so
//! far and adds no entries of another history.

use std::io;

use crate::log::log_store::Record;
use crate::log::wal::reader::{ReadResult, damaged};
use crate::log::wal::shared::Shared;
use crate::log::wal::state::WalState;

/// Maximum number of entries looked up at once, so that the lock is held only briefly.
const EXTENT_MAX_ENTRIES: usize = 1024;

/// See [`crate::log::log_store::LogStore::read`].
pub(crate) fn read(
    shared: &Shared,
    from: u64,
    to: u64,
    max_bytes: usize,
) -> io::Result<Vec<Record>> {
    let mut found = ReadResult::new(from, max_bytes);
    let mut truncations = None;
    loop {
        let mut state = shared.lock();
        state.check_failed()?;
        let first = state.index.first_index();
        let (Some(first), Some(last)) = (first, state.index.last_index()) else { break };
        let moved = *truncations.get_or_insert(state.truncations) != state.truncations;
        if found.records.is_empty() {
            found.next = found.next.max(first);
        }
        let to = to.min(last + 1);
        if moved || found.next < first || found.next >= to || found.push_cached(&state, to) {
            break;
        }
        let extent = state.index.extent(found.next, to, EXTENT_MAX_ENTRIES);
        let extent =
            extent.ok_or_else(|| damaged("no segment file holds a requested log entry"))?;
        state.stats.disk_reads += extent.offsets.len() as u64;
        drop(state);
        let wanted = extent.first + extent.offsets.len() as u64;
        match shared.reader.read(&extent, &mut found) {
            Ok(()) if found.next < wanted => break,
            Ok(()) => {}
            // The segment may have been purged since, and its file removed or written again.
            Err(error) => {
                let oldest = shared.lock().index.segments.front().map(|oldest| oldest.number);
                if oldest <= Some(extent.segment) {
                    return Err(error);
                }
            }
        }
    }
    Ok(found.records)
}

/// See [`crate::log::log_store::LogStore::read_cached`].
pub(crate) fn read_cached(
    state: &WalState,
    from: u64,
    to: u64,
    max_bytes: usize,
) -> io::Result<Option<Vec<Record>>> {
    state.check_failed()?;
    let (Some(first), Some(last)) = (state.index.first_index(), state.index.last_index()) else {
        return Ok(Some(Vec::new()));
    };
    let (from, to) = (from.max(first), to.min(last + 1));
    if from >= to {
        return Ok(Some(Vec::new()));
    }
    let mut found = ReadResult::new(from, max_bytes);
    // Each round is read once for each follower and once to apply it, and few are larger than this.
    found.records.reserve((to - from).min(256) as usize);
    Ok(found.push_cached(state, to).then_some(found.records))
}
