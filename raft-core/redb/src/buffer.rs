//! The write buffer: commands change memory, and a thread moves the changes to the file in the
//! order of their keys. The Raft log is the only durable copy of what the buffer holds.
//!
//! Invariants:
//! - Only the applying thread changes the top layer or freezes it. Only the flushing thread changes
//!   frozen layers, and it writes to the file only while there is one.
//! - A flush takes many commits, and only the last is durable. The others have no head, so a file
//!   that is closed between them counts as empty.

use std::collections::VecDeque;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, mpsc};
use std::time::{Duration, Instant};

use raft_core::error::MachineError;
use raft_core_base::disk::{Disk, DiskFile};
use redb::{Database, Durability, ReadTransaction, ReadableDatabase as _, WriteTransaction};

use crate::layer::Layer;
use crate::layout::{ABOUT, HEAD, STRICT_HEAD, cause, conclude, failed, read_head, remove_about};
use crate::memory::BufferSize;
use crate::pressure::{Usage, delay_for, share};
use crate::stack::{Base, Stack};

/// Largest size of the changes in one commit of a flush, whose pages should stay in the cache.
const STEP_BYTES: usize = 256 << 10;

/// Number of such commits after which the system is told to write their pages. A sync of the log
/// would otherwise queue behind a whole flush.
const STEPS_PER_SYNC: u32 = 2;

/// Time after a batch in which a flush expects further ones, and makes way for them.
const BUSY_TIME: Duration = Duration::from_secs(1);

/// Length of the pause with which a flush makes way, in times of the step before it.
const PAUSE_FACTOR: u32 = 2;

/// Longest such pause. It is reached if the disk made a step long.
const PAUSE_MAX: Duration = Duration::from_millis(100);

/// Receives the durable commit that a flush has ended with.
pub(crate) type Flushed = mpsc::Receiver<Result<ReadTransaction, MachineError>>;

pub(crate) struct Buffer {
    database: Arc<Database>,
    file: Arc<dyn DiskFile>,
    disk: Arc<dyn Disk>,
    directory: PathBuf,
    size: BufferSize,
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    /// What readers see; `None` until the file has tables of this build.
    stack: Option<Stack>,
    /// The size in force. It is above the buffer's own while that shrinks.
    limit_bytes: usize,
    /// One for each frozen layer.
    flushes: VecDeque<mpsc::Sender<Result<ReadTransaction, MachineError>>>,
    /// Size of the commands and changes above the layer that is being flushed.
    replay_bytes: usize,
    /// The part of `replay_bytes` that is in frozen layers.
    queued_bytes: usize,
    /// Size of the changes that the present flush has moved.
    moved_bytes: usize,
    /// The result of [`Buffer::disk_limit`] for the last batch.
    disk_limit: usize,
    /// Time of the last batch, unless the applying thread has waited for a flush since.
    last_batch: Option<Instant>,
    /// Reason why the flushing thread has ended.
    failure: Option<String>,
    is_closing: bool,
}

impl Buffer {
    /// `path` is the database's.
    pub(crate) fn new(
        database: Arc<Database>,
        disk: Arc<dyn Disk>,
        path: &Path,
        size: BufferSize,
    ) -> io::Result<Buffer> {
        Ok(Buffer {
            database,
            file: disk.open_writable(path)?,
            disk,
            directory: path.with_file_name(""),
            state: Mutex::new(State { limit_bytes: size.bytes(), ..State::default() }),
            size,
            changed: Condvar::new(),
        })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Locks the state once it need not wait. Fails if the flushing thread has failed.
    fn wait_while(
        &self,
        waits: impl Fn(&State) -> bool,
    ) -> Result<MutexGuard<'_, State>, MachineError> {
        let state = self.changed.wait_while(self.state(), |it| it.failure.is_none() && waits(it));
        let state = state.unwrap_or_else(PoisonError::into_inner);
        if let Some(why) = &state.failure {
            return Err(MachineError::new(why.clone()));
        }
        state.assert_invariants();
        Ok(state)
    }

