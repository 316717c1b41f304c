//! Stores the applied entries in pieces, between the backups of `archived_backups.rs`.
//!
//! The names in the store say where to go on, so the nodes need no agreement. Each node fills its
//! own directory. The leader fills a bucket up to the end of its lead. The others add what it lacks
//! once in each term: a new leader may have got those entries only within a snapshot.
//!
//! Only the first piece of a start waits for a listing. Later ones go on from a cursor, which the
//! listings of a [`Lister`] correct when they end.
//!
//! The log is never pinned for this. Every node keeps [`KEEP_LOG_BYTES`] of it, also across a
//! restart. If the store is away for longer than that lasts, a new backup begins another chain.

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use raft_core::error::ReadError;
use raft_core::{Node, Position};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::task::AbortOnDropHandle;

use crate::backup::layout::history::{Chain, History};
use crate::backup::layout::names::BackupName;
use crate::backup::layout::piece_names::PieceName;
use crate::backup::scheduler::archived_backups::{Archive, TICK, has_cluster};
use crate::backup::scheduler::continuity::own_history;
use crate::backup::scheduler::findings::Archived;
use crate::backup::scheduler::plain_backups::log_problem;
use crate::backup::store::Store;

/// Size of the entries from which a piece is stored at once, whatever the period.
const PIECE_BYTES: u64 = 16 << 20;

/// Log that a node keeps behind its snapshot. It outlasts an election at any rate of writes.
pub(super) const KEEP_LOG_BYTES: u64 = 16 * PIECE_BYTES;

/// Time to store a small piece. A dead connection must not hold up the next ones for long.
const PIECE_TIMEOUT: Duration = Duration::from_secs(30);

/// Rate at which a larger piece still gets through, in bytes a second.
const SLOWEST_RATE: u64 = 30_000;

/// Age at which a listing is repeated, so that files which have vanished are noticed.
const LISTING_LIFE: Duration = Duration::from_mins(10);

/// Time after an election until the first piece. A quick listing saves it from repeating entries.
const HEAD_START: Duration = Duration::from_secs(2);

/// What makes the last listing outdated when it changes.
#[derive(Default, PartialEq)]
struct Circumstances {
    /// It is 0 for a directory, which an election does not concern.
    term: u64,
    is_in_charge: bool,
    stored: Option<BackupName>,
}

/// The place from which the next piece goes on.
struct Cursor {
    history: String,
    last: Position,
    time_unix_ms: u64,
    /// The chains of the listing. There are none until a listing has shown a way to this place.
    chains: Vec<Chain>,
}

/// An applied position, with the log time and the moment at which it was seen.
#[derive(Clone, Copy)]
struct Step {
    applied: Position,
    time_unix_ms: u64,
    seen: Instant,
}

pub(super) struct LogArchive {
    archive: Arc<Archive>,
    node: Node,
    every: Duration,
    lister: Lister,
    circumstances: Circumstances,
    store: Option<Store>,
    cursor: Option<Cursor>,
    due: Instant,
    /// Pause after the last failure. It doubles, and is zero while pieces are stored.
    pause: Duration,
    /// Two steps that are more than a period apart. A working leader has archived the older one.
    trail: Option<[Step; 2]>,
}

/// Waits for the pieces up to the node's last backup, which it stores right after that backup.
/// A failure only ends the wait: the backup is whole without them, and `status` reports it.
pub(super) async fn reach_backup(archive: &Archive, node: &Node) {
    let index = archive.findings().stored.as_ref().map_or(0, |it| it.last.index);
    let end = Instant::now() + PIECE_TIMEOUT;
    while archive.findings().logged_index < index {
        if Instant::now() > end || node.task_errors().is_failing(archive.tasks().log) {
            return;
        }
        sleep(TICK / 10).await;
    }
}

/// Has the rest of the log stored at once, and waits until it is, if that is this node's job.
pub(super) async fn reach_end(archive: &Archive, node: &Node) {
    archive.findings().is_stopping = true;
    let applied = node.status().applied.index;
    let is_own_job = || archive.is_in_charge(node) || archive.findings().owes_log;
    while is_own_job() && archive.findings().logged_index < applied {
        sleep(TICK / 50).await;
    }
}

