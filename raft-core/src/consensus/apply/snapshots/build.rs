//! Writes snapshots of the state machine to disk.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use openraft::RaftSnapshotBuilder;
use raft_core_wire::position::Position;
use telegraph_proto::raft as proto;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::consensus::adapter::types::{Snapshot, SnapshotMeta, TypeConfig, position};
use crate::consensus::adapter::wire::{
    Malformed, read_log_id_option, read_position, read_stored, wire_log_id, wire_stored,
};
use crate::consensus::machine::worker::{Captured, Machine};
use crate::consensus::records::engine_records::EngineState;
use crate::consensus::sessions::keys::encoded::EncodedKeys;
use crate::runtime::blocking::spawn_blocking;
use crate::runtime::fatal_error::FatalError;
use crate::runtime::ownership::Ownership;
use crate::state_machine::{ImageCheck, KeyValue, MachineError, SnapshotWriter};
use crate::storage::replies::ReplyStore;
use crate::storage::snapshot::directory::SnapshotDir;
use crate::storage::snapshot::file::{OpenSnapshot, SNAPSHOT_VERSION, SnapshotFile};
use crate::storage::snapshot::offer::SnapshotOffers;
use crate::storage::snapshot::partial::is_full;
use crate::storage::snapshot::throttled_writer::ThrottledWriter;
use crate::telemetry::event::Event;
use crate::telemetry::observer::Observer;
use crate::types::level::StoredVersion;

/// Pause after a snapshot has not fit. It doubles, because each attempt encodes the whole state.
const FIRST_PAUSE: Duration = Duration::from_secs(5);
const LONGEST_PAUSE: Duration = Duration::from_mins(5);

/// Interval at which a waiting snapshot looks at the free space.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// Builds one snapshot.
pub(crate) struct SnapshotBuild {
    pub(crate) machine: Machine,
    pub(crate) snapshots: SnapshotDir,
    pub(crate) offers: SnapshotOffers,
    /// Share of time spent on writing while commands are applied, in percent.
    pub(crate) share_percent: u8,
    pub(crate) applied: watch::Receiver<Option<Position>>,
    pub(crate) replies: Option<Arc<ReplyStore>>,
    pub(crate) fatal_error: FatalError,
    pub(crate) observer: Observer,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuild {
    type SnapshotData = SnapshotFile;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        // The node continues without the snapshot. The loop ends when the node has stopped.
        let mut pause = FIRST_PAUSE;
        loop {
            if self.has_room().await? || self.fits_as_measured().await? {
                match self.build().await {
                    Err(error) if is_full(&error) => self.correct_estimate().await?,
                    built => {
                        self.offers.set_delayed(false);
                        return built;
                    }
                }
            }

            if !self.offers.is_delayed() {
                self.offers.set_delayed(true);
                self.observer.events.emit(Event::SnapshotDelayed);
            }
            self.wait_for_room(pause).await?;
            pause = (pause * 2).min(LONGEST_PAUSE);
        }
    }
}

impl SnapshotBuild {
    async fn has_room(&self) -> io::Result<bool> {
        let snapshots = self.snapshots.clone();
        blocking(move || snapshots.has_room()).await
    }

    /// The estimate alone must not hold a snapshot back, because commands may have deleted data.
    async fn fits_as_measured(&self) -> io::Result<bool> {
        self.correct_estimate().await?;
        self.has_room().await
    }

    /// Corrects the estimate before an attempt.
    async fn correct_estimate(&self) -> io::Result<()> {
        if self.is_measured() {
            return Ok(());
        }

        // An image that fails counts as far as it got, so that an attempt meets its error.
        let measured = self.measure().await?.map_err(|error| failed(&self.fatal_error, error))?;
        self.snapshots.forecast.know(measured.index, measured.bytes);
        Ok(())
    }

    /// Corrects the estimate while no snapshot is due. No failure of it stops the node.
    pub(crate) async fn try_correct_estimate(&self) -> Result<(), MachineError> {
        if self.is_measured() {
            return Ok(());
        }

        let Measured { index, bytes, written } = self.measure().await??;
        written.map(|()| self.snapshots.forecast.know(index, bytes))
    }

