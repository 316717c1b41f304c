//! State machine of the account directory, as raft-core runs it.

pub(crate) mod snapshot_view;

use std::fmt;
use std::io::Read;
use std::mem;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use raft_core::error::MachineError;
use raft_core::leader::WakeUp;
use raft_core::membership::ClusterId;
use raft_core::state_machine::{
    Declaration, Entry, OnDiskStateMachine, RecordChanges, Records, SnapshotLoader, SnapshotWriter,
};

use crate::apply::account_writer::AccountWriter;
use crate::apply::apply;
use crate::error::StoreError;
use crate::model::command::Command;
use crate::reader::IdentityReader;
use crate::snapshot;
use crate::store::snapshot_view::SnapshotView;
use crate::tables::key_values::{KeyValues as _, ReadSet, WriteBatch};
use crate::tables::keys::{self, Range};
use crate::tables::lookup::Clock;
use crate::tables::remembered::Remembered;
use crate::view::View;
use crate::view::data_dir::DataDir;
use crate::view::generation::Replacement;

/// Number of pairs from which a view is too large to verify at once: 4,000 accounts.
const LAZY_PAIRS: u64 = 8000;

/// The replicated account directory.
///
/// - Account data and the engine's records change in one atomic batch, so the records always
///   describe exactly the state on disk.
/// - The view on disk is disposable. A damaged view is set aside for an empty one, and the engine
///   rebuilds it from the log and the snapshots.
/// - The store is the only writer. Its readers are closed when it is dropped.
pub struct IdentityStore {
    view: Arc<View>,
    cluster_id: [u8; 16],
    tick: Option<(u64, raft_core::Command)>,
}

/// Outcome of a batch that is not committed yet.
struct Evaluated {
    changes: WriteBatch,
    read: ReadSet,
    replies: Vec<Bytes>,
    clock: Option<Clock>,
}

impl IdentityStore {
    /// Opens the accounts of a cluster in `dir`. Creates the directory if necessary; it may contain
    /// other files (`view/data_dir.rs` lists the names in use). `cluster_id` is the cluster id that
    /// statements are signed for: the lineage id, as far as it is known. The node supplies it again
    /// before it is needed.
    ///
    /// A damaged view is not an error: it is set aside, and counted by
    /// [`IdentityReader::rebuilds`]. Fails with [`StoreError::InUse`] while another store has the
    /// directory open, and with [`StoreError::Directory`] or [`StoreError::View`] on I/O errors.
    pub fn open(
        dir: &Path,
        cluster_id: [u8; 16],
    ) -> Result<(IdentityStore, IdentityReader), StoreError> {
        Ok(IdentityStore::of(View::open(dir, u64::MAX)?, cluster_id))
    }

    /// Works like [`IdentityStore::open`], but does not read a large view first. Each part of it is
    /// verified at its first use. Call [`IdentityReader::verify`] for the rest.
    ///
    /// Damage that is found later makes reads and commands fail, until the next opening sets the
    /// view aside.
    pub fn open_lazily(
        dir: &Path,
        cluster_id: [u8; 16],
    ) -> Result<(IdentityStore, IdentityReader), StoreError> {
        Ok(IdentityStore::of(View::open(dir, LAZY_PAIRS)?, cluster_id))
    }

    /// Returns `true` if a view that was opened lazily has failed before all of it was verified.
    pub fn has_failed_verification(dir: &Path) -> bool {
        let has_failed = |dir: DataDir| dir.is_unverified() && matches!(dir.is_suspect(), Ok(true));
        dir.exists() && DataDir::new(dir).is_ok_and(has_failed)
    }

    /// Records that this process is about to end on request, although another of its threads may be
    /// in [`IdentityStore::open`]. A view is set aside after two unexplained ends in a row.
    pub fn abandon_opening(dir: &Path) -> Result<(), StoreError> {
        DataDir::end_opening(dir)
    }

    /// Works like [`IdentityStore::open`] over a database in memory, which no other store may have
    /// open. Fails with [`StoreError::Damaged`] if its content is inconsistent.
    #[cfg(any(test, feature = "memory"))]
    pub fn in_memory(
        database: Arc<crate::database::memory::MemoryDatabase>,
        cluster_id: [u8; 16],
    ) -> Result<(IdentityStore, IdentityReader), StoreError> {
        let tree = crate::view::opening::checked(database, u64::MAX)?;
        Ok(IdentityStore::of(View::of(tree, None)?, cluster_id))
    }

    /// Makes the leader advance log time once it has stood for `interval`, by a command that does
    /// nothing else. Sessions then expire in an idle cluster, too.
    #[must_use]
    pub fn ticking(mut self, interval: Duration) -> IdentityStore {
        // Always rejected, because no leader has term 0.
        let tick = Command::ChangePresence { term: 0, transitions: Vec::new() }.encode();
        self.tick = Some((interval.as_millis().try_into().unwrap_or(u64::MAX), tick.into()));
        self
    }

    fn of(view: View, cluster_id: [u8; 16]) -> (IdentityStore, IdentityReader) {
        let view = Arc::new(view);
        let reader = IdentityReader::new(Arc::clone(&view));
        (IdentityStore { view, cluster_id, tick: None }, reader)
    }

