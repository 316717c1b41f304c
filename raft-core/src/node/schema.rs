//! Checks the types of a typed service against the data directory, without changing it.
//!
//! The recorded description reveals edits that would misread data. Others make only some values
//! unreadable, such as a removed last variant or a stricter validation. So each new build also
//! decodes the stored data once, and is refused only if it holds such a value.
//!
//! Two lines follow the description in the file: `checked` names the last build that passed, and
//! `sound` the range of log indexes whose commands it could all decode. The range stands in for the
//! leader's mark in entries of older releases.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use raft_core_base::log::read_only::ReadOnlyLog;
use raft_core_wire::codec::REMEDY;
use raft_core_wire::schema::{
    Comparison, Schema, SchemaChange, Subject, Types, Unchecked, find_flaws, with_binding_names,
};
use telegraph_proto::raft::Command;
use telegraph_proto::raft::entry::Payload;

use crate::error::StartError;
use crate::identity::{DataDir, schema_file};
use crate::membership::client::MemberClient;
use crate::node::program;
use crate::runtime::tasks::TaskSet;
use crate::storage::offline::log::{READ_BYTES, entry_of};
use crate::storage::offline::snapshot::newest_sound;
use crate::storage::snapshot::file::SnapshotFile;
use crate::telemetry::event::Event;
use crate::telemetry::observer::Observer;
use crate::types::checked_types::CheckedTypes;

/// Timeout of a hello to a member that holds commands back; enough for a distant one.
const HELLO_TIMEOUT: Duration = Duration::from_secs(10);

/// Pause between two such hellos, however many commands are held back.
const HELLO_PAUSE: Duration = Duration::from_millis(200);

/// What the check has found for a build that has not started here before.
pub(crate) struct NewBuild {
    /// The new text of the file.
    pub(crate) record: String,
    /// The version of the build that ran here last, if that can still read the whole log.
    pub(crate) previous_version: Option<u32>,
}

/// Checks the types. Blocks.
pub(super) fn check(
    types: Types,
    directory: &DataDir,
    observer: &Observer,
) -> Result<(Arc<CheckedTypes>, Option<NewBuild>), StartError> {
    let text = schema_file::read(&directory.files)?;
    let recorded = schema_file::parse(&text);
    let own = types.describe(&recorded);
    let build = format!("{}{own}", types.names());
    let build = crc32c::crc32c_append(program::checksum(), build.as_bytes());
    let checked = format!("checked {build:08x}");
    let types = CheckedTypes::new(types, own);
    let mut new_build = None;
    if !text.lines().any(|line| line == checked) {
        let sound = text.lines().find_map(|line| {
            let (from, to) = line.strip_prefix("sound ")?.split_once("..")?;
            Some(from.parse().ok()?..to.parse().ok()?)
        });
        let (sound, changes) = (sound.unwrap_or_default(), Comparison::default());
        let stored = Stored { types: &types, directory, recorded, sound, changes };
        let NewBuild { record, previous_version } = stored.check().map_err(with_way_back)?;
        new_build = Some(NewBuild {
            record: record + &checked,
            previous_version: previous_version.filter(|_| !schema_file::is_restored(&text)),
        });
    }
    report_unchecked(&types.own, observer);
    for flaw in find_flaws(&types.types, true) {
        tracing::warn!(
            %flaw,
            "some values of a type cannot be stored; change the type as `flaw` says (see \"Your \
             types\" in raft-core's guide)"
        );
    }
    Ok((Arc::new(types), new_build))
}

fn with_way_back(mut error: StartError) -> StartError {
    if let StartError::Schema(change) = &mut error {
        change.remedy += ". No file is changed, so start the previous build until then";
    }
    error
}

/// Greets the members that hold commands back, to learn when they have been upgraded.
pub(super) fn follow_upgrades(members: &MemberClient, tasks: &TaskSet) {
    let (members, Some(types)) = (members.clone(), members.types.clone()) else { return };
    tasks.spawn(async move {
        loop {
            types.held_back.notified().await;
            let ids = types.narrower(|_| true);
            join_all(ids.into_iter().map(|id| members.hello(id, HELLO_TIMEOUT))).await;
            tokio::time::sleep(HELLO_PAUSE).await;
        }
    });
}

fn report_unchecked(own: &Schema, observer: &Observer) {
    for Unchecked { subject, version, path, is_self_describing, .. } in own.unchecked() {
        let why = format!("{path} needs a self-describing format; {REMEDY}");
        if version < own.version() {
            tracing::info!(
                %path,
                version,
                "the schema check cannot inspect a type of an earlier version, and will not \
                 detect edits to it; keep that type unchanged"
            );
        } else if !is_self_describing {
            tracing::warn!(
                %path,
                "the schema check cannot inspect a type, so incompatible changes to it go \
                 undetected; no action is needed now, but test that old data decodes whenever you \
                 change that type"
            );
        } else if subject == Subject::State {
            observer.events.emit(Event::SnapshotUnreadable { why });
        } else {
            tracing::warn!(
                %why,
                "the schema check cannot inspect a type, which cannot be decoded; change the type \
                 or store it as JSON"
            );
        }
    }
}

/// Check of the stored data by a build that is new to it.
struct Stored<'a> {
    types: &'a CheckedTypes,
    directory: &'a DataDir,
    recorded: Option<Schema>,
    sound: Range<u64>,
    changes: Comparison,
}

