//! Writer thread of the store. Changes that arrive while the disk is busy become durable together,
//! with one fdatasync.
//!
//! After a failure of the file, the thread reopens the database and retries until the file can be
//! written, for example until a full disk has space again. Changes requested in the meantime are
//! refused at once.

use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, PoisonError};
use std::time::{Duration, Instant};

use tokio::runtime::Runtime;
use tokio::sync::mpsc::error::TryRecvError;
use tokio::sync::{mpsc, oneshot, watch};

use crate::store::engine::database::{Files, failed};
use crate::store::engine::{Commit, Engine, Slot, Writing, with_engine};
use crate::store::error::{StoreError, StoreHealth};
use crate::store::rows::sealer::Sealer;
use crate::store::rows::view::View;
use crate::store::search::indexer::Indexer;

/// Maximum number of changes in the queue. Further callers wait until there is space in it.
pub(crate) const QUEUE: usize = 1024;
/// Maximum number of changes in one commit. It limits how long one change waits for the others.
const GROUP: usize = 256;

/// Maximum time for which a deferred commit waits for a synced one to take it along.
const MAX_DEFERRAL: Duration = Duration::from_millis(5);
/// Pause between a failure of the file and the first retry.
pub(crate) const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// Maximum pause between two retries.
const MAX_PAUSE: Duration = Duration::from_secs(2);
/// Interval at which the queue is checked while all changes are refused.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Change that can run more than once. If one change in a group fails, all changes of the group run
/// again one by one.
pub(crate) trait Operation: Send {
    fn commit(&self) -> Commit;
    fn run(&mut self, view: &View<'_, &Writing<'_>>) -> Result<(), StoreError>;
    fn answer(self: Box<Self>, outcome: Result<(), StoreError>);
}

/// Closure with the channel for its result.
pub(crate) struct WriteRequest<F, T> {
    commit: Commit,
    change: F,
    result: Option<T>,
    reply: oneshot::Sender<Result<T, StoreError>>,
}

impl<F, T> WriteRequest<F, T> {
    pub(crate) fn new(
        commit: Commit,
        change: F,
        reply: oneshot::Sender<Result<T, StoreError>>,
    ) -> Self {
        Self { commit, change, result: None, reply }
    }
}

impl<F, T> Operation for WriteRequest<F, T>
where
    F: FnMut(&View<'_, &Writing<'_>>) -> Result<T, StoreError> + Send,
    T: Send,
{
    fn commit(&self) -> Commit {
        self.commit
    }

    fn run(&mut self, view: &View<'_, &Writing<'_>>) -> Result<(), StoreError> {
        self.result = Some((self.change)(view)?);
        Ok(())
    }

    fn answer(self: Box<Self>, outcome: Result<(), StoreError>) {
        let Self { result, reply, .. } = *self;
        let answer = match (outcome, result) {
            (Ok(()), Some(result)) => Ok(result),
            (Ok(()), None) => Err(StoreError::Closed),
            (Err(error), _) => Err(error),
        };
        // The caller may no longer be waiting. The change remains in effect.
        let _ = reply.send(answer);
    }
}

/// State of the writer thread.
pub(crate) struct Writer {
    pub(crate) queue: mpsc::Receiver<Box<dyn Operation>>,
    pub(crate) files: Files,
    pub(crate) slot: Slot,
    pub(crate) sealer: Arc<Sealer>,
    pub(crate) health: watch::Sender<StoreHealth>,
    /// Whether queued changes are dropped, as if the process had been killed.
    pub(crate) halted: Arc<AtomicBool>,
    /// Pause before the next retry after a failure.
    pub(crate) pause: Duration,
    /// Last cursor of the journal that is on disk.
    pub(crate) cursor: watch::Sender<u64>,
    /// Time by which the deferred commits have to be synced, if there are any.
    pub(crate) sync_due: Option<Instant>,
    pub(crate) indexer: Indexer,
}