    /// Computes the changes and the replies of `entries` without writing anything.
    fn evaluate(
        &self,
        entries: &[Entry],
        remembered: &mut Remembered,
    ) -> Result<Evaluated, StoreError> {
        self.view.read(|tree| {
            debug_assert!(remembered.times_hold(tree)?, "nothing is due earlier than remembered");
            let mut accounts = AccountWriter::new(tree);
            accounts.remembered = mem::take(remembered);
            let replies = entries
                .iter()
                .map(|entry| Ok(apply(entry, &self.cluster_id, &mut accounts)?.encode()))
                .collect::<Result<Vec<_>, StoreError>>()?;
            assert!(replies.len() == entries.len(), "every entry has its reply");
            let clock = match entries.is_empty() {
                true => None,
                false => Some(accounts.lookup().clock()?),
            };
            *remembered = mem::take(&mut accounts.remembered);
            let (changes, read) = accounts.into_changes();
            Ok(Evaluated { changes, read, replies, clock })
        })
    }
}

impl OnDiskStateMachine for IdentityStore {
    fn belongs_to(&mut self, lineage: ClusterId) -> Result<(), MachineError> {
        self.cluster_id = *lineage.as_bytes();
        Ok(())
    }

    /// A replay verifies a signature for most commands, so the log must stay short.
    fn paces_snapshots(&self) -> bool {
        false
    }

    fn records(&self) -> Result<Vec<(Vec<u8>, Vec<u8>)>, MachineError> {
        let pairs = self.view.read(|tree| tree.range(&Range::of(keys::ENGINE_RECORD), usize::MAX));
        let without_prefix = |(mut key, value): (Vec<u8>, Vec<u8>)| {
            key.drain(..1);
            (key, value)
        };
        Ok(pairs.map_err(MachineError::new)?.into_iter().map(without_prefix).collect())
    }

    fn apply(
        &mut self,
        entries: &[Entry],
        records: RecordChanges<'_>,
    ) -> Result<Vec<Bytes>, MachineError> {
        // Taken, so that a batch that fails leaves nothing of its own behind.
        let mut remembered = mem::take(&mut *self.view.remembered());
        let Evaluated { mut changes, read, replies, clock } =
            self.evaluate(entries, &mut remembered).map_err(MachineError::new)?;
        put_records(&mut changes, &records(&replies));
        self.view.commit(changes, read, clock).map_err(MachineError::new)?;
        *self.view.remembered() = remembered;
        Ok(replies)
    }

    fn next_wake_up(&self) -> Result<Option<WakeUp>, MachineError> {
        // 0 before the first command, when nothing can expire.
        let now = self.view.clock().time_unix_ms;
        let Some((interval_ms, tick)) = self.tick.clone().filter(|_| now > 0) else {
            return Ok(None);
        };
        // Rounded, so that it does not change with every command.
        let time = now.saturating_add(interval_ms).checked_next_multiple_of(1000);
        Ok(time.map(|time| WakeUp::new(time, tick)))
    }

    fn snapshot(&mut self) -> Result<SnapshotWriter, MachineError> {
        let snapshot = SnapshotView::open(&self.view).map_err(MachineError::new)?;
        let (view, cluster_id) = (Arc::clone(&self.view), self.cluster_id);
        Ok(Box::new(move |to| {
            // The export would do it in one step, for which closing would have to wait.
            view.verify(|| true).map_err(MachineError::new)?;
            snapshot::export(&snapshot, &cluster_id, to).map_err(MachineError::new)?;
            drop(snapshot);
            // The log may be purged up to this snapshot: from now on a killed process must not
            // leave the view behind it.
            view.flush().map_err(MachineError::new)
        }))
    }

    fn restore(&mut self, from: &mut dyn Read, records: &Records) -> Result<(), MachineError> {
        replace(&self.view, load(&self.view, self.cluster_id, from)?, records)
    }

    fn snapshot_loader(&mut self) -> Option<SnapshotLoader> {
        let (view, cluster_id) = (Arc::clone(&self.view), self.cluster_id);
        Some(Box::new(move |from| {
            let replacement = load(&view, cluster_id, from)?;
            Ok(Box::new(move |records| replace(&view, replacement, records)))
        }))
    }

    /// Every account comes from a command, and is stored together with the records.
    fn holds_data(&self) -> Result<bool, MachineError> {
        Ok(false)
    }

    fn declaration(&self) -> Option<Declaration> {
        None
    }

    fn reset(&mut self) -> Result<(), MachineError> {
        replace(&self.view, self.view.new_replacement().map_err(MachineError::new)?, &[])
    }
}

impl Drop for IdentityStore {
    fn drop(&mut self) {
        self.view.close();
    }
}

impl fmt::Debug for IdentityStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("IdentityStore").finish_non_exhaustive()
    }
}

/// Fills a new state beside the current one.
fn load(
    view: &View,
    cluster_id: [u8; 16],
    from: &mut dyn Read,
) -> Result<Replacement, MachineError> {
    let mut replacement = view.new_replacement().map_err(MachineError::new)?;
    let loaded = replacement.load(|insert| snapshot::import(insert, &cluster_id, from));
    loaded.map(|()| replacement).map_err(MachineError::new)
}

fn replace(view: &View, replacement: Replacement, records: &Records) -> Result<(), MachineError> {
    let mut changes = WriteBatch::new();
    put_records(&mut changes, records);
    view.replace(replacement, changes).map_err(MachineError::new)
}

fn put_records(changes: &mut WriteBatch, records: &Records) {
    let records = records.iter().map(|(key, value)| (keys::engine_record(key), value.clone()));
    changes.extend(records);
}

#[cfg(test)]
mod tests;
