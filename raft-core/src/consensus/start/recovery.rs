//! Brings the state machine in line with the log before consensus starts.
//!
//! The log and the snapshot files are synced before any other step depends on them; the state
//! machine does not have to be. It is rebuilt, from the newest snapshot or from an empty state, if
//! its records
//! - are missing or damaged although entries were committed on this node,
//! - name an entry before the first one in the log, so that the entries in between are gone, or
//! - name an entry that the log does not have, or has with another term, as after damage to the
//!   log's end. The leader then sends the entries again.
//!
//! It is also rebuilt if it has other members than the log, as after a restore, or the mark of a
//! trial (`trial.rs`). But a store that this directory cannot rebuild is never reset
//! (`kept_store.rs`).
//!
//! A snapshot that a typed state cannot be decoded from is set aside if the log can replace it.
//!
//! openraft then applies the remaining entries up to the last one that it knows to be committed.

use std::io;
use std::sync::Arc;

use raft_core_base::log::{LogPosition, LogStore};
use raft_core_wire::position::Position;

use crate::consensus::adapter::types::{LogId, Membership, Payload, log_id, position};
use crate::consensus::adapter::wire::decode_entry;
use crate::consensus::apply::batch::NewerVersion;
use crate::consensus::apply::follow::change;
use crate::consensus::apply::snapshots::build::blocking;
use crate::consensus::apply::{records_of, restore};
use crate::consensus::machine::worker::Machine;
use crate::consensus::records::engine_records::{EngineRecords, EngineState};
use crate::consensus::records::trial;
use crate::consensus::start::imported::is_source;
use crate::consensus::start::kept_store::{
    AHEAD_OF_LOG, Directory, KeptStore, UNREPLICATED, is_last_copy,
};
use crate::error::{ChangedReply, SchemaChange, StartError};
use crate::runtime::fatal_error::Cause;
use crate::state_machine::{MachineError, typed_support};
use crate::storage::snapshot::directory::SnapshotDir;
use crate::storage::snapshot::file::SnapshotFile;
use crate::telemetry::event::Event;
use crate::telemetry::observer::Observer;
use crate::types::level::Readable;

/// Number of bytes of the log that are checked at a time.
const CHECKED_BYTES: usize = 1 << 20;

/// Result of the recovery.
#[derive(Debug)]
pub(crate) struct Recovered {
    /// Records of the state machine.
    pub(crate) engine_state: EngineState,
    /// Whether the state machine did not match the log although it should have.
    pub(crate) rebuilt: bool,
    /// Whether snapshots wait for the log to grow.
    pub(crate) is_paced: bool,
    /// Present if the machine has a state beside an empty directory. `engine_state` is then empty.
    pub(crate) kept: Option<KeptStore>,
}

/// Works like [`recover`] with the newest usable snapshot, and returns that too.
pub(crate) async fn recover_from(
    snapshots: &SnapshotDir,
    machine: &Machine,
    log: &Arc<dyn LogStore>,
    readable: Readable,
    data: Directory<'_>,
    observer: &Observer,
) -> Result<(Recovered, Option<SnapshotFile>), StartError> {
    let of_files = |source| StartError::Io { path: snapshots.path().to_owned(), source };
    loop {
        let directory = snapshots.clone();
        let newest = blocking(move || directory.newest()).await.map_err(of_files)?;
        let (error, file) =
            match (recover(machine, &**log, newest.as_ref(), readable, Some(data)).await, newest) {
                (Err(StartError::Machine(error)), Some(file)) => (error, file),
                (recovered, newest) => return Ok((recovered?, newest)),
            };
        let Some(image) = error.unreadable_image() else { return Err(error.into()) };
        let (log, upto, reads) = (Arc::clone(log), file.upto(), image.reads_command);
        if !blocking(move || is_replayable(&*log, upto, reads)).await.map_err(damaged)? {
            return Err(error.into());
        }
        // Under its own name, a backup would still take it for the entries that it contains.
        let directory = snapshots.path().to_owned();
        let set_aside = move || {
            file.disk.rename(&file.path, &file.path.with_extension("unreadable"))?;
            file.disk.sync_dir(&directory)
        };
        blocking(set_aside).await.map_err(of_files)?;
        observer.events.emit(Event::SnapshotUnreadable { why: image.why.clone() });
    }
}

/// Returns whether the log has all entries up to `upto`, and `reads` accepts all their commands.
fn is_replayable(
    log: &dyn LogStore,
    upto: Position,
    reads: fn(u32, &[u8]) -> bool,
) -> io::Result<bool> {
    if log.state().purged.is_some() {
        return Ok(false);
    }
    let mut next = 0;
    loop {
        let records = log.read(next, upto.index.saturating_add(1), CHECKED_BYTES)?;
        let Some((term, index)) = records.last().map(|last| (last.term, last.index)) else {
            return Ok(false);
        };
        for record in records {
            let command = change(record)?.filter(|command| !command.is_void);
            if command.is_some_and(|command| !reads(command.version, &command.payload)) {
                return Ok(false);
            }
        }
        if index == upto.index {
            return Ok(term == upto.term);
        }
        next = index + 1;
    }
}

