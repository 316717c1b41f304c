//! The room of the database's disk, and of the disk that has SQLite's temporary files.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, LazyLock, Mutex, OnceLock, PoisonError};

use raft_core::internal::{DiskSpace, Room, StoreLink};
use rusqlite::{Connection, Result};

use crate::error::Error;
use crate::file::File;
use crate::limits::Limit;
use crate::{schema, system};

/// What one write may take of the memory: a quarter, so that a step above it does no harm yet.
pub(crate) static WRITE_MEMORY_BYTES: LazyLock<u64> =
    LazyLock::new(|| raft_core_base::memory::usable_bytes().unwrap_or(4 << 30) / 4);

/// Room for what an ordinary write adds: in Raft's log, in the WAL and in the database.
const ADDED_BYTES: u64 = 3 * Limit::ORDINARY.bytes;

/// Size of the pages that its rows may lie on. Each goes into the WAL and into a temporary file.
const CHANGED_BYTES: u64 = 2 * Limit::ORDINARY.rows * 4096;

/// Size of the writer's cache. SQLite writes no changed page before that is full.
pub(crate) const CACHE_BYTES: u64 = 16 << 20;

/// What `PRAGMA cache_size` returns unless somebody has set it.
const USUAL_CACHE_SIZE: i64 = -2000;

/// Number of ordinary writes that stands for ample room.
pub(crate) const AMPLE_WRITES: u32 = 1024;

pub(crate) struct Disks {
    /// Set when a node starts on the store.
    pub(crate) link: OnceLock<Arc<StoreLink>>,
    /// Whether a snapshot is being written, which takes room that is still free.
    pub(crate) is_writing_snapshot: AtomicBool,
    pub(crate) wal: PathBuf,
    pub(crate) directory: PathBuf,
    pub(crate) temporary: PathBuf,
    database: PathBuf,
    takes_turns: bool,
    /// Size of the database once its WAL is copied. Locked while the room is measured, so that no
    /// older figure replaces a newer one.
    bytes: Mutex<u64>,
}

/// The space of both disks at one moment.
#[derive(Clone, Copy)]
pub(crate) struct Spaces {
    pub(crate) store: DiskSpace,
    pub(crate) temporary: DiskSpace,
}

impl Disks {
    pub(crate) fn new(file: &File) -> Result<Disks, Error> {
        // SQLite puts the WAL beside the target of a link.
        let database = file.path.canonicalize().map_err(Error::io)?;
        let mut wal = database.clone();
        wal.as_mut_os_string().push("-wal");
        Ok(Disks {
            link: OnceLock::new(),
            is_writing_snapshot: AtomicBool::new(false),
            wal,
            directory: database.parent().unwrap_or(&database).to_owned(),
            temporary: system::temporary_directory(),
            database,
            takes_turns: file.definition.is_limited,
            bytes: Mutex::default(),
        })
    }

    /// Returns `None` outside a node, and if a disk does not say.
    pub(crate) fn spaces(&self) -> Option<Spaces> {
        let link = self.link.get()?;
        Some(Spaces {
            store: link.space(&self.directory).ok()?,
            temporary: link.space(&self.temporary).ok()?,
        })
    }

    pub(crate) fn wal_bytes(&self) -> u64 {
        length(&self.wal)
    }

    /// Returns the last report of the room, if this store takes turns.
    pub(crate) fn room(&self) -> Option<Room> {
        self.link.get()?.room()
    }

    /// Reports the room to the node. With a connection, it first asks for the size of the database.
    pub(crate) fn measure(&self, db: Option<&Connection>) -> Result<Option<Spaces>> {
        let mut bytes = self.bytes.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(db) = db {
            *bytes = database_bytes(db)?;
        }
        let Some(link) = self.link.get() else { return Ok(None) };
        link.bytes.set(*bytes);
        link.wal_bytes.set(self.wal_bytes());

        let spaces = self.spaces();
        if self.takes_turns {
            link.set_room(self.room_for(*bytes, spaces));
        }
        Ok(spaces)
    }

