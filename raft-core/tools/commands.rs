//! Runs the commands and prints their results.

use std::fs::File;
use std::io::{self, Read as _, Write};
use std::path::Path;

use raft_core::internal::BACKUP_RECIPIENTS;
use raft_core::membership::{Member, NodeId};
use raft_core::offline::backup::{BackupSummary, Tail, backup, backup_before, verify_backup};
use raft_core::offline::error::OfflineError;
use raft_core::offline::identity::identity;
use raft_core::offline::log::{Carries, LogItem, LogSummary, dump_log, verify_log};
use raft_core::offline::restore::{Restore, restore};
use raft_core::offline::snapshot::{SnapshotSummary, snapshot, snapshot_files, verify_snapshot};
use thiserror::Error;

use crate::arguments::{Arguments, Command, Log, RestoreArguments, Snapshot};
use crate::line::Line;

/// Error of a command.
#[derive(Debug, Error)]
pub(crate) enum CommandError {
    #[error(transparent)]
    Offline(#[from] OfflineError),
    #[error(
        "{0} of the files are damaged; the output lists these snapshots. Check the disk, and see \
         Corruption in the operations guide"
    )]
    Damaged(u64),
    #[error(
        "this node encrypts its backups, which this program cannot do. Use the command `backup` \
         of the node's own program, or add --plain"
    )]
    Encrypts,
    #[error("cannot write the output: {0}; check the file or pipe that receives it")]
    Output(#[from] io::Error),
}

impl CommandError {
    /// Returns the exit code of the program.
    pub(crate) fn exit_code(&self) -> u8 {
        match self {
            CommandError::Offline(OfflineError::Damaged { .. }) | CommandError::Damaged(_) => 3,
            CommandError::Offline(_) | CommandError::Encrypts | CommandError::Output(_) => 1,
        }
    }
}

/// Runs the command in `arguments` and writes its output to `to`.
pub(crate) fn run(arguments: Arguments, to: &mut dyn Write) -> Result<(), CommandError> {
    let mut out = Out { json: arguments.json, to };
    match arguments.command {
        Command::Log(Log::Dump { dir }) => out.dump_log(&dir),
        Command::Log(Log::Verify { dir }) => {
            let summary = verify_log(&dir)?;
            out.log_summary(&summary)
        }
        Command::Snapshot(Snapshot::Dump { path }) => out.snapshots(&path, snapshot),
        Command::Snapshot(Snapshot::Verify { path }) => out.snapshots(&path, verify_snapshot),
        Command::Identity { dir } => out.identity(&dir),
        Command::Backup { dir, plain: false, .. } if dir.join(BACKUP_RECIPIENTS).exists() => {
            Err(CommandError::Encrypts)
        }
        Command::Backup { dir, file, before: Some(position), .. } => {
            out.backup(&file, &backup_before(&dir, &file, position)?)
        }
        Command::Backup { dir, file, before: None, .. } => {
            out.backup(&file, &backup(&dir, &file, Tail::Whole)?)
        }
        Command::Restore(wanted) => out.restore(wanted),
    }
}

struct Out<'a> {
    json: bool,
    to: &'a mut dyn Write,
}

impl Out<'_> {
    fn line(&mut self, line: Line) -> io::Result<()> {
        line.write(self.json, self.to)
    }

    fn dump_log(&mut self, dir: &Path) -> Result<(), CommandError> {
        let mut written = Ok(());
        let summary = dump_log(dir, &mut |file, offset, item| {
            if written.is_ok() {
                written = self.line(item_line(file, offset, item));
            }
        });
        written?;
        self.log_summary(&summary?)
    }

    fn log_summary(&mut self, log: &LogSummary) -> Result<(), CommandError> {
        if let Some(torn) = &log.torn {
            let line = Line::new("torn").text("file", torn.file.display());
            self.line(line.plain("offset", torn.offset).plain("bytes", torn.bytes))?;
        }
        if let Some(file) = &log.unfinished {
            self.line(Line::new("unfinished").text("file", file.display()))?;
        }
        let vote = log.vote.map(|vote| format!("T{}-N{}", vote.term, vote.node_id));
        let line = Line::new("log")
            .plain("segments", log.segments)
            .plain("bytes", log.bytes)
            .plain("entries", log.entries)
            .maybe("first", log.first)
            .maybe("last", log.last)
            .maybe("purged", log.purged)
            .maybe("committed", log.committed)
            .maybe("vote", vote);
        Ok(self.line(line)?)
    }

    fn snapshots(
        &mut self,
        path: &Path,
        look: fn(&Path) -> Result<SnapshotSummary, OfflineError>,
    ) -> Result<(), CommandError> {
        if is_backup(path) {
            let summary = verify_backup(path)?;
            return self.backup(path, &summary);
        }
        let files = snapshot_files(path)?;
        let (mut damaged, count) = (0, files.len());
        for file in files {
            match look(&file) {
                Ok(found) => self.line(snapshot_line(&file, &found))?,
                Err(OfflineError::Damaged { file, offset, why }) if count > 1 => {
                    damaged += 1;
                    let line = Line::new("damaged").text("file", file.display());
                    self.line(line.plain("offset", offset).text("why", why))?;
                }
                Err(other) => return Err(other.into()),
            }
        }
        if damaged > 0 { Err(CommandError::Damaged(damaged)) } else { Ok(()) }
    }

    fn identity(&mut self, dir: &Path) -> Result<(), CommandError> {
        let found = identity(dir)?;
        let line = Line::new("identity")
            .text("cluster", found.cluster_id)
            .text("lineage", found.lineage_id)
            .plain("node", found.node_id)
            .text("incarnation", hex::encode(found.incarnation))
            .plain("log_begun", found.log_begun)
            .plain("in_use", found.in_use);
        self.line(line)?;
        for (id, incarnation) in found.known_members {
            let line = Line::new("met").plain("node", id);
            self.line(line.text("incarnation", hex::encode(incarnation)))?;
        }
        Ok(())
    }

    fn backup(&mut self, file: &Path, backup: &BackupSummary) -> Result<(), CommandError> {
        for passed_over in &backup.passed_over {
            self.line(Line::new("passed_over").text("file", passed_over.display()))?;
        }
        if let Some(snapshot) = &backup.snapshot {
            self.line(snapshot_line(file, snapshot))?;
        }
        let line = Line::new("backup")
            .text("file", file.display())
            .text("id", hex::encode(backup.backup_id))
            .text("cluster", backup.cluster_id)
            .text("lineage", backup.lineage_id)
            .plain("node", backup.node_id)
            .plain("time_unix_ms", backup.time_unix_ms)
            .plain("entries", backup.entries)
            .text("last", backup.last);
        Ok(self.line(line.plain("term", backup.term))?)
    }

    fn restore(&mut self, wanted: RestoreArguments) -> Result<(), CommandError> {
        let RestoreArguments { file, data_dir, node_id, members, attempt } = wanted;
        let restored = restore(&file, &Restore { data_dir, node_id, members, attempt })?;
        let line = Line::new("restored")
            .text("cluster", restored.cluster_id)
            .text("lineage", restored.lineage_id)
            .plain("node", node_id)
            .text("last", restored.backup.last);
        Ok(self.line(line)?)
    }
}