    fn is_measured(&self) -> bool {
        self.snapshots.forecast.is_known_at(self.applied.borrow().map_or(0, |it| it.index))
    }

    /// Encodes a snapshot without writing it.
    async fn measure(&self) -> io::Result<Result<Measured, MachineError>> {
        let (meta, body, _) = match self.capture().await? {
            Ok(captured) => captured,
            Err(error) => return Ok(Err(error)),
        };

        let index = meta.last_applied.map_or(0, |it| it.index);
        let mut counted = Counted { bytes: 0, ownership: self.snapshots.ownership.clone() };
        blocking(move || {
            let written = body(&mut counted);
            Ok(Ok(Measured { index, bytes: counted.bytes, written }))
        })
        .await
    }

    /// Waits until the disk has gained the room that it lacks, and at most for `pause`. A disk that
    /// only seems to have room, as under a quota, gets the whole pause.
    async fn wait_for_room(&self, pause: Duration) -> io::Result<()> {
        let end = Instant::now() + pause;
        let had_room = self.has_room().await?;
        while Instant::now() < end {
            tokio::time::sleep(LOOK_INTERVAL).await;
            if self.has_room().await? && !had_room {
                break;
            }
        }
        Ok(())
    }

    /// Writes an image of at most `limit` bytes, which does not become the node's snapshot. No
    /// failure of it stops the node.
    pub(crate) async fn image(&self, limit: u64) -> Result<OpenSnapshot, MachineError> {
        let (meta, body, check) = self.capture().await??;
        let snapshots = self.snapshots.clone();
        blocking(move || Ok(snapshots.build_unlisted(meta, limit, body, on_file(check)))).await?
    }

    /// Captures the state. Returns its description, the writer of its sessions and image, and the
    /// check of that image.
    async fn capture(
        &self,
    ) -> io::Result<Result<(proto::SnapshotMeta, SnapshotWriter, Option<ImageCheck>), MachineError>>
    {
        let Captured { records, image, check } = match self.machine.capture().await? {
            Ok(captured) => captured,
            Err(error) => return Ok(Err(error)),
        };
        // Decoding many sessions takes time, and entries are waiting for the machine's thread.
        let (keys, engine_state) = match blocking(move || Ok(decode(records))).await? {
            Ok(decoded) => decoded,
            Err(error) => return Ok(Err(MachineError::new(error))),
        };

        let at = engine_state.records.applied.map(position).unwrap_or_default();
        let mut meta =
            describe(&engine_state, self.snapshots.new_id(at)?, self.snapshots.schema.clone());
        meta.session_bytes += keys.as_ref().map_or(0, EncodedKeys::marked_len);
        let (share_percent, applied) = (self.share_percent, self.applied.clone());
        let body = move |to: &mut dyn io::Write| {
            let mut to = ThrottledWriter::new(to, share_percent, applied);
            // The keys are freed before the image is written, which may take long.
            if let Some(keys) = keys {
                keys.write_marked(&mut to)?;
            }
            engine_state.sessions.write(&mut to)?;
            image(&mut to)
        };
        Ok(Ok((meta, Box::new(body), check)))
    }

    async fn build(&self) -> io::Result<Snapshot> {
        let began = Instant::now();
        let (meta, body, check) =
            self.capture().await?.map_err(|error| failed(&self.fatal_error, error))?;
        let at = meta.last_applied.map(read_position).unwrap_or_default();
        // The commands in a snapshot are never applied again, so their replies must be durable.
        if let Some(replies) = &self.replies {
            replies.in_background(ReplyStore::sync).await;
        }

        let snapshots = self.snapshots.clone();
        let written =
            blocking(move || Ok(snapshots.build_checked(meta, body, on_file(check)))).await?;
        if let Some(image) = written.as_ref().err().and_then(MachineError::unreadable_image) {
            self.observer.snapshot_unreadable(at, &image.why);
            return Ok(self.no_snapshot());
        }
        let file = written.map_err(|error| match root_kind(&error) {
            Some(kind) if is_full(&kind.into()) => kind.into(),
            _ => failed(&self.fatal_error, error),
        })?;
        self.observer.snapshot_built(file.upto(), file.meta.length, began.elapsed());
        // The new snapshot is not kept if a newer one was installed meanwhile.
        self.offers.add(file.clone());
        let (snapshots, offers) = (self.snapshots.clone(), self.offers.clone());
        blocking(move || snapshots.retain_served(&offers)).await?;
        openraft_snapshot(file).map_err(invalid)
    }