impl Stored<'_> {
    fn check(mut self) -> Result<NewBuild, StartError> {
        let disk = self.directory.files.disk();
        // A damaged log is reported when it is opened. One of a test may not be on the disk.
        let log = ReadOnlyLog::open(Arc::clone(disk), &self.directory.log_path()).ok().flatten();
        let (snapshot, _) = newest_sound(disk, &self.directory.snapshots_path())
            .map_err(|error| self.failed(io::Error::other(error)))?;
        // A new member that the others refused has no data, and may return with any types.
        let is_new = |log: &ReadOnlyLog| log.state().last.is_none_or(|last| last.index == 0);
        self.recorded.take_if(|_| snapshot.is_none() && log.as_ref().is_some_and(is_new));
        let mut schema = self.types.own.clone();
        if let Some(recorded) = &self.recorded {
            self.changes = schema.reads(recorded)?;
        }
        let is_purged = log.as_ref().is_some_and(|log| log.first().is_none_or(|it| it.index > 0));
        snapshot.as_ref().map_or(Ok(()), |file| self.check_snapshot(file, is_purged))?;
        let from = snapshot.map_or(0, |file| file.upto().index.saturating_add(1));
        let newest = log.map_or(Ok(u32::MAX), |log| self.check_log(&log, from))?;
        for renamed in &self.changes.renamed {
            tracing::warn!(
                %renamed,
                "a backup of an earlier raft-core is read under another name; check that the field \
                 or variant was only renamed"
            );
        }
        if let Some(recorded) = &self.recorded {
            // After a rollback, a version that left no command is free for other types.
            schema.keep(recorded, newest.max(schema.version()));
        }
        let schema = with_binding_names(schema.of_data());
        Ok(NewBuild {
            record: format!("{schema}sound {}..{}\n", self.sound.start, self.sound.end),
            previous_version: self.recorded.map(|it| it.version()).filter(|it| *it >= newest),
        })
    }

    /// Decodes the snapshot if the state was narrowed, or if the log cannot replace it.
    fn check_snapshot(&self, file: &SnapshotFile, is_purged: bool) -> Result<(), StartError> {
        self.types.check(&file.meta.schema)?;
        let mut narrowed = self.changes.narrowed.iter();
        let described = Schema::parse(&file.meta.schema);
        let written = described.as_ref().or(self.recorded.as_ref()).map(Schema::version);
        let (version, cause) = match (narrowed.find(|it| it.subject == Subject::State), written) {
            (Some(change), _) => (change.version, format!("{}, and ", change.what)),
            // The recovery reports a version that is too new.
            (None, Some(version)) if is_purged && version <= self.types.own.version() => {
                (version, String::new())
            }
            _ => return Ok(()),
        };
        let mut image = file.body_from(file.meta.session_bytes).map_err(|it| self.failed(it))?;
        if self.types.types.reads_image(&mut image) {
            return Ok(());
        }
        let what = format!("{cause}the snapshot cannot be decoded");
        Err(SchemaChange::new(Subject::State, version, what).into())
    }

    /// Decodes the commands from an index on, and returns the highest version among them.
    fn check_log(&mut self, log: &ReadOnlyLog, from: u64) -> Result<u32, StartError> {
        let from = log.first().map_or(from, |first| first.index.max(from));
        let (mut sound, mut newest, mut skipped) = (from..from, 0, 0_u64);
        loop {
            let records =
                log.read(sound.end, u64::MAX, READ_BYTES).map_err(|it| self.failed(it))?;
            let Some(last) = records.last() else { break };
            sound.end = last.index.saturating_add(1);
            for record in &records {
                let entry = entry_of(record, self.directory.path()).unwrap_or_default();
                let Some(Payload::Command(command)) = entry.payload else { continue };
                // The engine's own entries have the highest version, and none of the application's.
                if command.version < u32::MAX {
                    newest = newest.max(command.version);
                }
                if self.is_skipped(record.index, &command)? {
                    (sound.start, skipped) = (record.index.saturating_add(1), skipped + 1);
                }
            }
        }
        if skipped > 0 {
            tracing::warn!(
                skipped,
                "commands logged by an older release cannot be decoded; they are skipped. If that \
                 release could decode them, stop this node and restore the earlier command type"
            );
        }
        self.sound = sound;
        Ok(newest)
    }

    /// Returns whether this build skips a command. Fails if the command is known to be valid.
    fn is_skipped(&self, index: u64, command: &Command) -> Result<bool, SchemaChange> {
        let (version, payload) = (command.version, &command.payload);
        if payload.is_empty()
            || command.decodable == Some(false)
            || version > self.types.own.version()
            || self.types.types.reads_command(version, payload)
        {
            return Ok(false);
        }
        let causes = self.changes.narrowed.iter();
        let causes = causes.filter(|it| (it.subject, it.version) == (Subject::Command, version));
        let causes: String = causes.map(|change| format!("{}, and ", change.what)).collect();
        let fitted = self.recorded.as_ref().is_some_and(|old| !old.rejects(version, payload));
        if command.decodable.is_none()
            && !self.sound.contains(&index)
            && (causes.is_empty() || !fitted)
        {
            return Ok(true);
        }
        let what = format!("{causes}the command at index {index} can no longer be decoded");
        Err(SchemaChange::new(Subject::Command, version, what))
    }

    fn failed(&self, source: io::Error) -> StartError {
        StartError::Io { path: self.directory.path().to_owned(), source }
    }
}