impl Writer {
    /// Runs until the queue is closed and empty, and then closes the file. `timer` only serves to
    /// wait for the queue with a time limit.
    pub(crate) fn run(mut self, timer: &Runtime) {
        let mut group: Vec<Box<dyn Operation>> = Vec::new();
        while let Some(first) = timer.block_on(self.next()) {
            group.push(first);
            while group.len() < GROUP
                && let Ok(next) = self.queue.try_recv()
            {
                group.push(next);
            }
            if self.halted.load(Ordering::Acquire) {
                group.clear();
                self.sync_due = None;
                continue;
            }
            let rewrites: Vec<_> =
                group.extract_if(.., |it| it.commit() == Commit::Rewrite).collect();
            let mut outcome = self.commit(&mut group).and_then(|()| self.extend_index());
            for operation in rewrites {
                let mut one = [operation];
                let rewritten = outcome.and_then(|()| self.rewrite(&mut one));
                outcome = rewritten
                    .clone()
                    .map(drop)
                    .or_else(|error| if error.is_of_file() { Err(error) } else { Ok(()) });
                let [operation] = one;
                operation.answer(rewritten.flatten());
            }
            match outcome {
                Ok(()) => self.pause = FIRST_PAUSE,
                Err(error) => {
                    if self.recover(error).is_break() {
                        break;
                    }
                }
            }
        }
        if !self.halted.load(Ordering::Acquire)
            && let Err(error) = self
                .indexer
                .finish(&self.slot, &self.sealer)
                .and_then(|()| with_engine(&self.slot, Engine::close))
        {
            tracing::debug!(%error, "checkpoint failed; changes stay in the write-ahead log");
        }
        self.replace(Err(StoreError::Closed));
    }

    /// Commits a change, and replaces the database by a copy. After the inner error, the store is
    /// still sound. Readers wait only while the copy is opened.
    fn rewrite(
        &mut self,
        change: &mut [Box<dyn Operation>],
    ) -> Result<Result<(), StoreError>, StoreError> {
        self.indexer.finish(&self.slot, &self.sealer)?;
        self.attempt(change)?;
        let old = match with_engine(&self.slot, |engine| {
            self.files.rewrite(&engine.current().rows(), &self.sealer)
        }) {
            Ok(old) => old,
            Err(error) => return Ok(Err(error)),
        };
        self.reopen()?;
        Ok(old.shred().and_then(|()| self.files.wal.shred()).map_err(failed))
    }

    /// Indexes the newest messages if there are enough, after their callers were answered. Fails
    /// only if the file failed.
    fn extend_index(&mut self) -> Result<(), StoreError> {
        match self.indexer.step(&self.slot, &self.sealer) {
            Err(error) if error.is_of_file() => return Err(error),
            Err(error) => tracing::warn!(
                %error,
                "failed to update the search index; searches may be slower. If this repeats, \
                 report it as a bug"
            ),
            Ok(()) => {}
        }
        Ok(())
    }

    /// Waits for the next change. Returns an empty one when deferred commits have to be synced.
    async fn next(&mut self) -> Option<Box<dyn Operation>> {
        let Some(due) = self.sync_due else { return self.queue.recv().await };
        if Instant::now() < due
            && let Ok(Some(next)) = tokio::time::timeout_at(due.into(), self.queue.recv()).await
        {
            return Some(next);
        }
        self.sync_due = None;
        Some(empty_change())
    }

    /// Commits a group of changes and answers the callers. Fails only if the file failed. The file
    /// then has to be reopened.
    fn commit(&mut self, group: &mut Vec<Box<dyn Operation>>) -> Result<(), StoreError> {
        let mut outcome = self.attempt(group);
        let is_of_file =
            |outcome: &Result<(), StoreError>| outcome.as_ref().is_err_and(StoreError::is_of_file);
        let alone = outcome.is_err() && !is_of_file(&outcome) && group.len() > 1;
        for operation in group.drain(..) {
            let mut one = [operation];
            if alone && !is_of_file(&outcome) {
                // One change may have caused the error. The others must not fail because of it.
                outcome = self.attempt(&mut one);
            }
            let [operation] = one;
            operation.answer(outcome.clone());
        }
        if is_of_file(&outcome) { outcome } else { Ok(()) }
    }

