//! A service's part in the commands of `raft-core-ops`.

use std::path::PathBuf;

use clap::{ArgMatches, Args, Command, FromArgMatches};
use raft_core::Config;
use raft_core::command::schema::Types;
use raft_core::internal::contents::BackupContents;

use crate::backup::restore::contents::{Content, ReadContent};
use crate::backup::restore::reach::Locations;
use crate::cli::output::warning;
use crate::commands::particulars::{Destination, NewNode, Particulars, Target};
use crate::embedded::flags::{DataDir, ServeFlags};
use crate::embedded::switches::{self, BACKUP_LOG_EVERY, BACKUP_URL};
use crate::program::Program;

/// Files that a state machine keeps in the data directory.
pub(crate) const MACHINE_FILES: [&str; 2] = ["tables.redb", "tables.damaged"];

pub fn program(name: &'static str) -> Program {
    Program {
        name,
        command: name,
        noun: "node",
        authority: "raft-core cluster authority",
        on_failed_rollback: |path, error| {
            tracing::warn!(
                path = %path.display(),
                %error,
                "failed to roll a file back after a failed certificate update; check that the \
                 certificate and key files still match"
            );
        },
    }
}

/// Describes a backup for the operator of a service with these types.
pub fn content_of(backup: BackupContents, types: Option<Types>) -> anyhow::Result<Content> {
    if types.is_some_and(|types| !backup.fits(&types)) {
        return Ok(Content::Foreign("it does not have the types of this program".into()));
    }
    Content::of_any_service(backup)
}

pub fn of(program: Program, content: ReadContent) -> Particulars {
    Particulars {
        program,
        machine_files: &MACHINE_FILES,
        content,
        warn_of_backup: warning,
        audit_log: None,
        clock_consequence: "All leases and timers that would have expired meanwhile expire at \
            once. So do idempotency keys from before `upgrade finish`.",
        after_new_voters: None,
        after_restore: None,
    }
}

#[derive(Args)]
pub struct TargetArgs {
    #[command(flatten)]
    data: DataDir,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

impl Target for TargetArgs {
    fn data_dir(&self) -> anyhow::Result<PathBuf> {
        Ok(self.data.path())
    }

    fn wants_json(&self) -> bool {
        self.json
    }
}

/// All settings of a node, including the switches, which have no fields.
pub struct NodeArgs<F> {
    pub(super) flags: F,
    pub(super) switches: ArgMatches,
}

impl<F: ServeFlags> Destination for NodeArgs<F> {
    fn read(&self, program: Program) -> anyhow::Result<NewNode> {
        let cluster = self.flags.cluster();
        // The certificates are needed only if something answers.
        let tls = cluster.tls(program, &self.switches).unwrap_or_default();
        let config = Config { tls, ..cluster.config_without_tls(self.flags.http_address()?)? };
        let locations = Locations {
            backup_dir: cluster.backup_dir.clone(),
            backup_url: BACKUP_URL.text(&self.switches).map(PathBuf::from),
            archives_log: BACKUP_LOG_EVERY.time(&self.switches).is_some(),
        };
        Ok(NewNode { config, attempt: 0, locations })
    }
}

impl<F: Args> Args for NodeArgs<F> {
    fn augment_args(command: Command) -> Command {
        F::augment_args(command).args(switches::common())
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<F: Args> FromArgMatches for NodeArgs<F> {
    fn from_arg_matches(all: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(NodeArgs { flags: F::from_arg_matches(all)?, switches: all.clone() })
    }

    fn update_from_arg_matches(&mut self, all: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(all)?;
        Ok(())
    }
}