/// Returns whether the file starts like a backup. An unreadable file does not; the next read
/// reports the error.
fn is_backup(path: &Path) -> bool {
    let mut magic = [0; 8];
    let read = File::open(path).and_then(|mut file| file.read_exact(&mut magic));
    read.is_ok() && &magic == b"RAFTBKUP"
}

fn item_line(file: &Path, offset: u64, item: LogItem) -> Line {
    let at = |kind: &str| Line::new(kind).plain("offset", offset);
    match item {
        LogItem::Segment { number, bytes } => Line::new("segment")
            .text("file", file.display())
            .plain("number", number)
            .plain("bytes", bytes),
        LogItem::Group { number, kind, bytes, records } => at("group")
            .plain("number", number)
            .text("of", kind)
            .plain("bytes", bytes)
            .plain("records", records),
        LogItem::Entry { position, bytes, carries } => {
            let line = at("entry").text("position", position).plain("bytes", bytes);
            match carries {
                Carries::Blank => line.text("carries", "blank"),
                Carries::Command { version, time_unix_ms, bytes, session } => line
                    .text("carries", "command")
                    .plain("version", version)
                    .plain("time_unix_ms", time_unix_ms)
                    .plain("payload_bytes", bytes)
                    .plain("session", session),
                Carries::Membership { voters, members } => line
                    .text("carries", "membership")
                    .text("voters", shown_voters(&voters))
                    .text("members", shown_members(&members)),
                _ => line.text("carries", "unknown"),
            }
        }
        LogItem::Vote(vote) => at("vote")
            .plain("term", vote.term)
            .plain("node", vote.node_id)
            .plain("committed", vote.committed),
        LogItem::Committed(position) => at("committed").text("position", position),
        LogItem::Truncated(from) => at("truncated").plain("from", from),
        LogItem::Purged { upto, oldest_segment } => {
            at("purged").text("upto", upto).plain("oldest_segment", oldest_segment)
        }
        LogItem::Unreadable(why) => at("unreadable").text("file", file.display()).text("why", why),
        _ => at("unknown"),
    }
}

fn snapshot_line(file: &Path, snapshot: &SnapshotSummary) -> Line {
    Line::new("snapshot")
        .text("file", file.display())
        .text("id", &snapshot.id)
        .text("last", snapshot.last)
        .plain("time_unix_ms", snapshot.time_unix_ms)
        .text("voters", shown_voters(&snapshot.voters))
        .text("members", shown_members(&snapshot.members))
        .plain("version", snapshot.version)
        .plain("bytes", snapshot.bytes)
        .text("crc32c", format!("{:08x}", snapshot.checksum))
}

/// Formats voters as `1,2,3`, or as `1,2,3+2,3,4` during a membership change.
fn shown_voters(sets: &[Vec<NodeId>]) -> String {
    let sets = sets.iter().map(|set| {
        let ids: Vec<String> = set.iter().map(ToString::to_string).collect();
        ids.join(",")
    });
    sets.collect::<Vec<_>>().join("+")
}

/// Formats members as `1=a:1,2=b:1`.
fn shown_members(members: &[Member]) -> String {
    let members = members.iter().map(|member| format!("{}={}", member.id, member.address));
    members.collect::<Vec<_>>().join(",")
}
