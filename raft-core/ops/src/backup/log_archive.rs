//! Stores the applied entries in pieces, between the backups of `archive.rs`.
//!
//! The names in the store say where to go on, so the nodes need no agreement. Each node fills its
//! own directory. The leader fills a bucket, and the others add what it lacks once in each term: a
//! new leader may have got those entries only within a snapshot.
//!
//! The log is never pinned for this. Every node keeps [`KEEP_LOG_BYTES`] of it, also across a
//! restart. If the store is away for longer than that lasts, a new backup begins another chain.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use raft_core::error::ReadError;
use raft_core::{Node, Position};
use tokio::time::{Instant, sleep, timeout};

use crate::backup::archive::{Archive, Report, TICK, has_cluster};
use crate::backup::findings::Archived;
use crate::backup::history::{Chain, History};
use crate::backup::inventory::{BackupName, Inventory, marks};
use crate::backup::piece::PieceName;
use crate::backup::schedule::Notice;
use crate::backup::store::Store;

/// Size of the entries from which a piece is stored at once, whatever the period.
const PIECE_BYTES: u64 = 16 << 20;

/// Log that a node keeps behind its snapshot. It outlasts an election at any rate of writes.
pub(super) const KEEP_LOG_BYTES: u64 = 16 * PIECE_BYTES;

/// Time to store a small piece. A dead connection must not hold up the next ones for long.
const PIECE_TIMEOUT: Duration = Duration::from_secs(30);

/// Rate at which a larger piece still gets through, in bytes a second.
const SLOWEST_RATE: u64 = 30_000;

/// Pause before the first retry. It doubles, because each retry lists the store.
const FIRST_PAUSE: Duration = Duration::from_secs(1);

/// Age at which a listing is repeated, so that files which have vanished are noticed.
const LISTING_LIFE: Duration = Duration::from_mins(10);

/// What makes the last listing outdated when it changes.
#[derive(PartialEq)]
struct Circumstances {
    term: u64,
    is_in_charge: bool,
    stored: Option<BackupName>,
}

pub(super) struct LogArchive<'a> {
    pub(super) archive: &'a Archive,
    pub(super) node: &'a Node,
    pub(super) every: Duration,
}

/// The place from which the next piece goes on.
struct Cursor {
    history: String,
    last: Position,
    time_unix_ms: u64,
    /// The chains of the listing. There are none if the backup is still being stored.
    chains: Vec<Chain>,
}

