//! The calls of SQLite that rusqlite lacks.

#![allow(unsafe_code, reason = "each call says why it is sound")]

use std::sync::{Mutex, PoisonError};

use rusqlite::{Connection, ffi};

/// Number of the living [`HeapCap`]s, and the limit from before the first.
static CAPS: Mutex<(usize, i64)> = Mutex::new((0, 0));

/// Makes SQLite's allocations fail above a limit, until it is dropped. That limit holds for the
/// whole process, so it should only stop the single step that nothing else can.
pub(crate) struct HeapCap {
    soft_limit: i64,
}

/// Returns whether the transaction has violated more deferred foreign keys than it has mended.
pub(crate) fn has_deferred_violations(db: &Connection) -> bool {
    status(db, ffi::SQLITE_DBSTATUS_DEFERRED_FKS, false) > 0
}

/// Returns the number of pages that the connection has written since the last call.
pub(crate) fn take_written_pages(db: &Connection) -> u64 {
    status(db, ffi::SQLITE_DBSTATUS_CACHE_WRITE, true)
}

/// Returns the size of the connection's cache, which includes the pages that it has yet to write.
pub(crate) fn cache_bytes(db: &Connection) -> u64 {
    status(db, ffi::SQLITE_DBSTATUS_CACHE_USED, false)
}

/// Returns the memory that all connections of the process have taken.
pub(crate) fn heap_bytes() -> u64 {
    // SAFETY: it has no arguments, and may be called from any thread.
    unsafe { ffi::sqlite3_memory_used() }.cast_unsigned()
}

fn status(db: &Connection, what: i32, resets: bool) -> u64 {
    let (mut current, mut highest) = (0, 0);
    // SAFETY: the borrow keeps the connection open and on this thread. SQLite writes only to the
    // two numbers, and keeps no pointer.
    unsafe { ffi::sqlite3_db_status(db.handle(), what, &mut current, &mut highest, resets.into()) };
    current.cast_unsigned().into()
}

impl HeapCap {
    /// Allows so many bytes beyond those in use.
    pub(crate) fn new(bytes: u64) -> HeapCap {
        let mut caps = CAPS.lock().unwrap_or_else(PoisonError::into_inner);
        let limit = i64::try_from(heap_bytes().saturating_add(bytes)).unwrap_or(i64::MAX);
        // SAFETY: these take and return plain numbers, and may be called from any thread. A
        // negative limit changes nothing.
        let (soft_limit, hard_limit) =
            unsafe { (ffi::sqlite3_soft_heap_limit64(-1), ffi::sqlite3_hard_heap_limit64(-1)) };

        // Several nodes may share a process. A limit of the service's own stays as it is.
        if caps.0 == 0 {
            caps.1 = hard_limit;
        }
        if caps.1 == 0 {
            // SAFETY: as above.
            unsafe { ffi::sqlite3_hard_heap_limit64(limit.max(hard_limit)) };
        }
        caps.0 += 1;
        HeapCap { soft_limit: if soft_limit == hard_limit { caps.1 } else { soft_limit } }
    }
}

impl Drop for HeapCap {
    fn drop(&mut self) {
        let mut caps = CAPS.lock().unwrap_or_else(PoisonError::into_inner);
        caps.0 -= 1;
        if caps.0 == 0 {
            // SAFETY: as in `new`. The hard limit has changed the soft one too.
            unsafe {
                ffi::sqlite3_hard_heap_limit64(caps.1);
                ffi::sqlite3_soft_heap_limit64(self.soft_limit);
            }
        }
    }
}
