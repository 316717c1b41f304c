//! Finds the backups in a location, and keeps an empty cluster from forming beside them.

use std::io;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use raft_core::NodeBuilder;

use crate::backup::schedule::BackupSchedule;
use crate::program::Program;

/// Returns the files named `*.backup` below a directory, which may be missing. Blocks.
pub fn backups_below(directory: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let entries = match directory.read_dir() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.with_context(|| directory.display().to_string())?,
    };
    let mut found = Vec::new();
    for entry in entries {
        let entry = entry?;
        if entry.file_type()?.is_dir() && entry.file_name() != "lost+found" {
            found.extend(backups_below(&entry.path())?);
        } else if is_backup(&entry.path()) {
            found.push(entry.path());
        }
    }
    Ok(found)
}

/// Returns the backups in the directory of a file, as far as that can be read. Blocks.
pub(crate) fn backups_beside(file: &Path) -> Vec<PathBuf> {
    let entries = file.with_file_name(".").read_dir().into_iter().flatten().flatten();
    entries.map(|it| file.with_file_name(it.file_name())).filter(|it| is_backup(it)).collect()
}

fn is_backup(path: &Path) -> bool {
    path.extension().is_some_and(|it| it == "backup")
}

/// Implements `--wait-for-restore`: the node forms no cluster while the location of `guarded` holds
/// backups. Damaged ones count too, because they also show that the service has existed.
pub fn wait_for_restore(
    node: NodeBuilder,
    program: Program,
    guarded: Option<&BackupSchedule>,
) -> NodeBuilder {
    let Some(schedule) = guarded.cloned() else { return node };
    node.veto_formation(move || veto(program, &schedule.directory))
}

fn veto(Program { name, noun, .. }: Program, directory: &Path) -> Option<String> {
    let shown = directory.display();
    match backups_below(directory) {
        Ok(found) if found.is_empty() => None,
        Ok(_) => Some(format!(
            "{shown} holds backups, so no new, empty cluster is formed (--wait-for-restore). If \
             the data still exists, mount it or start the {noun}s that have it. If it is lost, \
             choose a backup with `{name} backups {shown}`, stop one waiting {noun}, empty its \
             data directory, and run `{name} restore FILE` there. To begin without the old data, \
             move the backups away"
        )),
        Err(error) => Some(format!(
            "no new cluster is formed until the backup directory can be read \
             (--wait-for-restore): {error:#}"
        )),
    }
}
