//! File descriptors, which every connection and every open file of a process needs.

use std::fs::File;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::disk::system;

/// Number of descriptors reserved for files that must be opened even when connections use all
/// others.
const RESERVE: usize = 16;
/// Number of reserved descriptors that connections cannot use. Otherwise callers could take the
/// whole reserve at once.
const FOR_FILES: usize = 8;

/// Whether this process wants a reserve. Programs that open a few files do not.
static WANTED: AtomicBool = AtomicBool::new(false);

static KEPT: Mutex<Vec<File>> = Mutex::new(Vec::new());

/// Raises this process's limit of open descriptors to the maximum allowed, and reserves a few for
/// [`with_reserve`]. Returns the limit. Repeated calls are harmless.
pub fn raise() -> usize {
    system::raise_descriptor_limit();
    WANTED.store(true, Ordering::Relaxed);
    refill(&mut kept());
    limit()
}

/// Returns the maximum number of open descriptors of this process.
#[must_use]
pub fn limit() -> usize {
    let current = system::descriptor_limit();
    current.map_or(usize::MAX, |limit| usize::try_from(limit).unwrap_or(usize::MAX))
}

/// Returns `wanted` connections, capped at `percent` of this process's descriptors; at least 1. All
/// listeners of a process together should leave a quarter of the descriptors free.
#[must_use]
pub fn affordable(wanted: usize, percent: usize) -> usize {
    wanted.min(limit().saturating_mul(percent) / 100).max(1)
}

/// Opens a file or socket that the program cannot do without. If all descriptors are in use,
/// releases one from the reserve, if [`raise`] has made one, and retries.
pub fn with_reserve<T>(mut open: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    loop {
        match open() {
            // Another thread may take the released descriptor, so retry until the reserve is empty.
            Err(error) if is_exhausted(&error) && kept().pop().is_some() => {}
            Err(error) => return Err(error),
            Ok(opened) => {
                refill(&mut kept());
                return Ok(opened);
            }
        }
    }
}

/// Releases one descriptor of the reserve for a new connection. Returns false if the rest is for
/// files.
#[must_use]
pub fn make_room_for_caller() -> bool {
    let mut kept = kept();
    kept.len() > FOR_FILES && kept.pop().is_some()
}

/// Refills the reserve with the descriptors that were lent to connections, as far as there are free
/// ones.
pub fn restore() {
    refill(&mut kept());
}

/// Returns whether an open failed because this process or the system has too many open files.
#[must_use]
pub fn is_exhausted(error: &io::Error) -> bool {
    error.raw_os_error().is_some_and(|code| system::TOO_MANY_FILES.contains(&code))
}

/// Refills the reserve as far as there are free descriptors.
fn refill(kept: &mut Vec<File>) {
    while WANTED.load(Ordering::Relaxed) && kept.len() < RESERVE {
        let Ok(file) = File::open(system::NULL_DEVICE) else { return };
        kept.push(file);
    }
}

fn kept() -> MutexGuard<'static, Vec<File>> {
    KEPT.lock().unwrap_or_else(PoisonError::into_inner)
}
