//! Reads the local tables while commands change them.

use std::fmt;
use std::marker::PhantomData;
use std::sync::{Arc, PoisonError, RwLock};

use raft_core::Answer;
use raft_core::error::MachineError;

use crate::file::File;
use crate::machine::RedbMachine;

/// Reads the tables of one member without asking the others, so they may be of any age. Cheap to
/// clone. It keeps neither the node running nor the file open.
pub struct Reader<M> {
    file: Arc<RwLock<Option<File>>>,
    machine: PhantomData<fn() -> M>,
}

impl<M: RedbMachine> Reader<M> {
    /// Runs `look` on the tables as they are now, and adds the position of their last command.
    /// Blocks on the disk. Fails if `look` does, before the node has started, and after it stopped.
    pub fn read<T>(
        &self,
        look: impl FnOnce(&M) -> Result<T, MachineError>,
    ) -> Result<Answer<T>, MachineError> {
        let view = self.with_file(File::read)?;
        Ok(Answer { position: view.head.position, value: look(&view.tables()?)? })
    }
}

impl<M> Reader<M> {
    pub(crate) fn closed() -> Reader<M> {
        Reader { file: Arc::default(), machine: PhantomData }
    }

    /// Returns whether the local tables are in [strict mode](crate#strict-mode). Blocks, and fails
    /// like [`read`](Reader::read).
    pub fn is_strict(&self) -> Result<bool, MachineError> {
        Ok(self.with_file(File::read)?.transaction.is_strict())
    }

    pub(crate) fn is_open(&self) -> bool {
        self.with_file(|_| Ok(())).is_ok()
    }

    pub(crate) fn set_file(&self, file: Option<File>) {
        let mut slot = self.file.write().unwrap_or_else(PoisonError::into_inner);
        let old = std::mem::replace(&mut *slot, file);
        // Closing syncs, for which no reader is to wait.
        drop((slot, old));
    }

    pub(crate) fn with_file<T>(
        &self,
        work: impl FnOnce(&File) -> Result<T, MachineError>,
    ) -> Result<T, MachineError> {
        let file = self.file.read().unwrap_or_else(PoisonError::into_inner);
        work(file.as_ref().ok_or_else(|| {
            MachineError::new("cannot read the tables, because the node is not running")
        })?)
    }
}

impl<M> Clone for Reader<M> {
    fn clone(&self) -> Reader<M> {
        Reader { file: Arc::clone(&self.file), machine: PhantomData }
    }
}

impl<M> fmt::Debug for Reader<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reader").finish_non_exhaustive()
    }
}
