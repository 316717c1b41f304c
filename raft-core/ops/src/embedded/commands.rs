//! The operator's commands of every service. Their doc comments are the program's help.

use std::process::ExitCode;

use clap::{Args, Subcommand};

use crate::backup::restore::trial::Load;
use crate::commands::certs::{self, Directory};
use crate::commands::member::MemberCommand;
use crate::commands::particulars::Particulars;
use crate::commands::status::{HealthArgs, StatusArgs};
use crate::commands::target::Target;
use crate::doctor::running::State;
use crate::embedded::comparison;
use crate::embedded::flags::ServeFlags;
use crate::embedded::upgrade::UpgradeCommand;
use crate::{commands, doctor};

/// The commands that take all settings of a node.
pub const WITH_SETTINGS: [&str; 3] = ["doctor", "restore", "recover"];

#[derive(Subcommand)]
pub enum CommonCommand<F: ServeFlags> {
    /// Create and renew the certificates of the nodes and of remote clients.
    #[command(subcommand)]
    Certs(CertsCommand),
    /// Show all nodes, their roles and their problems.
    Status(StatusArgs),
    /// Check whether this node is ready for callers.
    Health(HealthArgs),
    /// Check for common problems: certificate, disk, ports, names, leader, clocks and other
    /// clusters. Takes the node's settings, and works whether the node runs or not.
    Doctor {
        #[command(flatten)]
        report: doctor::Report,
        #[command(flatten)]
        settings: Box<F>,
    },
    /// Compare all rows of an SQLite database with those of the other nodes.
    Compare(Target),
    /// List and change the members. To add a node, just start it.
    #[command(subcommand)]
    Member(MemberCommand),
    #[command(flatten)]
    Shared(commands::Command<F>),
    /// Turn on what a newer raft-core offers, once all nodes run it.
    #[command(subcommand)]
    Upgrade(UpgradeCommand),
}

#[derive(Subcommand)]
pub enum CertsCommand {
    #[command(flatten)]
    Shared(certs::CertsCommand<NoFlags>),
    /// Issue or replace the certificate of a program that calls embedded nodes with
    /// raft-core-client. It allows commands and queries. Callers of an HTTP API need none.
    Client {
        /// Name of the client. Its files are client-NAME.pem and client-NAME.key.
        name: String,
        #[command(flatten)]
        directory: Directory,
    },
}

#[derive(Args)]
#[group(skip)]
pub struct NoFlags {}

impl<F: ServeFlags> CommonCommand<F> {
    pub async fn run(self, of: &Particulars, load: Load<'_>) -> anyhow::Result<ExitCode> {
        let program = of.program;
        match self {
            Self::Certs(CertsCommand::Shared(command)) => command.run(of, |_, _| Ok(()))?,
            Self::Certs(CertsCommand::Client { name, directory }) => {
                certs::client(&directory.files(program), &name)?;
            }
            Self::Status(args) => return args.run(of).await,
            Self::Health(args) => return args.run(program).await,
            Self::Doctor { report, settings } => {
                let node = settings.config(program)?;
                let state = State::of(program, &node.data_dir).await;
                let http = settings.http_address()?;
                let found = doctor::examine(program, &node, http, &state, 0).await;
                return Ok(report.print(&found));
            }
            Self::Compare(target) => comparison::run(program, &target).await?,
            Self::Member(command) => return command.run(of).await,
            Self::Shared(command) => return command.run(of, load).await,
            Self::Upgrade(command) => command.run(program).await?,
        }
        Ok(ExitCode::SUCCESS)
    }
}