    fn room_for(&self, bytes: u64, spaces: Option<Spaces>) -> Room {
        // The log keeps a quarter of the low-disk mark, as it does from other deletions.
        let spare = |space: DiskSpace| space.free_bytes.saturating_sub(space.mark_bytes / 4);
        let (mut store_bytes, temporary_bytes) =
            spaces.map_or((u64::MAX, u64::MAX), |it| (spare(it.store), spare(it.temporary)));
        if self.is_writing_snapshot.load(Relaxed) {
            let left = spaces.map_or(0, |it| it.store.mark_bytes.min(store_bytes) / 2);
            store_bytes = store_bytes.saturating_sub(bytes).max(left);
        }
        let store_bytes = store_bytes.saturating_sub(bytes.saturating_sub(length(&self.database)));

        // All writes together cannot change more pages than there are.
        let changed_bytes = CHANGED_BYTES.min(bytes);
        let writes = (store_bytes / (ADDED_BYTES + 2 * changed_bytes))
            .max(store_bytes.saturating_sub(2 * bytes) / ADDED_BYTES);
        let has_temporary_room = temporary_bytes >= changed_bytes + Limit::ORDINARY.bytes;
        Room {
            store_bytes,
            temporary_bytes,
            memory_bytes: *WRITE_MEMORY_BYTES,
            ordinary_commands: if has_temporary_room { writes.min(1 << 30) as u32 } else { 0 },
        }
    }

    /// Says which directories SQLite may have filled. It has given the room back by now.
    pub(crate) fn describe(&self) -> String {
        let (directory, temporary) = (self.directory.display(), self.temporary.display());
        match self.spaces() {
            Some(spaces) if !spaces.are_one_disk() => format!(
                "the database is in {directory} with {} MiB free, and SQLite's temporary files are \
                 in {temporary} with {} MiB free",
                spaces.store.free_bytes >> 20,
                spaces.temporary.free_bytes >> 20
            ),
            _ => {
                format!("the database and SQLite's temporary files are on the disk of {directory}")
            }
        }
    }
}

impl Spaces {
    /// Returns the spaces as they were at least when this room was reported.
    pub(crate) fn before_use_of(self, room: Room) -> Spaces {
        let with = |space: DiskSpace, spare: u64| {
            if spare == 0 {
                return space;
            }
            let reported = spare.saturating_add(space.mark_bytes / 4).min(space.total_bytes);
            DiskSpace { free_bytes: space.free_bytes.max(reported), ..space }
        };
        Spaces {
            store: with(self.store, room.store_bytes),
            temporary: with(self.temporary, room.temporary_bytes),
        }
    }

    /// Two measurements of one disk differ by no more than can be written between them.
    pub(crate) fn are_one_disk(&self) -> bool {
        self.store.total_bytes == self.temporary.total_bytes
            && self.store.free_bytes.abs_diff(self.temporary.free_bytes) <= 1 << 20
    }
}

/// Returns the size of the database as a connection sees it.
pub(crate) fn database_bytes(db: &Connection) -> Result<u64> {
    Ok(pragma(db, "PRAGMA page_count")? * page_bytes(db)?)
}

/// Works like [`database_bytes`], without the free pages.
pub(crate) fn used_bytes(db: &Connection) -> Result<u64> {
    Ok(database_bytes(db)? - pragma(db, "PRAGMA freelist_count")? * page_bytes(db)?)
}

pub(crate) fn page_bytes(db: &Connection) -> Result<u64> {
    pragma(db, "PRAGMA page_size")
}

fn pragma(db: &Connection, sql: &str) -> Result<u64> {
    schema::cached(db, sql)?.query_row([], |row| row.get(0)).map(i64::cast_unsigned)
}

fn length(path: &Path) -> u64 {
    fs::metadata(path).map_or(0, |file| file.len())
}

/// Sizes the writer's cache, unless `connect` has done so.
pub(crate) fn size_cache(db: &Connection) -> Result<()> {
    if schema::number(db, "PRAGMA cache_size")? != USUAL_CACHE_SIZE {
        return Ok(());
    }
    db.pragma_update(None, "cache_size", -(CACHE_BYTES >> 10).cast_signed())
}