/// Brings the state machine in line with the log. Fails if neither the machine nor a snapshot
/// reaches the first entry in the log; then only another member can provide the state. Also fails
/// if the state contains entries that are beyond `readable`. Nothing is changed then.
/// Only tests have no `data`.
pub(crate) async fn recover(
    machine: &Machine,
    log: &dyn LogStore,
    newest: Option<&SnapshotFile>,
    readable: Readable,
    data: Option<Directory<'_>>,
) -> Result<Recovered, StartError> {
    let records = machine.run(|machine| machine.records()).await.map_err(stopped)??;
    let snapshot = newest.map(records_of).transpose().map_err(damaged)?.unwrap_or_default();
    let kind = machine.run(|machine| (machine.is_volatile(), machine.paces_snapshots()));
    let (is_volatile, is_paced) = kind.await.map_err(stopped)?;
    let stored = EngineState::read(&records);
    let unusable =
        machine.run(|machine| machine.internal().unusable_records()).await.map_err(stopped)?;
    let found = EngineRecords::read(unusable.as_ref().unwrap_or(&records)).unwrap_or_default();
    let kept = KeptStore::of(&found);

    if log.state().last.is_none() && newest.is_none() {
        if let Some(store) = &kept {
            store.log();
            let engine_state = EngineState::default();
            return Ok(Recovered { engine_state, rebuilt: false, is_paced, kept });
        }
        if stored.is_err() || machine.run(|it| it.holds_data()).await.map_err(stopped)?? {
            return Err(StartError::ForeignStore(UNREPLICATED));
        }
    }

    let was_on_trial = trial::is_marked(&records);
    let misfit = match stored {
        _ if was_on_trial => "the last start was refused or interrupted during its replay",
        Ok(engine_state) => match misfit(log, &engine_state.records, &snapshot).map_err(damaged)? {
            None => {
                NewerVersion::check_state(&engine_state.records, readable).map_err(too_new)?;
                return Ok(Recovered { engine_state, rebuilt: false, is_paced, kept: None });
            }
            Some(why) => why,
        },
        Err(_) => "the state machine's records are corrupt",
    };
    if let Some((store, data)) = kept.zip(data) {
        check_rebuild(machine, log, &store, &found, &snapshot, data).await?;
    }

    // A trial has already replaced the source, and its commands must not pass for outside writes.
    let is_source =
        !was_on_trial && check_source(machine, newest, data, records.is_empty()).await?;

    if is_volatile || is_source {
        tracing::info!("restoring the state machine from the snapshot and the log");
    } else {
        tracing::warn!(
            why = misfit,
            "the state machine is rebuilt from snapshot and log; startup may take longer. This \
             is expected after a restore, a recovery, a change of version, a refused build, or a \
             crash before the first snapshot; otherwise check the disk if this recurs"
        );
    }
    let purged = log.state().purged.map(id_of);
    if purged.is_some_and(|purged| snapshot.applied < Some(purged)) {
        let why = format!("{misfit}, and no intact snapshot covers the purged part of the log");
        return Err(StartError::Damaged(why.into()));
    }
    NewerVersion::check_state(&snapshot, readable).map_err(too_new)?;
    // The source of an import is left to `restore`, so that it keeps its data if that fails.
    if !is_source {
        machine.run(|machine| machine.reset()).await.map_err(stopped)??;
    }
    let engine_state = match newest {
        Some(file) => restore(machine, file, snapshot).await.map_err(stopped)??,
        None => EngineState::default(),
    };
    Ok(Recovered { engine_state, rebuilt: !is_volatile, is_paced, kept: None })
}

/// Fails if a store with the records `found` may have data that the directory cannot rebuild.
async fn check_rebuild(
    machine: &Machine,
    log: &dyn LogStore,
    store: &KeptStore,
    found: &EngineRecords,
    snapshot: &EngineRecords,
    data: Directory<'_>,
) -> Result<(), StartError> {
    let last = log.state().last.map(id_of).map(position).unwrap_or_default();
    let is_same = has_same_members(log, found, snapshot).map_err(damaged)? == Some(true);
    if let Some(refusal) = store.refusal_at_start(data, last.term, snapshot, is_same) {
        store.log();
        return Err(StartError::ForeignStore(refusal));
    }

    // An untyped store, such as a manager's, may be a view that can be wrong after a power loss.
    let is_typed = machine.run(|it| typed_support(it).is_some()).await.map_err(stopped)?;
    let log_end = last.index.max(snapshot.applied.map_or(0, |it| it.index));
    if is_typed && is_last_copy(found, data, log_end) {
        return Err(StartError::ForeignStore(AHEAD_OF_LOG));
    }
    Ok(())
}