    fn lock_unless_failed(&self) -> Result<MutexGuard<'_, State>, MachineError> {
        self.wait_while(|_| false)
    }

    pub(crate) fn stack(&self) -> Option<Stack> {
        self.state().stack.clone()
    }

    pub(crate) fn size_bytes(&self) -> usize {
        self.size.bytes()
    }

    /// Returns the size of the top layer at which a batch has to [`spill`](Buffer::spill).
    pub(crate) fn spill_bytes(&self, top: &Layer) -> usize {
        top.bytes().saturating_add(self.size_bytes() / 2)
    }

    /// Returns the disk space that a flush may take before it is due. The guard of a low disk
    /// cannot see buffered rows, so they must stay a small part of the free space.
    fn disk_limit(&self, top: &Layer) -> usize {
        if top.flush_bytes() <= STEP_BYTES {
            return usize::MAX;
        }
        let free_bytes = self.disk.space(&self.directory).map_or(u64::MAX, |it| it.free_bytes);
        usize::try_from(free_bytes / 4).unwrap_or(usize::MAX).max(STEP_BYTES)
    }

    /// Shows a batch to readers. Then it delays the next one, the longer the fuller the buffer is,
    /// so that commands take the pace of the flush instead of running into a stop.
    pub(crate) fn commit(&self, top: Arc<Layer>, replay_bytes: usize) -> Result<(), MachineError> {
        // This may ask the disk, so it precedes the lock that readers need.
        let disk_limit = self.disk_limit(&top);
        self.state().set_limits(self.size_bytes(), disk_limit);

        let pressure = |it: &State| it.usage().pressure();
        let mut state = self.wait_while(|it| it.is_flushing() && pressure(it) >= 1.0)?;
        let before = pressure(&state);

        // The former layer is kept until the lock is released, so that nobody waits for its end.
        let _old = state.stack.as_mut().map(|stack| std::mem::replace(&mut stack.top, top));
        state.replay_bytes += replay_bytes;
        state.last_batch = Some(Instant::now());
        if !state.is_flushing() && pressure(&state) > 0.0 {
            state.freeze();
            self.changed.notify_all();
        }

        let delay = delay_for(before, pressure(&state));
        let is_behind = |it: &mut State| it.is_flushing() && pressure(it) > 0.0;
        drop(self.changed.wait_timeout_while(state, delay, is_behind));
        Ok(())
    }

    /// Begins to make all commits so far durable.
    pub(crate) fn flush(&self) -> Result<Flushed, MachineError> {
        let flushed = self.lock_unless_failed()?.freeze();
        self.changed.notify_all();
        Ok(flushed)
    }

    /// Begins a change of the file itself, which lacks the top layer. Its commit must be followed
    /// by [`reload`](Buffer::reload).
    pub(crate) fn bypass(&self) -> Result<WriteTransaction, MachineError> {
        self.state().last_batch = None;
        drop(self.wait_while(State::is_flushing)?);
        self.database.begin_write().map_err(failed)
    }

    /// Works like [`bypass`](Buffer::bypass), with the content of `top`.
    pub(crate) fn spill(&self, top: &Layer) -> Result<WriteTransaction, MachineError> {
        let open = self.bypass()?;
        let mut rest = top.clone();
        while rest.bytes() > 0 {
            rest.move_to(&open, STEP_BYTES)?;
        }
        Ok(open)
    }

    /// Shows the file's last commit to readers, in place of all that the buffer holds.
    pub(crate) fn reload(&self) -> Result<(), MachineError> {
        let about =
            self.database.begin_read().map_err(failed)?.open_table(ABOUT).map_err(failed)?;
        let (head, is_strict) = read_head(&about)?;
        let base = Base::open(&self.database, &head)?;
        let stack = Stack { base, frozen: Vec::new(), top: Layer::new(head).into(), is_strict };

        let mut state = self.state();
        debug_assert!(!state.is_flushing(), "the file was changed only after the last flush");
        let old = state.stack.replace(stack);
        state.replay_bytes = 0;
        drop((state, old));
        Ok(())
    }

    /// Lets [`run`](Buffer::run) end once the file has everything, or all but the top layer.
    pub(crate) fn close(&self, discards_top: bool) {
        let mut state = self.state();
        if state.replay_bytes > 0 && !discards_top {
            state.freeze();
        }
        state.last_batch = None;
        state.is_closing = true;
        self.changed.notify_all();
    }

    /// The flushing thread. Returns `false` after a failure, which the next commit reports.
    pub(crate) fn run(&self) -> bool {
        let flushing = AssertUnwindSafe(|| {
            while self.flush_oldest()? {}
            Ok(())
        });
        let outcome = catch_unwind(flushing).unwrap_or_else(|_| Err(MachineError::new("a panic")));
        let Err(error) = outcome else { return true };
        self.fail(&error);
        false
    }

    /// Reports the end of the flushing thread to all who wait for it, now or later.
    fn fail(&self, error: &MachineError) {
        tracing::error!(
            why = cause(error),
            "failed to write the tables, so the next command stops this node. The log has all \
             data; check the disk and its free space, and restart the node"
        );

        let why = format!("failed to write the tables: {}", cause(error));
        let mut state = self.state();
        for waiting in state.flushes.drain(..) {
            let _ = waiting.send(Err(MachineError::new(why.clone())));
        }
        state.failure = Some(why);
        self.changed.notify_all();
    }

    /// Waits for a frozen layer, and moves it to the file. Returns `false` if no more will come.
    fn flush_oldest(&self) -> Result<bool, MachineError> {
        let Some((mut rest, is_strict)) = self.next_frozen()? else { return Ok(false) };

        let mut steps = 0_u32;
        while rest.bytes() > 0 {
            let began = Instant::now();
            self.flush_step(&mut rest, is_strict)?;
            steps += 1;

            let makes_way = rest.bytes() > 0 && self.may_make_way();
            if makes_way || steps.is_multiple_of(STEPS_PER_SYNC) {
                // redb does not learn of this failure, and closes the file without a head.
                self.file.sync_data().map_err(|error| {
                    MachineError::new(format!("{error}; the next start rebuilds the tables"))
                })?;
            }
            if makes_way {
                std::thread::sleep((began.elapsed() * PAUSE_FACTOR).min(PAUSE_MAX));
            }
        }

        self.finish_flush(&rest, is_strict)?;
        Ok(true)
    }

    /// Returns whether commands are arriving, and the flush has time to spare for them. At its full
    /// speed it keeps the disk busy, so that each sync of the log queues behind its pages.
    fn may_make_way(&self) -> bool {
        let state = self.state();
        let is_busy = state.last_batch.is_some_and(|it| it.elapsed() < BUSY_TIME);
        is_busy && state.usage().is_flush_ahead()
    }

    /// Waits for a frozen layer. Returns a copy of the oldest, and whether the tables are strict.
    fn next_frozen(&self) -> Result<Option<(Layer, bool)>, MachineError> {
        let stack = self.wait_while(|it| !it.is_flushing() && !it.is_closing)?.stack.clone();
        let Some(stack) = stack else { return Ok(None) };
        Ok(stack.frozen.first().map(|oldest| (Layer::clone(oldest), stack.is_strict)))
    }

    /// Moves the first rows of `rest` to the file, in a commit that is not durable.
    fn flush_step(&self, rest: &mut Layer, is_strict: bool) -> Result<(), MachineError> {
        let mut open = self.database.begin_write().map_err(failed)?;
        open.set_durability(Durability::None).map_err(failed)?;

        // The head goes in the same commit, because the rows no longer belong to any one position.
        remove_about(&open, if is_strict { STRICT_HEAD } else { HEAD })?;
        rest.move_to(&open, (self.size_bytes() / 8).clamp(1, STEP_BYTES))?;
        open.commit().map_err(failed)?;

        self.publish(Base::open(&self.database, &rest.head)?, Some(rest.clone()));
        Ok(())
    }

    /// Makes the steps durable together with the layer's head, and removes the layer.
    fn finish_flush(&self, emptied: &Layer, is_strict: bool) -> Result<(), MachineError> {
        debug_assert_eq!(emptied.bytes(), 0, "the head is written only after all rows");
        conclude(self.database.begin_write().map_err(failed)?, &emptied.head, is_strict, &[])?;

        // Both are opened while the layer is still there, because `bypass` may write after that.
        let commit = self.database.begin_read().map_err(failed);
        let base = Base::open(&self.database, &emptied.head)?;
        if let Some(waiting) = self.state().flushes.pop_front() {
            // Only a snapshot listens.
            let _ = waiting.send(commit);
        }

        self.publish(base, None);
        Ok(())
    }

    /// Replaces the file's commit and the oldest layer together, which changes no table.
    fn publish(&self, base: Arc<Base>, rest: Option<Layer>) {
        let mut state = self.state();
        debug_assert!(state.is_flushing(), "only the flushing thread removes a frozen layer");
        let old = state.stack.clone();
        let whole_bytes = state.moved_bytes + state.unmoved_bytes();
        state.moved_bytes = rest.as_ref().map_or(0, |it| whole_bytes - it.bytes());
        if let Some(stack) = &mut state.stack {
            stack.base = base;
            stack.frozen.splice(..1, rest.map(Arc::new));
        }
        state.dequeue();

        // Nobody is to wait while the moved rows are freed.
        drop((state, old));
        self.changed.notify_all();
    }
}

