//! Persistent storage of a messenger: people, messages in both directions, pending deliveries and
//! read receipts.
//!
//! The store is a database with a write-ahead log (`store/engine.rs`). It has one owner and one
//! writer thread (`store/writer.rs`). `store/rows.rs` defines the tables and encrypts their
//! contents. The other parts add the operations of one subject each.

pub(crate) mod amendment;
pub(crate) mod backup;
mod cleanup;
pub(crate) mod delivery;
pub(crate) mod devices;
pub(crate) mod engine;
pub(crate) mod error;
pub(crate) mod export;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
pub(crate) mod history;
pub(crate) mod people;
pub(crate) mod rows;
mod search;
pub(crate) mod upgrade;
mod writer;

use std::fmt;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::thread::JoinHandle;

use telegraph_proto::account::PublicKey;
use tokio::sync::{mpsc, oneshot, watch};

use crate::store::engine::blob::Blobs;
use crate::store::engine::database::Files;
use crate::store::engine::{Commit, Engine, Reading, Slot, Writing};
use crate::store::error::{StoreError, StoreHealth};
use crate::store::rows::sealer::Sealer;
use crate::store::rows::table::{Rows, Table, WritableRows};
use crate::store::rows::view::View;
use crate::store::search::indexer::Indexer;
use crate::store::writer::{FIRST_PAUSE, Operation, QUEUE, WriteRequest, Writer, empty_change};

/// Version of the file format that this program reads and writes.
const FORMAT: u32 = 3;
/// Plaintext that is stored encrypted in the table `meta`. It distinguishes a wrong key from a
/// damaged file.
const CHECK: &[u8] = b"telegraph message store";

/// View of the rows inside a change, on the writer thread.
pub(crate) type WriteView<'a, 'b, 'c> = View<'a, &'b Writing<'c>>;
/// View of the rows as of the last commit.
pub(crate) type ReadView<'a, 'b> = View<'a, Reading<'b>>;

/// Storage of a messenger: one file, encrypted with one key, and its log in a second one with the
/// extension `.wal`. The log is empty once the store is closed. Files are in a folder with the
/// extension `.files`. Clones share the same store.
///
/// - The file has one owner. Opening it a second time, in this process or another, fails.
/// - A change is on disk (fdatasync) before its caller receives the result.
/// - While the disk is full, changes fail with [`StoreError::Full`], and existing data can still be
///   read. The store resumes by itself when there is space again.
/// - Values are encrypted with XChaCha20-Poly1305, except for internal numbers and counts. Names
///   and ids in keys are replaced by keyed hashes. Visible without the key are the number of
///   people, the number and lengths of the messages and files, the times of the files, the
///   retention, how many are waiting, which were written in the same moment, when disappearing ones
///   expire, and how often words begin with each letter.
#[derive(Clone)]
pub struct Store {
    inner: Arc<Inner>,
    pub(crate) former_keys: Arc<[PublicKey]>,
}

struct Inner {
    blobs: Blobs,
    /// Number of dropped blobs at the last sweep; `None` if one is due in any case.
    swept: Mutex<Option<u64>>,
    queue: Mutex<Option<mpsc::Sender<Box<dyn Operation>>>>,
    slot: Slot,
    sealer: Arc<Sealer>,
    halted: Arc<AtomicBool>,
    /// Value of [`View::hidden_until`] for readers.
    hidden_until: AtomicU64,
    health: watch::Receiver<StoreHealth>,
    cursor: watch::Receiver<u64>,
    thread: Mutex<Option<JoinHandle<()>>>,
}

impl Store {
    /// Opens the store in the file `path`, or creates it. Blocks while the file is checked and,
    /// after a crash, repaired.
    ///
    /// Fails with [`StoreError::InUse`] if the file has another owner, with
    /// [`StoreError::WrongKey`], with [`StoreError::Version`], and if the file cannot be read or
    /// written.
    pub fn open(path: &Path, store_key: [u8; 32]) -> Result<Self, StoreError> {
        Self::open_files(Files::open(path)?, store_key)
    }