/// Returns whether the machine is the source of a restored import. Fails if it has changed since.
async fn check_source(
    machine: &Machine,
    snapshot: Option<&SnapshotFile>,
    data: Option<Directory<'_>>,
    lacks_records: bool,
) -> Result<bool, StartError> {
    let Some((snapshot, data)) = snapshot.cloned().zip(data) else { return Ok(false) };
    let members = records_of(&snapshot).map_err(damaged)?.membership;
    let is_restored_here =
        members.membership().get_node(&data.registry.identity().node_id).is_some();

    // An earlier start may have had another store. A member that has joined later has no source.
    if data.is_unstarted || (lacks_records && is_restored_here) {
        return machine.run(move |it| is_source(it, &snapshot)).await.map_err(stopped)?;
    }
    Ok(false)
}

/// Returns the last entry that a state with these records contains.
#[must_use]
pub fn applied_in(records: &[(Vec<u8>, Vec<u8>)]) -> Position {
    let applied = EngineRecords::read(records).ok().and_then(|records| records.applied);
    applied.map(position).unwrap_or_default()
}

/// Returns the highest version of the commands that a state with these records has been given.
#[must_use]
pub fn version_in(records: &[(Vec<u8>, Vec<u8>)]) -> u32 {
    EngineRecords::read(records).map_or(0, |records| records.version)
}

/// Returns the reason why consensus did not start. `cause` is the fatal error recorded by its
/// parts, if any.
pub(crate) fn not_started(error: &dyn std::error::Error, cause: Option<Cause>) -> StartError {
    if let Some(change) = cause.as_ref().and_then(|it| it.source()?.downcast_ref::<SchemaChange>())
    {
        return change.clone().into();
    }
    if let Some(error) = cause.as_ref().and_then(|it| it.downcast_ref::<MachineError>()) {
        return error.duplicate().into();
    }
    if let Some(change) = cause.as_ref().and_then(|it| it.downcast_ref::<ChangedReply>()) {
        return change.clone().into();
    }
    match cause {
        Some(cause) if cause.is::<NewerVersion>() => StartError::TooNew(cause),
        _ => damaged(error.to_string()),
    }
}

/// Returns the reason why a machine with these records does not match the log, or `None` if it
/// does.
fn misfit(
    log: &dyn LogStore,
    machine: &EngineRecords,
    snapshot: &EngineRecords,
) -> io::Result<Option<&'static str>> {
    let state = log.state();
    let Some(applied) = machine.applied else {
        let used = state.purged.is_some() || state.committed.is_some();
        return Ok(used.then_some("the state machine is empty, but the log is not"));
    };
    if has_same_members(log, machine, snapshot)? == Some(false) {
        return Ok(Some("the state machine has other members than the log"));
    }
    if snapshot.applied == Some(applied) {
        // This holds even if the log ends earlier: openraft purges it up to the snapshot when it
        // starts.
        return Ok(None);
    }
    if let Some(purged) = state.purged.map(id_of) {
        if applied.index < purged.index {
            return Ok(Some("the state machine is behind the start of the log"));
        }
        if applied.index == purged.index {
            return Ok((applied != purged)
                .then_some("the state machine applied an entry that the log lacks"));
        }
    }
    let here = log.read(applied.index, applied.index.saturating_add(1), 0)?;
    Ok(match here.first() {
        None => Some("the state machine is ahead of the log"),
        Some(record) if record.term == applied.leader_id.term => None,
        Some(_) => Some("the state machine applied an entry that the log lacks"),
    })
}

/// Returns whether the directory has the machine's membership, if it covers that position. A
/// restore keeps all positions, so only the members tell a surviving store from the directory's
/// own.
fn has_same_members(
    log: &dyn LogStore,
    machine: &EngineRecords,
    snapshot: &EngineRecords,
) -> io::Result<Option<bool>> {
    let Some(set_at) = *machine.membership.log_id() else { return Ok(None) };
    // Further fields may have been dropped by an older release.
    let members = |of: &Membership| {
        Vec::from_iter(of.nodes().map(|(id, it)| (*id, it.address.clone(), it.incarnation.clone())))
    };
    let in_machine = members(machine.membership.membership());

    if (Some(set_at)..=machine.applied).contains(&snapshot.applied) {
        return Ok(Some(in_machine == members(snapshot.membership.membership())));
    }
    let Some(record) = log.read(set_at.index, set_at.index.saturating_add(1), 0)?.pop() else {
        return Ok(None);
    };
    Ok(match decode_entry(record.payload).map_err(io::Error::other)?.payload {
        Payload::Membership(logged) => Some(in_machine == members(&logged)),
        _ => Some(false),
    })
}

fn id_of(at: LogPosition) -> LogId {
    log_id(Position { term: at.term, index: at.index })
}

pub(crate) fn stopped(error: io::Error) -> StartError {
    StartError::Machine(MachineError::new(error))
}

fn too_new(error: NewerVersion) -> StartError {
    StartError::TooNew(Arc::new(error))
}

fn damaged(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> StartError {
    StartError::Damaged(error.into())
}