impl State {
    fn assert_invariants(&self) {
        debug_assert!(self.queued_bytes <= self.replay_bytes);

        // The oldest layer's sender leaves a moment before the layer does.
        let frozen = self.stack.as_ref().map_or(0, |it| it.frozen.len());
        debug_assert!(frozen == self.flushes.len() || frozen == self.flushes.len() + 1);
    }

    fn set_limits(&mut self, size_bytes: usize, disk_limit: usize) {
        self.limit_bytes = self.usage().limit_towards(size_bytes);
        self.disk_limit = disk_limit;
    }

    fn usage(&self) -> Usage {
        let flush_bytes = self.stack.as_ref().map_or(0, |it| it.top.flush_bytes());
        Usage {
            limit_bytes: self.limit_bytes,
            bytes: self.stack.as_ref().map_or(0, Stack::bytes),
            replay_bytes: self.replay_bytes,
            disk: share(flush_bytes, self.disk_limit),
            progress: share(self.moved_bytes, self.moved_bytes + self.unmoved_bytes()),
        }
    }

    /// Returns the size of the changes that the present flush has yet to move.
    fn unmoved_bytes(&self) -> usize {
        self.stack.as_ref().and_then(|it| it.frozen.first()).map_or(0, |oldest| oldest.bytes())
    }

    fn is_flushing(&self) -> bool {
        self.stack.as_ref().is_some_and(|it| !it.frozen.is_empty())
    }

    fn freeze(&mut self) -> Flushed {
        let (sender, flushed) = mpsc::channel();
        if let Some(stack) = &mut self.stack {
            let empty = Layer::new(stack.top.head.clone());
            stack.frozen.push(std::mem::replace(&mut stack.top, empty.into()));
            self.flushes.push_back(sender);
            self.queued_bytes = self.replay_bytes;
            self.dequeue();
        }
        flushed
    }

    /// Stops counting the frozen layers once none of them waits for its flush.
    fn dequeue(&mut self) {
        if self.stack.as_ref().is_some_and(|it| it.frozen.len() == 1) {
            self.replay_bytes -= std::mem::take(&mut self.queued_bytes);
        }
    }
}