impl LogArchive {
    pub(super) fn new(archive: Arc<Archive>, node: Node, every: Duration) -> LogArchive {
        LogArchive {
            lister: Lister::new(Arc::clone(&archive), node.clone()),
            archive,
            node,
            every,
            circumstances: Circumstances::default(),
            store: None,
            cursor: None,
            due: Instant::now(),
            pause: Duration::ZERO,
            trail: None,
        }
    }

    /// Never returns. It may block, so it needs a thread of its own.
    pub(super) async fn run(mut self) {
        while !has_cluster(&self.node) {
            sleep(TICK / 4).await;
        }

        loop {
            self.extend_trail();
            self.follow_circumstances();
            match self.lister.poll().await {
                Ok(Some(history)) => self.adopt(&history),
                Ok(None) => {}
                Err(error) => self.fail(&error),
            }

            if let Err(error) = Box::pin(self.store_if_due()).await {
                self.fail(&error);
                self.store = None;
                self.pause = (self.pause * 2).max(TICK).min(self.archive.retry_pause());
                self.due = Instant::now() + self.pause;
                if !self.circumstances.is_in_charge {
                    self.cursor = None;
                    self.lister.list_within(self.pause);
                }
            }
            self.archive.findings().owes_log = self.circumstances.is_in_charge;
            sleep(TICK / 4).await;
        }
    }

    fn fail(&self, error: &anyhow::Error) {
        let task = self.archive.tasks().log;
        let location = self.archive.schedule.directory.display();
        let error = &format!("failed to archive the log in {location}: {error:#}");
        if self.node.task_errors().fail(task, error) {
            log_problem(task, error);
        }
    }

    fn extend_trail(&mut self) {
        let applied = self.node.status().applied;
        let Some(time) = self.node.log_time() else { return };
        let step = Step { applied, time_unix_ms: time.now_unix_ms, seen: Instant::now() };

        let [_, newer] = *self.trail.get_or_insert([step; 2]);
        if applied != newer.applied && newer.seen.elapsed() > self.every + PIECE_TIMEOUT {
            self.trail = Some([newer, step]);
        }
    }

    fn follow_circumstances(&mut self) {
        let now = Circumstances {
            term: if self.archive.is_bucket() { self.node.status().term } else { 0 },
            is_in_charge: self.archive.is_in_charge(&self.node),
            stored: self.archive.findings().stored.clone(),
        };
        if now == self.circumstances {
            return;
        }

        if now.is_in_charge != self.circumstances.is_in_charge {
            if now.is_in_charge {
                self.cursor = self.after_predecessor().filter(|_| self.archive.is_bucket());
                self.due = Instant::now() + HEAD_START;
            } else {
                // There may be no next leader, as when all nodes stop, so the rest is stored now.
                self.cursor.take_if(|it| it.chains.is_empty());
                self.due = Instant::now();
            }

            let mut findings = self.archive.findings();
            findings.archived = now.is_in_charge.then(Archived::unknown);
            findings.is_chain_broken = false;
        }
        self.circumstances = now;
        self.lister.restart();
    }

    /// Returns a place that the last leader should have passed. Pieces may overlap, and the listing
    /// shows if there is a gap after all.
    fn after_predecessor(&self) -> Option<Cursor> {
        let history = self.archive.findings().history.clone()?;
        let [Step { applied: last, time_unix_ms, .. }, _] = self.trail?;
        Some(Cursor { history, last, time_unix_ms, chains: Vec::new() })
    }

    /// The upload of a large backup may outlast the kept log, so its pieces do not wait for it.
    fn after_begun_backup(&self) -> Option<Cursor> {
        let BackupName { history, last, time_unix_ms, .. } =
            self.archive.findings().begun.clone()?;
        self.node.internal().applied_bytes_after(last)?;
        Some(Cursor { history, last, time_unix_ms, chains: Vec::new() })
    }

    /// Returns the end of the first chain that this node's log continues, which also fills gaps.
    fn find_end(&self, history: &History) -> Option<Cursor> {
        let chains = history.listed_chains();
        let end = *chains
            .iter()
            .find(|it| self.node.internal().applied_bytes_after(it.last).is_some())?;
        Some(Cursor {
            history: history.id.clone(),
            last: end.last,
            time_unix_ms: end.last_unix_ms,
            chains,
        })
    }