    /// Opens the store in open files. Otherwise like [`Store::open`].
    pub(crate) fn open_files(files: Files, store_key: [u8; 32]) -> Result<Self, StoreError> {
        let store_key = zeroize::Zeroizing::new(store_key);
        let sealer = Arc::new(Sealer::new(&store_key));
        let engine = Engine::open(&files, &sealer)?;
        // Format and key have to be found in the database, before the log is read.
        let format = engine.current().rows().get(Table::Meta, b"format")?;
        let commit = if format == Some(FORMAT.to_be_bytes().into()) {
            Commit::Synced
        } else {
            Commit::Checkpoint
        };
        let cursor = engine.write(commit, |writing| {
            let view = View::new(writing, &sealer);
            check(&view)?;
            view.interpret_unknown()?;
            view.place_former_imports()?;
            view.write_postings()?;
            view.write_journal()
        })?;
        let (cursor_sender, cursor) = watch::channel(cursor);
        let slot: Slot = Arc::new(RwLock::new(Ok(engine)));
        let (sender, queue) = mpsc::channel(QUEUE);
        let (health_sender, health) = watch::channel(StoreHealth::Healthy);
        let halted = Arc::new(AtomicBool::new(false));
        let (blobs, swept) = (files.blobs.clone(), Mutex::default());
        let writer = Writer {
            queue,
            files,
            slot: slot.clone(),
            sealer: sealer.clone(),
            health: health_sender,
            halted: halted.clone(),
            pause: FIRST_PAUSE,
            cursor: cursor_sender,
            sync_due: None,
            indexer: Indexer::default(),
        };
        let timer = tokio::runtime::Builder::new_current_thread().enable_time().build();
        let timer = timer.map_err(StoreError::disk)?;
        let thread = std::thread::Builder::new()
            .name("message-store".into())
            .spawn(move || writer.run(&timer))
            .map_err(StoreError::disk)?;
        let (queue, thread) = (Mutex::new(Some(sender)), Mutex::new(Some(thread)));
        Ok(Self {
            former_keys: Arc::default(),
            inner: Arc::new(Inner {
                hidden_until: AtomicU64::new(0),
                blobs,
                swept,
                queue,
                slot,
                sealer,
                halted,
                health,
                cursor,
                thread,
            }),
        })
    }

    /// Names the keys that the owner has replaced. A messenger with the new key then takes over a
    /// store of one of them, and refuses them all.
    #[must_use]
    pub fn with_former_keys(self, keys: &[PublicKey]) -> Self {
        Self { former_keys: keys.into(), ..self }
    }

    /// Returns a channel with the current and all future health states. It closes with the store.
    pub fn health(&self) -> watch::Receiver<StoreHealth> {
        self.inner.health.clone()
    }

    /// Returns the bytes of the file that the search index took at the last checkpoint. Blocks
    /// while it reads the index.
    pub fn index_bytes(&self) -> Result<u64, StoreError> {
        self.read_as(true, |view| {
            Ok(view.rows.1.size_bytes(Table::Postings)?
                + view.rows.1.size_bytes(Table::Segments)?)
        })
    }

    /// Returns a channel with the last cursor of the journal that is on disk.
    pub(crate) fn cursor(&self) -> watch::Receiver<u64> {
        self.inner.cursor.clone()
    }

