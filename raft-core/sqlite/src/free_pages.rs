//! Gives the pages of deleted rows back to a disk that needs them. SQLite would reuse them itself,
//! but Raft's log and the next snapshot cannot.

use raft_core::internal::DiskSpace;
use rusqlite::{Connection, Result};

use crate::{disks, schema};

/// What `PRAGMA auto_vacuum` returns for a file that cannot shrink in place.
const NO_AUTO_VACUUM: i64 = 0;

/// Size of the free pages below which a step is not worth its syncs.
const WORTHWHILE_BYTES: u64 = 1 << 20;

/// Size of the pages that one step gives back at most. Commands wait for it.
const STEP_BYTES: u64 = 4 << 20;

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

/// Returns the number of pages that the next step should give back. That is none while the disk
/// has ample room for a snapshot.
pub(crate) fn due(db: &Connection, space: DiskSpace) -> Result<Option<u64>> {
    let used_bytes = disks::used_bytes(db)?;
    let unused_bytes = disks::database_bytes(db)?.saturating_sub(used_bytes);
    let has_room = space.free_bytes >= used_bytes.saturating_add(2 * space.mark_bytes);
    if has_room || unused_bytes < WORTHWHILE_BYTES || !can_shrink(db)? {
        return Ok(None);
    }

    let pages = STEP_BYTES.min(space.free_bytes / DISK_SHARE) / disks::page_bytes(db)?;
    Ok((pages > 0).then_some(pages))
}

/// Moves that many pages away from the end of the file. The next complete checkpoint cuts it.
pub(crate) fn give_back(writer: &Connection, pages: u64) -> Result<()> {
    writer.pragma(None, "incremental_vacuum", pages.cast_signed(), |_| Ok(()))
}

fn can_shrink(db: &Connection) -> Result<bool> {
    Ok(schema::number(db, "PRAGMA auto_vacuum")? != NO_AUTO_VACUUM)
}
