//! What a program contributes to the common commands.

use std::io;
use std::path::Path;

use clap::Args;
use raft_core::Config;
use serde_json::Value;
use telegraph_proto::admin::ClusterStatus;

use crate::backup::restore::contents::ReadContent;
use crate::backup::restore::reach::Locations;
use crate::program::Program;

#[derive(Debug)]
pub struct Particulars {
    pub program: Program,
    pub content: ReadContent,
    pub audit_log: Option<AuditLog>,
    /// Sentences about what the service loses when log time jumps.
    pub clock_consequence: &'static str,
    /// The operator's next step after the voters have changed.
    pub after_new_voters: Option<&'static str>,
    /// The operator's last step after a restore or recovery.
    pub after_restore: Option<&'static str>,
    /// Sentences about how clients get a changed `ca.pem`.
    pub after_new_authority: &'static str,
    /// Beginning of the line about the voters in `status`, for which scripts wait.
    pub voters_label: &'static str,
    /// Place of `APPLIED` in `status`, from 0. Scripts count on the columns of each program.
    pub applied_column: usize,
    /// Returns further lines of `status`.
    pub status_lines: fn(&ClusterStatus) -> Vec<String>,
    /// Adds to the object of `status --json`.
    pub status_json: fn(&ClusterStatus, &mut Value),
}

/// A record of the operator's acts, which goes on across a recovery.
#[derive(Debug)]
pub struct AuditLog {
    /// Its name in the data directory.
    pub file: &'static str,
    pub record: fn(data_dir: &Path, act: &'static str, subject: String) -> io::Result<()>,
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