impl LogArchive<'_> {
    /// Never returns. It may block, so it needs a thread of its own.
    pub(super) async fn run(&self, report: Report<'_>) {
        while !has_cluster(self.node) {
            sleep(TICK).await;
        }

        let task = self.archive.tasks().log;
        let errors = self.node.task_errors();
        let mut pause = FIRST_PAUSE;
        loop {
            let Err(error) = Box::pin(self.follow()).await else { continue };
            if !errors.is_failing(task) {
                pause = FIRST_PAUSE;
            }

            let location = self.archive.schedule.directory.display();
            let error = &format!("failed to archive the log in {location}: {error:#}");
            if errors.fail(task, error) {
                report(Notice::TaskFailed { task, error });
            }
            sleep(pause).await;
            pause = self.archive.retry_pause().min(pause * 2);
        }
    }

    /// Waits for the pieces up to the node's last backup, which it stores right after that backup.
    /// A failure only ends the wait: the backup is whole without them, and `status` reports it.
    pub(super) async fn reach_backup(&self) {
        let index = self.archive.findings().stored.as_ref().map_or(0, |it| it.last.index);
        let end = Instant::now() + PIECE_TIMEOUT;
        while self.archive.findings().logged_index < index {
            if Instant::now() > end || self.node.task_errors().is_failing(self.archive.tasks().log)
            {
                return;
            }
            sleep(TICK / 10).await;
        }
    }

    fn circumstances(&self) -> Circumstances {
        Circumstances {
            term: self.node.status().term,
            is_in_charge: self.archive.is_in_charge(self.node),
            stored: self.archive.findings().stored.clone(),
        }
    }

    /// Lists the store, and stores pieces until that listing is outdated.
    async fn follow(&self) -> Result<()> {
        let before = self.circumstances();
        if before.is_in_charge {
            let unknown = Archived { index: 0, was_current: Instant::now() };
            self.archive.findings().archived.get_or_insert(unknown);
        } else {
            self.archive.findings().archived = None;
        }

        let store = Store::open(&self.archive.schedule.directory)?;
        let inventory = Inventory(store.list().await?);
        let listed = Instant::now();
        let id = inventory.history_of(&marks(self.node)).unwrap_or_default();
        let history = History::within(&inventory, id);
        // A follower with other recipients, or with none, must not add to the leader's chain.
        let is_author =
            history.backups.last().is_some_and(|it| self.archive.is_author(&inventory, it));
        drop(inventory);

        let mut cursor =
            if before.is_in_charge || is_author { self.find_end(&history) } else { None };
        if cursor.is_none() && before.is_in_charge {
            self.archive.shared.wake.notify_one();
        }

        let mut due = Instant::now();
        loop {
            if cursor.is_none() && before.is_in_charge {
                cursor = self.after_begun_backup(&history);
                // Another node may have stored the backup.
                if cursor.is_none() && listed.elapsed() > self.archive.retry_pause() {
                    return self.archive.check_room();
                }
            }
            if let Some(cursor) = &mut cursor {
                let waiting = self.node.applied_bytes_after(cursor.last);
                if Instant::now() >= due || waiting.is_none_or(|bytes| bytes >= PIECE_BYTES) {
                    due = Instant::now() + self.every;
                    self.catch_up(&store, cursor).await?;
                    // Just after a piece, a long listing delays the next one least.
                    if listed.elapsed() > LISTING_LIFE {
                        return Ok(());
                    }
                }
            }
            if !before.is_in_charge {
                cursor = None;
                self.node.task_errors().clear(self.archive.tasks().log);
            }

            sleep(TICK / 4).await;
            if self.circumstances() != before {
                return Ok(());
            }
        }
    }

    /// Returns the end of the first chain that this node's log continues, which also fills gaps.
    fn find_end(&self, history: &History) -> Option<Cursor> {
        let chains = history.chains();
        let end = *chains.iter().find(|it| self.node.applied_bytes_after(it.last).is_some())?;
        Some(Cursor {
            history: history.id.clone(),
            last: end.last,
            time_unix_ms: end.last_unix_ms,
            chains,
        })
    }

    /// The upload of a large backup may outlast the kept log, so its pieces do not wait for it.
    fn after_begun_backup(&self, listed: &History) -> Option<Cursor> {
        let BackupName { history, last, time_unix_ms, .. } =
            self.archive.findings().begun.clone()?;
        let last = listed.pieces_after(last).last().map_or(last, |it| it.last);
        self.node.applied_bytes_after(last)?;
        Some(Cursor { history, last, time_unix_ms, chains: Vec::new() })
    }

    /// Stores all that was applied before this call.
    async fn catch_up(&self, store: &Store, cursor: &mut Cursor) -> Result<()> {
        let was_current = Instant::now();
        let applied = self.node.status().applied;
        while cursor.last.index < applied.index {
            self.store_piece(store, cursor).await?;
            // Behind a gap, the store has the entries already.
            for chain in &cursor.chains {
                if (chain.first.index..chain.last.index).contains(&cursor.last.index) {
                    cursor.last = chain.last;
                    cursor.time_unix_ms = chain.last_unix_ms;
                }
            }
        }

        // Pieces are worth nothing without their backup.
        if !cursor.chains.is_empty() {
            self.archive.findings().logged_index = cursor.last.index;
            if let Some(archived) = &mut self.archive.findings().archived {
                *archived = Archived { index: cursor.last.index, was_current };
            }
            self.node.task_errors().clear(self.archive.tasks().log);
        }
        Ok(())
    }

    async fn store_piece(&self, store: &Store, cursor: &mut Cursor) -> Result<()> {
        // Its entries are right, but its replies would make a correct replay look wrong.
        ensure!(!self.node.is_fenced(), ReadError::Fenced);
        self.archive.check_room()?;
        let (piece, time_unix_ms) = self.node.begin_piece(cursor.last, PIECE_BYTES).await?;
        let recipients = self.archive.recipients.clone();
        let name = PieceName {
            history: cursor.history.clone(),
            after: cursor.last,
            last: piece.last(),
            time_unix_ms: time_unix_ms.unwrap_or(cursor.time_unix_ms),
            is_encrypted: !recipients.is_empty(),
        };

        let file = name.to_string();
        let bytes = piece.estimated_bytes();
        let limit = PIECE_TIMEOUT + Duration::from_secs(bytes / SLOWEST_RATE);
        let _lock = store.lock(".log-lock")?;
        let storing =
            store.put(&file, bytes, move |to| recipients.encrypt(to, |to| Ok(piece.write_to(to)?)));
        let stored = timeout(limit, storing).await.ok();
        stored.with_context(|| format!("the store has not taken a piece in {limit:?}"))??;

        cursor.last = name.last;
        cursor.time_unix_ms = name.time_unix_ms;
        Ok(())
    }
}
