//! What a program contributes to the common commands.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use raft_core::Config;

use crate::admin::query::{ANSWER_TIMEOUT, LocalNode};
use crate::backup::restore::contents::ReadContent;
use crate::backup::restore::reach::Locations;
use crate::program::Program;

#[derive(Debug)]
pub struct Particulars {
    pub program: Program,
    /// Files and folders of the state machine in the data directory.
    pub machine_files: &'static [&'static str],
    pub content: ReadContent,
    /// Reports what is amiss with a backup that is being taken.
    pub warn_of_backup: fn(&str),
    pub audit_log: Option<AuditLog>,
    /// Sentences about what the service loses when log time jumps.
    pub clock_consequence: &'static str,
    /// The operator's next step after the voters have changed.
    pub after_new_voters: Option<&'static str>,
    /// The operator's last step after a restore or recovery.
    pub after_restore: Option<&'static str>,
}

/// A record of the operator's acts, which goes on across a recovery.
#[derive(Debug)]
pub struct AuditLog {
    /// Its name in the data directory.
    pub file: &'static str,
    pub record: fn(data_dir: &Path, act: &'static str, subject: String) -> io::Result<()>,
}

/// The flags that name a node by its data directory, and `--json`.
pub trait Target: Args {
    fn data_dir(&self) -> anyhow::Result<PathBuf>;

    fn wants_json(&self) -> bool;

    /// Returns the value of `--backup-recipients` in a file of settings that clap does not see.
    fn recipients(&self) -> anyhow::Result<Vec<String>> {
        Ok(Vec::new())
    }

    /// Returns the node for a call whose work `takes` up to this time.
    fn node(&self, program: Program, takes: Duration) -> anyhow::Result<LocalNode> {
        let limit = takes.saturating_add(ANSWER_TIMEOUT);
        Ok(LocalNode { program, data_dir: self.data_dir()?, limit })
    }
}

/// The flags that describe the node which `restore` or `recover` creates.
pub trait Destination: Args {
    fn read(&self, program: Program) -> anyhow::Result<NewNode>;
}

#[derive(Debug)]
pub struct NewNode {
    pub config: Config,
    /// With a list of members, the number of earlier clusters from the same backup.
    pub attempt: u64,
    pub locations: Locations,
}
