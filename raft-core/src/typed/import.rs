//! Turns data from before replication into a backup.

use std::io;
use std::path::Path;

use raft_core_wire::member::ClusterId;
use raft_core_wire::position::Position;

use crate::consensus::start::imported::capture;
use crate::state_machine::OnDiskStateMachine;
use crate::storage::offline::backup::BackupSummary;
use crate::storage::offline::error::OfflineError;
use crate::storage::offline::image_backup;
use crate::typed::adapter::Adapter;
use crate::typed::state_machine::StateMachine;

/// Writes all data of a store to a new backup file. Stop everything that writes to it first.
///
/// The [`snapshot`](OnDiskStateMachine::snapshot) of the store is streamed in bounded memory, and
/// needs room for two copies beside `to`. Nothing is applied to the store, and it is not reset.
/// Blocks.
///
/// # Errors
/// If the file exists or cannot be written, if the store fails, and unless it says that it
/// [`holds_data`](OnDiskStateMachine::holds_data). No file is created then.
pub fn store(
    mut store: impl OnDiskStateMachine,
    to: impl AsRef<Path>,
) -> Result<BackupSummary, OfflineError> {
    let to = to.as_ref();
    // Many stores create themselves at a wrong path. The guards at a start need this answer too.
    if !store.holds_data().map_err(|error| failed(to, error))? {
        let why = "nothing was imported, because the store has no data. Check its path";
        return Err(OfflineError::refused(to, why));
    }
    write(&mut store, to)
}

/// Writes a state in memory to a new backup file. Blocks.
///
/// # Errors
/// If the file exists or cannot be written, or the state cannot be read back from its encoding. No
/// file is created then.
pub fn state<M: StateMachine>(
    state: M,
    to: impl AsRef<Path>,
) -> Result<BackupSummary, OfflineError> {
    let (mut adapter, shared) = Adapter::new();
    shared.writer().replace(state, Position::default());
    write(&mut adapter, to.as_ref())
}

fn write(machine: &mut dyn OnDiskStateMachine, to: &Path) -> Result<BackupSummary, OfflineError> {
    let mut random = [0; 16];
    getrandom::fill(&mut random).map_err(|error| failed(to, error))?;
    let lineage = ClusterId::from(random);

    let (meta, body) = capture(machine, lineage).map_err(|error| failed(to, error))?;
    image_backup::write(to, lineage, meta, |to| body(to).map_err(io::Error::other))
}

fn failed(to: &Path, error: impl std::error::Error + Send + Sync + 'static) -> OfflineError {
    OfflineError::io(to, io::Error::other(error))
}
