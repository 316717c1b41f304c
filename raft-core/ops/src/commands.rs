//! The operator's commands that host and manager have in common. The doc comments of commands and
//! flags are the programs' help.
//!
//! Each program flattens [`Command`] into its own, and says in `particulars.rs` what differs. It
//! declares `member`, `certs`, `doctor`, `status` and `health` itself, so that it can add flags and
//! subcommands to those of this crate.

mod backup;
mod backups;
pub mod certs;
mod maintenance;
pub mod member;
pub mod particulars;
pub mod restore;
pub mod status;
pub mod target;
mod try_restore;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Subcommand;
use telegraph_proto::admin::change_request::Change;

use crate::backup::restore::trial::Load;
use crate::backup::store::input::IdentityFlag;
use crate::commands::backup::BackupArgs;
use crate::commands::member::ChangeArgs;
use crate::commands::particulars::{Destination, Particulars};
use crate::commands::restore::{RecoverArgs, RestoreArgs};
use crate::commands::target::Target;
use crate::commands::try_restore::TrialFlags;

/// Beginning of the ids of flags that make a command do something else.
pub(crate) const ACTION: &str = "action:";

/// Id of the argument of `backups`, whose default each program takes from its `--backup-dir`.
pub(crate) const BACKUPS_PATH: &str = "backups_path";

#[derive(Debug, Subcommand)]
pub enum Command<D: Destination> {
    /// Hand leadership to another voter.
    Transfer {
        /// Name or id of the new leader [default: the voter that keeps up best].
        member: Option<String>,
        #[command(flatten)]
        how: ChangeArgs,
    },
    /// Back up the cluster's data to one file, from a running or a stopped member.
    Backup(BackupArgs),
    /// Verify and list backups with what they hold, the newest last. Nothing needs to run. Exits
    /// with 1 if one is damaged, or if there is none.
    Backups {
        /// A backup, or a directory or s3://BUCKET/PREFIX to search for *.backup and *.backup.age.
        /// Of a bucket, only an object that you name is verified, or with --identity the newest.
        #[arg(value_name = "PATH")]
        backups_path: PathBuf,
        #[command(flatten)]
        identity: IdentityFlag,
        #[command(flatten)]
        trial: TrialFlags,
        /// Print one JSON object per backup.
        #[arg(long)]
        json: bool,
    },
    /// Create a member of a new cluster from a backup, in an empty data directory. Give it the
    /// settings with which it will run.
    Restore(Box<RestoreArgs<D>>),
    /// Turn a stopped member into the first of a new cluster, if the quorum is lost for good. Give
    /// it the settings with which it will run.
    Recover(Box<RecoverArgs<D>>),
    /// Print the log filter of a running member, or replace it until the next start.
    LogLevel {
        /// For example `debug` or `info,raft_core=debug`; `default` is the filter without --log.
        filter: Option<String>,
        #[command(flatten)]
        target: Target,
    },
    /// Move log time forward to the clocks, if `status` says that it is behind. This cannot be
    /// undone.
    AcceptClock {
        /// Confirm that the clocks are right.
        #[arg(long)]
        yes: bool,
        #[command(flatten)]
        target: Target,
    },
}

impl<D: Destination> Command<D> {
    /// Runs the command. It may block, which delays nothing: the process does no other work.
    pub async fn run(self, of: &Particulars, load: Load<'_>) -> anyhow::Result<ExitCode> {
        match self {
            Self::Transfer { member, how } => {
                how.make(of, Change::Transfer(member.unwrap_or_default())).await
            }
            Self::Backup(args) => args.run(of).await,
            Self::Backups { backups_path, identity, trial, json } => {
                let identity = identity.read(&backups_path)?;
                if trial.try_restore {
                    return Box::pin(trial.run(of, load, &backups_path, identity, json)).await;
                }
                Box::pin(backups::list(of, &backups_path, identity, json)).await
            }
            Self::Restore(args) => Box::pin(args.run(of)).await,
            Self::Recover(args) => Box::pin(args.run(of)).await,
            Self::LogLevel { filter, target } => maintenance::log_level(of, filter, &target).await,
            Self::AcceptClock { yes, target } => maintenance::accept_clock(of, yes, &target).await,
        }
    }
}
