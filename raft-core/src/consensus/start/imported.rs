//! The snapshot of a state that no cluster has built.
//!
//! A cluster that is restored from it has no log before it. So every later member and backup gets
//! the state from a snapshot, and none can lack the imported data.

use std::io::{self, Write};

use crc32c::Crc32cWriter;
use raft_core_wire::member::ClusterId;
use raft_core_wire::position::Position;
use raft_core_wire::schema::with_binding_names;
use telegraph_proto::raft::SnapshotMeta;

use crate::consensus::adapter::types::log_id;
use crate::consensus::apply::snapshots::build::describe;
use crate::consensus::records::engine_records::EngineState;
use crate::error::StartError;
use crate::state_machine::typed_support;
use crate::state_machine::{MachineError, OnDiskStateMachine, SnapshotWriter};
use crate::storage::snapshot::file::SnapshotFile;

/// Beginning of the id of such a snapshot.
pub const IMPORT_MARK: &str = "imported-";

/// Why a node does not replace the source of an import.
const CHANGED_SOURCE: &str = "it has other data than the import that was restored here, so \
    replacing it could lose writes. Keep the import's file. If an earlier start was interrupted, \
    the store may be half loaded: move it away, and start again. If the old service has written to \
    it since the import, stop that, import into a new file, and restore that into an empty \
    directory";

/// Captures a state as the beginning of the history `lineage`.
pub(crate) fn capture(
    machine: &mut dyn OnDiskStateMachine,
    lineage: ClusterId,
) -> Result<(SnapshotMeta, SnapshotWriter), MachineError> {
    // A store that a node has used keeps its positions, log time and idempotency keys.
    let mut state = EngineState::read(&machine.records()?).map_err(MachineError::new)?;
    if state.records.applied.is_none() {
        state.records.applied = Some(log_id(Position { term: 1, index: 1 }));
        state.sessions.enable_new_rules();
    }
    // A sum of zero would tell every guard that there is no data to lose.
    state.records.history = state.records.history.max(Some(1));

    let schema = machine.declaration().map(|declared| declared.types.describe([]));
    let schema = schema.map(|it| with_binding_names(it.of_snapshots()).to_string());
    let meta =
        describe(&state, format!("{IMPORT_MARK}{lineage}"), schema.unwrap_or_default().into());
    machine.belongs_to(lineage)?;
    let image = machine.snapshot()?;
    let body = move |to: &mut dyn Write| {
        state.sessions.write(to)?;
        image(to)
    };
    Ok((meta, Box::new(body)))
}

/// Returns whether a store is the source of a restored import. Fails if it has
/// other data, as when the old service has run on. Blocks.
pub(super) fn is_source(
    machine: &mut dyn OnDiskStateMachine,
    snapshot: &SnapshotFile,
) -> Result<bool, StartError> {
    let is_import =
        snapshot.meta.id.strip_prefix("restored-").is_some_and(|id| id.starts_with(IMPORT_MARK));
    // A state in memory and tables are filled from a source, and never are one.
    let is_filled = typed_support(machine).is_some_and(|typed| !typed.is_own_store);
    if !is_import || is_filled || !machine.holds_data()? {
        return Ok(false);
    }

    let mut present = Crc32cWriter::new(io::sink());
    machine.snapshot()?(&mut present)?;
    let mut imported = Crc32cWriter::new(io::sink());
    snapshot
        .body_from(snapshot.meta.session_bytes)
        .and_then(|mut image| io::copy(&mut image, &mut imported))
        .map_err(|source| StartError::Io { path: snapshot.path.clone(), source })?;

    if present.crc32c() != imported.crc32c() {
        return Err(StartError::ForeignStore(CHANGED_SOURCE));
    }
    Ok(true)
}