    /// Moves the cursor to where a listing says, and plans the next listing.
    fn adopt(&mut self, history: &History) {
        // The credentials are read again.
        self.store = None;
        let is_in_charge = self.circumstances.is_in_charge;
        if is_in_charge {
            self.lister.list_within(LISTING_LIFE);
        }

        let found = self.find_end(history);
        if !is_in_charge {
            // A follower with other recipients, or with none, must not add to the leader's chain.
            self.cursor = found.filter(|_| self.archive.is_author(history));
            self.due = Instant::now();
            if self.cursor.is_none() {
                self.node.task_errors().clear(self.archive.tasks().log);
            }
            return;
        }

        let reach = found.as_ref().and_then(|it| it.chains.last()).map_or(0, |it| it.last.index);
        self.doubt_beyond(reach);
        self.archive.findings().is_chain_broken = found.is_none();
        let Some(found) = found else {
            self.cursor.take_if(|it| !it.chains.is_empty());
            self.archive.shared.wake.notify_one();
            // Another node may store the backup.
            self.lister.list_within(self.archive.retry_pause());
            return;
        };

        let is_confirmed = |it: &Cursor| !it.chains.is_empty() && it.last <= found.last;
        let is_failing = self.node.task_errors().is_failing(self.archive.tasks().log);
        if is_failing || !self.cursor.as_ref().is_some_and(is_confirmed) {
            self.due = Instant::now();
        }
        self.cursor = Some(found);
    }

    /// Withdraws the claim that the location reaches further than an index.
    fn doubt_beyond(&self, index: u64) {
        if let Some(archived) = &mut self.archive.findings().archived {
            archived.doubt_beyond(index);
        }
    }

    async fn store_if_due(&mut self) -> Result<()> {
        let is_due = Instant::now() >= self.due || self.archive.findings().is_stopping;
        if !is_due && !self.pause.is_zero() {
            return Ok(());
        }

        let Some(mut cursor) = self.cursor.take() else {
            if !self.circumstances.is_in_charge {
                return Ok(());
            }
            self.cursor = self.after_begun_backup();
            return self.archive.check_room();
        };

        let is_closed = self.archive.findings().closed.contains(&cursor.history);
        let Some(waiting) =
            self.node.internal().applied_bytes_after(cursor.last).filter(|_| !is_closed)
        else {
            self.doubt_beyond(0);
            self.lister.restart();
            return Ok(());
        };

        // An operator may be waiting for the log before the last backup.
        let backup = self.circumstances.stored.as_ref().map(|it| it.last);
        let is_awaited = !cursor.chains.is_empty() && backup > Some(cursor.last);
        if !is_due && !is_awaited && waiting < PIECE_BYTES {
            self.cursor = Some(cursor);
            return Ok(());
        }

        self.due = Instant::now() + self.every;
        let outcome = self.catch_up(&mut cursor).await;
        self.cursor = self.circumstances.is_in_charge.then_some(cursor);
        outcome
    }

    /// Stores all that was applied before this call.
    async fn catch_up(&mut self, cursor: &mut Cursor) -> Result<()> {
        let was_current = Instant::now();
        let applied = self.node.status().applied;
        while cursor.last.index < applied.index {
            self.store_piece(cursor).await?;
            // Behind a gap, the store has the entries already.
            for chain in &cursor.chains {
                if (chain.first.index..chain.last.index).contains(&cursor.last.index) {
                    cursor.last = chain.last;
                    cursor.time_unix_ms = chain.last_unix_ms;
                }
            }
        }
        self.pause = Duration::ZERO;

        // Pieces are worth nothing without their backup.
        if cursor.chains.is_empty() {
            return Ok(());
        }
        let mut findings = self.archive.findings();
        findings.logged_index = cursor.last.index;
        if let Some(archived) = &mut findings.archived {
            *archived = Archived { index: cursor.last.index, was_current, is_known: true };
        }
        if !self.lister.is_failing() {
            self.node.task_errors().clear(self.archive.tasks().log);
        }
        Ok(())
    }