    /// Returns a snapshot of no entries. openraft ignores it, whereas an error would stop the node.
    fn no_snapshot(&self) -> Snapshot {
        let snapshot = self.snapshots.without_body(proto::SnapshotMeta::default());
        Snapshot { meta: SnapshotMeta::default(), snapshot }
    }
}

/// Lets the check of an image read it from the snapshot's file.
fn on_file(check: Option<ImageCheck>) -> impl FnOnce(&SnapshotFile) -> Result<(), MachineError> {
    move |file| check.map_or(Ok(()), |check| file.with_image(check)?)
}

/// The size of the snapshot at an index, as far as its image could be written.
struct Measured {
    index: u64,
    bytes: u64,
    written: Result<(), MachineError>,
}

/// Counts bytes, and discards them. It fails once the node has released its directory.
struct Counted {
    bytes: u64,
    ownership: Ownership,
}

impl io::Write for Counted {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        drop(self.ownership.hold()?);
        self.bytes = self.bytes.saturating_add(bytes.len() as u64);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Decodes the engine's records but for the table of keys, which is returned as it is stored.
fn decode(mut records: Vec<KeyValue>) -> Result<(Option<EncodedKeys>, EngineState), Malformed> {
    let keys = EncodedKeys::take(&mut records).map_err(|error| Malformed(error.to_string()))?;
    Ok((keys, EngineState::read(&records)?))
}

/// Returns the head of a snapshot, without its length and checksum.
pub(crate) fn describe(state: &EngineState, id: String, schema: Bytes) -> proto::SnapshotMeta {
    let EngineState { records, sessions, .. } = state;
    let stored = StoredVersion::new(records.version, records.level);
    proto::SnapshotMeta {
        id,
        last_applied: records.applied.map(wire_log_id),
        membership: Some(wire_stored(&records.membership, &records.removed)),
        version: SNAPSHOT_VERSION,
        time_unix_ms: records.time_unix_ms,
        session_bytes: sessions.encoded_len(),
        command_version: stored.word,
        version_beside_level: stored.beside_level,
        history_sum: records.history,
        term_gaps: records.term_gaps.to_wire(),
        schema,
        ..proto::SnapshotMeta::default()
    }
}

/// Returns the kind of the I/O error that caused a machine's error, if there is one.
fn root_kind(error: &MachineError) -> Option<io::ErrorKind> {
    let source = std::error::Error::source(error)?;
    source.downcast_ref::<io::Error>().map(io::Error::kind)
}

/// Converts the error of an invalid snapshot on disk.
pub(crate) fn invalid(error: Malformed) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

/// Runs blocking work on a thread where blocking is allowed.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    spawn_blocking(work).await.map_err(io::Error::other)?
}

/// Converts a snapshot file to openraft's type.
pub(crate) fn openraft_snapshot(file: SnapshotFile) -> Result<Snapshot, Malformed> {
    let last_log_id = read_log_id_option(file.meta.last_applied)?;
    let last_membership = read_stored(file.meta.membership.clone())?;
    Ok(Snapshot { meta: SnapshotMeta { last_log_id, last_membership }, snapshot: file })
}

/// Records a machine's error as the reason why the node stops.
pub(crate) fn failed(fatal_error: &FatalError, error: MachineError) -> io::Error {
    let error = Arc::new(error);
    fatal_error.record(error.clone());
    io::Error::other(error)
}
