//! The host's part in the commands of `raft-core-ops`.

use std::path::PathBuf;

use clap::Args;
use raft_core::Config;
use raft_core_ops::commands::particulars::{Destination, NewNode, Particulars, Target};
use raft_core_ops::program::Program;

use crate::application::Application;
use crate::service::MACHINE_FILES;
use crate::settings::{Credentials, DataDir, NodeSettings};

pub(super) fn of(application: &dyn Application) -> Particulars {
    Particulars {
        program: application.program(),
        machine_files: &MACHINE_FILES,
        content: application.backup_content(),
        warn_of_backup: |text| tracing::warn!(target: "raft_core_host::cli::data", "{text}"),
        audit_log: None,
        clock_consequence: "All leases and timers that would have expired meanwhile expire at \
            once. So do idempotency keys from before `upgrade finish`.",
        clock_needs_yes: false,
        after_new_voters: None,
        after_restore: None,
    }
}

#[derive(Args)]
pub(super) struct TargetArgs {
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

#[derive(Args)]
pub(super) struct DestinationArgs {
    /// Directory of the scheduled backups, with which `restore` compares its file.
    #[arg(long, value_name = "DIR")]
    backup_dir: Option<PathBuf>,
    #[command(flatten)]
    node: NodeSettings,
    #[command(flatten)]
    credentials: Credentials,
    /// DNS name that the certificates of all nodes have [default: the program's name].
    #[arg(long, value_name = "DNS_NAME", help_heading = "Security")]
    server_name: Option<String>,
}

impl Destination for DestinationArgs {
    fn read(&self, program: Program) -> anyhow::Result<NewNode> {
        // The certificates are needed only if something answers.
        let tls = self.credentials.read(program.name, self.server_name.as_deref()).ok();
        let config = Config { tls, ..self.node.config()? };
        Ok(NewNode { config, attempt: 0, backup_dir: self.backup_dir.clone() })
    }
}