    async fn store_piece(&mut self, cursor: &mut Cursor) -> Result<()> {
        // Its entries are right, but its replies would make a correct replay look wrong.
        ensure!(!self.node.internal().is_fenced(), ReadError::Fenced);
        self.archive.check_encryption()?;
        self.archive.check_room()?;
        let (piece, time_unix_ms) =
            self.node.internal().begin_piece(cursor.last, PIECE_BYTES).await?;

        // The cursor may have the time of a backup. Listings rely on names never being later than
        // those that follow.
        let log_unix_ms = self.node.log_time().map_or(u64::MAX, |it| it.now_unix_ms);
        let recipients = self.archive.recipients.clone();
        let bytes = piece.estimated_bytes();
        let name = PieceName {
            history: cursor.history.clone(),
            after: cursor.last,
            last: piece.last(),
            time_unix_ms: time_unix_ms.unwrap_or(cursor.time_unix_ms.min(log_unix_ms)),
            is_encrypted: !recipients.is_empty(),
            bytes,
        };

        let store = match &mut self.store {
            Some(store) => store,
            none => none.insert(Store::open(&self.archive.schedule.directory)?),
        };
        let file = name.to_string();
        let limit = PIECE_TIMEOUT + Duration::from_secs(bytes / SLOWEST_RATE);
        let _lock = store.lock(".log-lock")?;
        let floor = self.node.internal().backup_floor(&self.archive.schedule.directory).await;
        let storing = store.put_above(floor, &file, bytes, move |to| {
            recipients.encrypt(to, |to| Ok(piece.write_to(to)?))
        });
        let stored = timeout(limit, storing).await.ok();
        stored.with_context(|| {
            format!("the store has not taken an archive segment in {limit:?}")
        })??;

        cursor.last = name.last;
        cursor.time_unix_ms = name.time_unix_ms;
        self.lister.note(name);
        Ok(())
    }
}

/// Lists the end of a node's history in the background, while pieces are stored.
struct Lister {
    archive: Arc<Archive>,
    node: Node,
    running: Option<AbortOnDropHandle<Result<Option<History>>>>,
    /// The pieces that were stored since that listing began, and which it may therefore lack.
    stored: Vec<PieceName>,
    next: Option<Instant>,
    /// Pause after the last failure. It doubles, and is zero while listings succeed.
    pause: Duration,
    /// Since when listings have been useless for lack of a quorum.
    unchecked_since: Option<Instant>,
}

impl Lister {
    fn new(archive: Arc<Archive>, node: Node) -> Lister {
        let next = Some(Instant::now());
        Lister {
            archive,
            node,
            running: None,
            stored: Vec::new(),
            next,
            pause: Duration::ZERO,
            unchecked_since: None,
        }
    }

    fn is_failing(&self) -> bool {
        !self.pause.is_zero()
    }

    /// Gives up a listing that is outdated before it has ended, and asks for another.
    fn restart(&mut self) {
        self.running = None;
        self.unchecked_since = None;
        self.list_within(Duration::ZERO);
    }

    fn list_within(&mut self, pause: Duration) {
        let latest = Instant::now() + pause;
        self.next = Some(self.next.map_or(latest, |next| next.min(latest)));
    }

    fn note(&mut self, piece: PieceName) {
        if self.running.is_some() {
            self.stored.push(piece);
        }
    }

    /// Begins a listing if one is due, and returns one that has ended. It never waits for one.
    async fn poll(&mut self) -> Result<Option<History>> {
        if self.running.is_none() && self.next.take_if(|it| *it <= Instant::now()).is_some() {
            let listing = list(Arc::clone(&self.archive), self.node.clone());
            self.running = Some(AbortOnDropHandle::new(tokio::spawn(Box::pin(listing))));
            self.stored.clear();
        }
        let Some(ended) = self.running.take_if(|it| it.is_finished()) else { return Ok(None) };

        let listed = ended.await.unwrap_or_else(|panic| Err(panic.into()));
        if listed.is_err() {
            self.pause = (self.pause * 2).max(TICK).min(self.archive.retry_pause());
            self.list_within(self.pause);
        } else {
            self.pause = Duration::ZERO;
        }
        let Some(mut history) = listed? else {
            let waited = self.unchecked_since.get_or_insert_with(Instant::now).elapsed();
            self.list_within(self.archive.quorum_pause(waited));
            return Ok(None);
        };
        self.unchecked_since = None;

        let mut stored = mem::take(&mut self.stored);
        stored.retain(|it| it.history == history.id);
        history.add_pieces(stored);
        Ok(Some(history))
    }
}

/// Returns `None` if the history cannot be checked without a quorum.
async fn list(archive: Arc<Archive>, node: Node) -> Result<Option<History>> {
    let store = Store::open(&archive.schedule.directory)?;
    let mut inventory = archive.inventory(&store).await?;
    own_history(&store, &mut inventory, &archive.shared, &node, true).await
}
