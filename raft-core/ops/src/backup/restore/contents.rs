//! Tells backups apart: by what they hold, and by the installation that they come from.

use std::fmt;
use std::path::{Path, PathBuf};

use raft_core::internal::IMPORT_MARK;
use raft_core::internal::contents::{BackupContents, BackupOrigin};
use raft_core::offline::backup::{BackupSummary, verify_backup};

use crate::backup::store::directory::{backups_below, backups_beside};
use crate::clock::utc;

/// What a backup holds, each with a few words for the operator.
#[derive(Debug)]
pub enum Content {
    Data(String),
    Empty(&'static str),
    /// Data that this program cannot read.
    Foreign(String),
    /// Data of a replica that has differed from a majority.
    Fenced(String),
}

/// A program's way to find out what a backup holds.
pub type ReadContent = fn(BackupContents) -> anyhow::Result<Content>;

/// An intact backup.
#[derive(Debug)]
pub(crate) struct Backup {
    pub(crate) file: PathBuf,
    pub(crate) summary: BackupSummary,
    pub(crate) content: Content,
    pub(crate) origin: BackupOrigin,
}

impl Content {
    /// Describes the backup of any state machine.
    pub(crate) fn of_any_service(mut backup: BackupContents) -> anyhow::Result<Content> {
        let mut commands = 0;
        while backup.next_command()?.is_some() {
            commands += 1;
        }
        let log = counted(commands, "command");
        Ok(match backup.image_bytes() {
            None if commands == 0 => Content::Empty("no commands"),
            None => Content::Data(log),
            Some(bytes) if commands == 0 => Content::Data(format!("a snapshot of {bytes} bytes")),
            Some(bytes) => Content::Data(format!("a snapshot of {bytes} bytes and {log}")),
        })
    }

    pub(crate) fn is_data(&self) -> bool {
        matches!(self, Content::Data(_))
    }
}

impl fmt::Display for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Content::Data(words) => f.write_str(words),
            Content::Empty(words) => write!(f, "EMPTY: {words}"),
            Content::Foreign(words) => write!(f, "FOREIGN: {words}"),
            Content::Fenced(words) => write!(f, "FENCED: {words}"),
        }
    }
}

/// Returns `1 account`, `2 accounts` and the like.
pub fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

impl Backup {
    /// Verifies a file, and looks into it. Blocks.
    pub(crate) fn read(file: &Path, content: ReadContent) -> anyhow::Result<Backup> {
        let summary = verify_backup(file)?;
        let content = match content(BackupContents::open(file)?)? {
            Content::Data(words) if summary.is_fenced => Content::Fenced(words),
            other => other,
        };
        Ok(Backup { file: file.into(), summary, content, origin: BackupOrigin::of(file)? })
    }

    /// Gives a backup that was read from a copy the name of its original.
    pub(crate) fn named(self, original: &Path) -> Backup {
        Backup { file: original.into(), ..self }
    }

    pub(crate) fn time(&self) -> String {
        utc(self.summary.time_unix_ms).strftime("%FT%TZ").to_string()
    }

    /// Returns the reason to think that the operator has chosen the wrong file, in view of the
    /// backups beside it and in the node's own `location`. Blocks.
    pub(crate) fn doubt(&self, location: Option<&Path>, content: ReadContent) -> Option<String> {
        if self.summary.is_fenced {
            return Some(format!("{self} is of a replica whose data differed from a majority's."));
        }
        let mut files = backups_beside(&self.file);
        files.extend(location.and_then(|it| backups_below(it).ok()).unwrap_or_default());
        let with_origin = |file: PathBuf| Some((BackupOrigin::of(&file).ok()?, file));
        let mut others = Vec::from_iter(files.into_iter().filter_map(with_origin));
        // To go back within one history is no mistake.
        others.retain(|(origin, _)| !self.content.is_data() || origin.is_foreign_to(&self.origin));
        // The import of a member's store goes on with that member's positions.
        let is_import =
            self.summary.snapshot.as_ref().is_some_and(|it| it.id.starts_with(IMPORT_MARK));
        let is_continued =
            |other: &BackupOrigin| is_import && other.summary().last <= self.summary.last;
        others.retain(|(origin, _)| !is_continued(origin));
        others.sort_by_key(|(origin, _)| origin.time_unix_ms());
        let mut intact = others.iter().filter_map(|(_, file)| Backup::read(file, content).ok());
        match intact.rfind(|it| it.content.is_data()) {
            None if self.content.is_data() => None,
            None => Some(format!("{self} has no data of this service.")),
            Some(other) if self.content.is_data() => {
                Some(format!("{self} is from ANOTHER INSTALLATION than {other}."))
            }
            Some(other) => Some(format!(
                "{self} has no data of this service. The newest backup with data is {other}."
            )),
        }
    }
}

impl fmt::Display for Backup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({}, {})", self.file.display(), self.time(), self.content)
    }
}

/// Numbers the installations from 1, and returns the number of each backup.
pub(crate) fn installations(oldest_first: &[Backup]) -> Vec<usize> {
    let mut groups: Vec<Vec<&BackupOrigin>> = Vec::new();
    let mut numbers = Vec::new();
    for Backup { origin, .. } in oldest_first {
        let known = groups.iter().position(|all| !all.iter().any(|it| it.is_foreign_to(origin)));
        match known {
            Some(index) => groups[index].push(origin),
            None => groups.push(vec![origin]),
        }
        numbers.push(known.map_or(groups.len(), |index| index + 1));
    }
    numbers
}