    fn attempt(&mut self, group: &mut [Box<dyn Operation>]) -> Result<(), StoreError> {
        let slot = self.slot.read().unwrap_or_else(PoisonError::into_inner);
        let commit = group.iter().map(|it| it.commit()).max().unwrap_or(Commit::Synced);
        let cursor = slot.as_ref().map_err(StoreError::clone)?.write(commit, |writing| {
            let view = View::new(writing, &self.sealer);
            group.iter_mut().try_for_each(|operation| operation.run(&view))?;
            view.write_postings()?;
            view.write_journal()
        })?;
        if commit == Commit::Deferred {
            self.sync_due.get_or_insert(Instant::now() + MAX_DEFERRAL);
        } else {
            self.sync_due = None;
            self.cursor.send_if_modified(|last| std::mem::replace(last, cursor) != cursor);
        }
        Ok(())
    }

    /// Reopens the file and waits until it can be written. Breaks if the store is closed before
    /// that, or if a person has to repair the file.
    fn recover(&mut self, mut error: StoreError) -> ControlFlow<()> {
        tracing::warn!(
            ?error,
            "failed to read or write the message store; reopening it automatically. If this \
             repeats, check the disk and its free space"
        );
        self.health.send_replace(StoreHealth::Waiting(error.clone()));
        // Its work may rest on deferred commits, which are lost.
        self.indexer = Indexer::default();
        // Existing data can be read while the file cannot be written.
        let opened = self.reopen();
        loop {
            self.refuse(&error)?;
            let checked = self.files.database.check_free_space();
            match checked.and_then(|()| if opened.is_ok() { Ok(()) } else { self.reopen() }) {
                Ok(()) => break,
                Err(full @ StoreError::Full(_)) => error = full,
                Err(lost) => return self.give_up(lost),
            }
        }
        tracing::info!("the message store can be written again");
        self.health.send_replace(StoreHealth::Healthy);
        ControlFlow::Continue(())
    }

    fn reopen(&self) -> Result<(), StoreError> {
        let mut slot = self.slot.write().unwrap_or_else(PoisonError::into_inner);
        // The old database has to be closed before the file is opened again.
        *slot = Err(StoreError::Closed);
        *slot = self.files.sync_names().and_then(|()| Engine::open(&self.files, &self.sealer));
        slot.as_ref().map(|_| ()).map_err(StoreError::clone)
    }

    /// Refuses all changes with the error `why` for one pause, and doubles the next pause up to
    /// [`MAX_PAUSE`]. Breaks when the store is closed.
    fn refuse(&mut self, why: &StoreError) -> ControlFlow<()> {
        let until = Instant::now() + self.pause;
        self.pause = (self.pause * 2).min(MAX_PAUSE);
        loop {
            match self.queue.try_recv() {
                Ok(operation) => operation.answer(Err(why.clone())),
                Err(TryRecvError::Disconnected) => return ControlFlow::Break(()),
                Err(TryRecvError::Empty) if Instant::now() >= until => {
                    return ControlFlow::Continue(());
                }
                Err(TryRecvError::Empty) => std::thread::sleep(POLL_INTERVAL),
            }
        }
    }

    /// Refuses all changes until the store is closed.
    fn give_up(&mut self, why: StoreError) -> ControlFlow<()> {
        tracing::error!(?why, "failed to reopen the message store; restart Telegraph");
        self.replace(Err(why.clone()));
        self.health.send_replace(StoreHealth::Failed(why.clone()));
        while let Some(operation) = self.queue.blocking_recv() {
            operation.answer(Err(why.clone()));
        }
        ControlFlow::Break(())
    }

    /// Replaces the database. Blocks until the current readers have finished.
    fn replace(&self, with: Result<Engine, StoreError>) {
        *self.slot.write().unwrap_or_else(PoisonError::into_inner) = with;
    }
}

/// Returns a synced change without an effect of its own.
pub(crate) fn empty_change() -> Box<dyn Operation> {
    let change = |_: &View<'_, &Writing<'_>>| Ok(());
    Box::new(WriteRequest::new(Commit::Synced, change, oneshot::channel().0))
}
