//! The child process of a turn, and its folder.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context as _, ensure};
use tempfile::TempDir;

use crate::load::Measured;
use crate::turn::{OUTCOME_FILE, Outcome, TURN_FILE, Turn};

/// Type of a file system in memory, as `statfs` reports it.
const TMPFS_MAGIC: rustix::fs::FsWord = 0x0102_1994;

/// A turn that is ready to run. Dropping it removes its data.
#[derive(Debug)]
pub(crate) struct Child {
    program: PathBuf,
    directory: TempDir,
}

impl Child {
    /// Creates a folder beside this program, in the build directory. Fails if that is not
    /// writable, or is in memory, where a sync costs nothing.
    pub(crate) fn prepare(turn: Turn) -> anyhow::Result<Child> {
        let program = std::env::current_exe()?;
        let parent = program.parent().context("the program is in no folder")?;
        let in_memory = rustix::fs::statfs(parent)?.f_type == TMPFS_MAGIC;
        ensure!(!in_memory, "{} is in memory; build on a disk", parent.display());
        let directory = TempDir::with_prefix_in("turn-", parent)?;
        fs::write(directory.path().join(TURN_FILE), serde_json::to_vec(&turn)?)?;
        Ok(Child { program, directory })
    }

    pub(crate) fn directory(&self) -> &Path {
        self.directory.path()
    }

    /// Runs the turn. Fails if the turn or its process fails.
    pub(crate) fn run(&self) -> anyhow::Result<Measured> {
        self.execute(Command::new(&self.program))
    }

    /// Runs the turn under a command that takes a program as its last arguments. Fails like `run`.
    pub(crate) fn run_under(&self, mut wrapper: Command) -> anyhow::Result<Measured> {
        wrapper.arg(&self.program);
        self.execute(wrapper)
    }

    fn execute(&self, mut command: Command) -> anyhow::Result<Measured> {
        // Unsynced data of an earlier turn would otherwise reach the disk during this one.
        rustix::fs::syncfs(File::open(self.directory())?)?;
        let status = command.arg("--turn").arg(self.directory()).stdout(Stdio::null()).status()?;
        ensure!(status.success(), "the process of the turn ended with {status}");
        let outcome = fs::read(self.directory().join(OUTCOME_FILE))?;
        serde_json::from_slice::<Outcome>(&outcome)?.map_err(anyhow::Error::msg)
    }
}
