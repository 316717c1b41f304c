//! Finds the backups in a location, and keeps an empty cluster from forming beside them.

use std::io;
use std::path::{Path, PathBuf};

use anyhow::Context as _;

use crate::cli::command_line::quoted;
use crate::program::{Program, Task};

/// Words of the veto against a cluster beside backups.
pub(crate) const HOLDS_BACKUPS: &str = "holds backups, so no new, empty cluster is formed";

/// Returns the files named `*.backup` or `*.backup.age` below a directory. Blocks.
pub(crate) fn backups_below(directory: &Path) -> anyhow::Result<Vec<PathBuf>> {
    Ok(files_below(directory)?.into_iter().filter(|it| is_backup(it)).collect())
}

/// Returns all files below a directory, which may be missing. Blocks.
fn files_below(directory: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let entries = match directory.read_dir() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.with_context(|| directory.display().to_string())?,
    };
    let mut found = Vec::new();
    for entry in entries {
        let entry = entry?;
        if entry.file_type()?.is_dir() && entry.file_name() != "lost+found" {
            found.extend(files_below(&entry.path())?);
        } else {
            found.push(entry.path());
        }
    }
    Ok(found)
}

/// Returns the backups in the directory of a file, as far as that can be read. Blocks.
pub(crate) fn backups_beside(file: &Path) -> Vec<PathBuf> {
    backups_within(file.parent().unwrap_or(file))
}

/// Works like [`backups_beside`] for a directory. An empty path is the working directory.
pub(crate) fn backups_within(directory: &Path) -> Vec<PathBuf> {
    children(directory).filter(|it| is_backup(it)).collect()
}

/// Returns the other directories in the parent of a directory, which may be missing. Blocks.
pub(crate) fn neighbours(directory: &Path) -> Vec<PathBuf> {
    let directory = directory.canonicalize().unwrap_or_else(|_| directory.into());
    let all = directory.parent().into_iter().flat_map(children);
    all.filter(|it| it.is_dir() && it.file_name() != directory.file_name()).collect()
}

fn children(directory: &Path) -> impl Iterator<Item = PathBuf> {
    let entries = directory.join(".").read_dir().into_iter().flatten().flatten();
    entries.map(|it| directory.join(it.file_name()))
}

pub(crate) fn is_backup(path: &Path) -> bool {
    let name = path.to_string_lossy();
    let file = name.rsplit('/').next().unwrap_or_default();
    (name.ends_with(".backup") || name.ends_with(".backup.age")) && !is_attachment(file)
}

/// Returns whether a name is one that macOS gives the attributes of the file beside it.
pub(in crate::backup) fn is_attachment(name: &str) -> bool {
    name.starts_with("._")
}

/// Returns why no cluster may form, given whether a `location` of this `kind` has backups.
pub(in crate::backup) fn veto(
    program: Program,
    kind: &str,
    location: &Path,
    has_backups: Result<bool, String>,
) -> Option<String> {
    let Program { command, noun, .. } = program;
    let shown = location.display();
    let by_hand = format!(
        "If the data still exists, mount it or start the {noun}s that have it; if they run, \
         correct this {noun}'s --discovery-host. If the data is lost, stop one waiting {noun}, \
         move its data directory aside, and run `{command} restore {}` there. To begin without \
         the old data, move the backups away, or set --wait-for-restore false",
        quoted(&[shown.to_string()])
    );
    match has_backups {
        Ok(false) => None,
        Ok(true) => {
            Some(format!("{shown} {HOLDS_BACKUPS}. {}", program.steps(Task::Restore, &by_hand)))
        }
        Err(error) => Some(format!(
            "no new cluster is formed until {kind} can be read ({error}), because it may hold \
             backups. To begin without that check, set --wait-for-restore false"
        )),
    }
}
