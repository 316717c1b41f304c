//! Gives the pages of deleted rows back to a disk that needs them. SQLite would reuse them itself,
//! but Raft's log and the next snapshot cannot.

use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use rusqlite::TransactionBehavior::Immediate;
use rusqlite::{Connection, Result, Transaction};

use crate::disks::{self, Disks};
use crate::schema;

/// What `PRAGMA auto_vacuum` returns for a file that cannot shrink in place.
const NO_AUTO_VACUUM: i64 = 0;

/// Size of the free pages below which a step is not worth its syncs.
const WORTHWHILE_BYTES: u64 = 1 << 20;

/// Size of the pages that one step gives back at most.
const STEP_BYTES: u64 = 4 << 20;

/// Time after which a step ends, because commands and reads wait for it. SQLite searches the list
/// of the free pages for each one, so a long list makes them slow.
const STEP_TIME: Duration = Duration::from_millis(50);

/// Number of pages between two looks at the clock.
const STRIDE: i64 = 8;

/// A step takes at most this part of the free space, because each page that it moves puts several
/// into the WAL.
const DISK_SHARE: u64 = 16;

/// Lets an empty database shrink later. SQLite needs a map of the pages for that, which it can add
/// only by writing the whole file anew.
pub(crate) fn enable(db: &Connection) -> Result<()> {
    if !can_shrink(db)? {
        db.execute_batch("PRAGMA auto_vacuum = INCREMENTAL")?;
    }

    // `connect` may have written the first page already, and may also have forbidden a `VACUUM`.
    if !can_shrink(db)?
        && let Err(error) = db.execute_batch("VACUUM")
    {
        tracing::warn!(%error, "the new database cannot shrink; allow a VACUUM in `connect`");
    }
    Ok(())
}

/// Returns the number of pages that the next step should give back. That is none while the disk is
/// well above its mark, and has room for a snapshot.
pub(crate) fn due(db: &Connection, disks: &Disks) -> Result<Option<u64>> {
    let (Some(link), Some(spaces)) = (disks.link.get(), disks.spaces()) else { return Ok(None) };
    let space = spaces.store;
    let is_tight =
        space.free_bytes / 2 < space.mark_bytes || link.lacks_snapshot_room.load(Relaxed);
    if !is_tight || bytes(db)? < WORTHWHILE_BYTES || !can_shrink(db)? {
        return Ok(None);
    }

    let pages = STEP_BYTES.min(space.free_bytes / DISK_SHARE) / disks::page_bytes(db)?;
    Ok((pages > 0).then_some(pages))
}

/// Moves about that many pages away from the end of the file. The next complete checkpoint cuts it.
pub(crate) fn give_back(writer: &Connection, pages: u64) -> Result<()> {
    let began = Instant::now();
    let db = Transaction::new_unchecked(writer, Immediate)?;
    for _ in 0..pages.div_ceil(STRIDE.cast_unsigned()) {
        db.pragma(None, "incremental_vacuum", STRIDE, |_| Ok(()))?;
        if began.elapsed() >= STEP_TIME {
            break;
        }
    }
    db.commit()
}

/// Returns the size of the free pages.
pub(crate) fn bytes(db: &Connection) -> Result<u64> {
    Ok(schema::number(db, "PRAGMA freelist_count")?.cast_unsigned() * disks::page_bytes(db)?)
}

fn can_shrink(db: &Connection) -> Result<bool> {
    Ok(schema::number(db, "PRAGMA auto_vacuum")? != NO_AUTO_VACUUM)
}
