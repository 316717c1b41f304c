//! Space on the disk: blobs that come and go, and compaction.

use std::collections::HashSet;
use std::io::Read;
use std::sync::{MutexGuard, PoisonError};

use tokio::runtime::Handle;
use tokio::task::spawn_blocking;

use crate::model::file::FileError;
use crate::store::Store;
use crate::store::delivery::file::DROPPED_BLOBS;
use crate::store::engine::Commit;
use crate::store::engine::blob::{Blobs, SealedFile, name_of};
use crate::store::error::StoreError;
use crate::store::rows::table::Table;

impl Store {
    pub(crate) fn blobs(&self) -> &Blobs {
        &self.inner.blobs
    }

    /// Copies a file into a new blob. Blocks.
    pub(crate) fn seal_file(
        &self,
        source: impl Read,
        size_bytes: u64,
    ) -> Result<SealedFile, FileError> {
        let in_use = Handle::current().block_on(self.blobs().in_use.clone().read_owned());
        *self.swept() = None;
        self.blobs().seal(source, size_bytes, in_use)
    }

    /// Deletes the blobs that no row names, if there may be any. Otherwise a later call does it.
    pub(crate) async fn sweep(&self) {
        if let Err(error) = self.try_sweep().await {
            tracing::debug!(%error, "failed to delete unused files; will retry");
        }
    }

    /// Drops the old part of the journal, and replaces the database by a copy of its rows.
    pub(crate) async fn compact(&self) -> Result<(), StoreError> {
        self.try_sweep().await?;
        while self.write(|view| view.trim_journal()).await? {}
        self.submit(Commit::Rewrite, |_| Ok(())).await
    }

    async fn try_sweep(&self) -> Result<(), StoreError> {
        let Ok(alone) = self.blobs().in_use.clone().try_write_owned() else { return Ok(()) };
        let dropped =
            Some(self.read_now(|view| view.number(Table::Meta, DROPPED_BLOBS))?.unwrap_or(0));
        if *self.swept() == dropped {
            return Ok(());
        }
        // A download has its row before its blob, so the blobs are listed first.
        let blobs = self.blobs().clone();
        let (listed, blobs) =
            spawn_blocking(move || (blobs.list(), blobs)).await.map_err(StoreError::disk)?;
        let mut unused: HashSet<_> =
            listed.map_err(StoreError::disk)?.into_iter().map(|it| it.0).collect();
        if !unused.is_empty() {
            // Readers do not see a change that is queued, or whose outcome is unknown.
            self.write(|_| Ok(())).await?;
            let remove = self.read(move |view| {
                view.files_with_blobs()?
                    .iter()
                    .for_each(|it| _ = unused.remove(&name_of(&it.1.key)));
                blobs.remove(&unused).map_err(StoreError::disk)
            });
            remove.await?;
        }
        *self.swept() = dropped;
        drop(alone);
        Ok(())
    }

    fn swept(&self) -> MutexGuard<'_, Option<u64>> {
        self.inner.swept.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
