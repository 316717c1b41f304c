//! Turns data from before replication into a backup of tables.

use std::fs;
use std::path::Path;

use raft_core::error::MachineError;
use raft_core::offline::backup::BackupSummary;

use crate::binding::numbers_of;
use crate::machine::RedbMachine;
use crate::store::Store;

impl<M: RedbMachine> Store<M> {
    /// Writes the rows that `fill` inserts into empty tables to a new backup file, from which a
    /// cluster is [restored](raft_core::import). They need not fit into memory: the tables are
    /// built in a temporary directory beside `to`. Blocks.
    ///
    /// # Errors
    /// If `fill` fails or inserts nothing, and if the file exists or cannot be written. No file is
    /// created then.
    pub fn import(
        to: impl AsRef<Path>,
        fill: impl FnOnce(&mut M) -> Result<(), MachineError>,
    ) -> Result<BackupSummary, MachineError> {
        let to = to.as_ref();
        if to.exists() {
            return Err(MachineError::new(format!("{} exists already", to.display())));
        }
        // Only a directory that this call has created may be removed.
        let scratch = to.with_added_extension("tables");
        fs::create_dir(&scratch).map_err(|error| {
            MachineError::new(format!(
                "failed to create {}: {error}. Remove it if an interrupted import has left it",
                scratch.display()
            ))
        })?;

        let store = Store::<M>::new().directory(&scratch).write_buffer_bytes(0);
        let imported = store
            .filled(fill)
            .and_then(|store| raft_core::import::store(store, to).map_err(MachineError::new));
        // The outcome matters more than a directory that stays.
        let _ = fs::remove_dir_all(scratch);
        imported
    }

    fn filled(
        self,
        fill: impl FnOnce(&mut M) -> Result<(), MachineError>,
    ) -> Result<Store<M>, MachineError> {
        self.opened()?.with_file(|file| {
            file.replace(&[], |view| {
                view.transaction.make_strict();
                let mut tables = view.tables::<M>()?;
                fill(&mut tables)?;
                view.head.tables = numbers_of(&tables)?;
                Ok(())
            })
        })?;
        Ok(self)
    }
}