    /// Runs `change` on the rows. The change is durable when this function returns. `change` may
    /// run more than once and must not have other side effects. Fails with [`StoreError::Closed`]
    /// after the store was closed.
    pub(crate) async fn write<T, F>(&self, change: F) -> Result<T, StoreError>
    where
        T: Send + 'static,
        F: FnMut(&WriteView<'_, '_, '_>) -> Result<T, StoreError> + Send + 'static,
    {
        self.inner.blobs.priority.reserve(engine::priority::MAX_WAIT);
        let result = self.submit(Commit::Synced, change).await;
        self.inner.blobs.priority.reserve(engine::priority::GRACE);
        result
    }

    /// Runs `change` like [`Store::write`], but returns as soon as readers see it. It is durable a
    /// few milliseconds later. Only for changes that are made again if they are lost.
    pub(crate) async fn write_deferred<T, F>(&self, change: F) -> Result<T, StoreError>
    where
        T: Send + 'static,
        F: FnMut(&WriteView<'_, '_, '_>) -> Result<T, StoreError> + Send + 'static,
    {
        self.submit(Commit::Deferred, change).await
    }

    async fn submit<T, F>(&self, commit: Commit, change: F) -> Result<T, StoreError>
    where
        T: Send + 'static,
        F: FnMut(&WriteView<'_, '_, '_>) -> Result<T, StoreError> + Send + 'static,
    {
        let queue = self.inner.queue().clone().ok_or(StoreError::Closed)?;
        let (reply, answer) = oneshot::channel();
        let operation: Box<dyn Operation> = Box::new(WriteRequest::new(commit, change, reply));
        queue.send(operation).await.map_err(|_| StoreError::Closed)?;
        drop(queue);
        answer.await.map_err(|_| StoreError::Closed)?
    }

    /// Reads rows on a blocking thread, outside of the async threads.
    pub(crate) async fn read<T, F>(&self, question: F) -> Result<T, StoreError>
    where
        T: Send + 'static,
        F: FnOnce(&ReadView<'_, '_>) -> Result<T, StoreError> + Send + 'static,
    {
        let store = self.clone();
        let answer = tokio::task::spawn_blocking(move || store.read_as(true, question)).await;
        answer.map_err(|_| StoreError::Closed)?
    }

    /// Reads rows on the current thread. Suitable only for a few rows that are in the cache.
    pub(crate) fn read_now<T>(
        &self,
        question: impl FnOnce(&ReadView<'_, '_>) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        self.read_as(false, question)
    }

    fn read_as<T>(
        &self,
        is_long: bool,
        question: impl FnOnce(&ReadView<'_, '_>) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let answer = self.inner.read(is_long, question);
        if answer.as_ref().is_err_and(StoreError::is_of_file)
            && let Some(queue) = self.inner.queue().as_ref()
        {
            // The writer thread checks whether the file has to be reopened. If the queue is full,
            // it does so anyway.
            let _ = queue.try_send(empty_change());
        }
        answer
    }

    /// Finishes the queued changes and releases the file. Closing twice is not an error.
    pub(crate) async fn close(&self) {
        let inner = self.inner.clone();
        // The thread ends after the remaining changes. If it panicked, nothing can be done here.
        let _ = tokio::task::spawn_blocking(move || inner.end()).await;
    }

    /// Releases the file at once. Queued changes that are not on disk yet are dropped.
    pub(crate) async fn halt(&self) {
        self.inner.halted.store(true, Ordering::Release);
        self.close().await;
    }
}

impl Inner {
    fn read<T>(
        &self,
        is_long: bool,
        question: impl FnOnce(&ReadView<'_, '_>) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let slot = self.slot.read().unwrap_or_else(PoisonError::into_inner);
        let engine = slot.as_ref().map_err(StoreError::clone)?;
        let hidden_until = self.hidden_until.load(Ordering::Relaxed);
        if is_long {
            let version = engine.current().clone();
            return question(&View { hidden_until, ..View::new(version.rows(), &self.sealer) });
        }
        question(&View { hidden_until, ..View::new(engine.current().rows(), &self.sealer) })
    }

    fn queue(&self) -> std::sync::MutexGuard<'_, Option<mpsc::Sender<Box<dyn Operation>>>> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn end(&self) {
        drop(self.queue().take());
        let thread = self.thread.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(thread) = thread {
            let _ = thread.join();
        }
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.end();
    }
}

impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Store(..)")
    }
}

/// Initializes a new file, or verifies the key of an existing one and upgrades its format.
fn check(view: &WriteView<'_, '_, '_>) -> Result<(), StoreError> {
    let (format, check) = (b"format".as_slice(), b"check".as_slice());
    if let Some(bytes) = view.rows.get(Table::Meta, format)? {
        let found = u32::from_be_bytes(
            bytes.try_into().map_err(|_| StoreError::Damaged("its format number is invalid"))?,
        );
        if !(1..=FORMAT).contains(&found) {
            return Err(StoreError::Version(found));
        }
        let sealed = view
            .rows
            .get(Table::Meta, check)?
            .ok_or(StoreError::Damaged("its key check value is missing"))?;
        view.sealer.open(Table::Meta, check, &sealed).map_err(|_| StoreError::WrongKey)?;
        if found == FORMAT {
            return Ok(());
        }
        if found == 1 {
            view.upgrade_from_format_1()?;
        }
    }
    view.rows.put(Table::Meta, check, &view.sealer.seal(Table::Meta, check, CHECK)?)?;
    view.rows.put(Table::Meta, format, &FORMAT.to_be_bytes())
}
