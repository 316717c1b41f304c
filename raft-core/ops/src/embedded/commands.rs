//! The operator's commands of every service. Their doc comments are the program's help.

use std::process::ExitCode;
use std::time::Duration;

use clap::{Arg, ArgAction, Command, Subcommand};

use crate::backup::restore::trial::Load;
use crate::commands::member::MemberCommand;
use crate::commands::particulars::{Particulars, Target as _};
use crate::doctor::running::State;
use crate::embedded::certs::CertsCommand;
use crate::embedded::flags::ServeFlags;
use crate::embedded::particulars::{NodeArgs, TargetArgs};
use crate::embedded::status;
use crate::embedded::switches::add_if_free;
use crate::embedded::upgrade::UpgradeCommand;
use crate::{commands, doctor};

/// The commands that take all settings of a node.
pub const WITH_SETTINGS: [&str; 3] = ["doctor", "restore", "recover"];

/// Beginning of the id of a flag that is accepted and has no effect.
pub(super) const IGNORED: &str = "ignored:";

#[derive(Subcommand)]
pub enum CommonCommand<F: ServeFlags> {
    /// Create and renew the certificates of the nodes and of remote clients.
    #[command(subcommand)]
    Certs(CertsCommand),
    /// Show all nodes, their roles and their problems.
    Status(TargetArgs),
    /// Check whether this node is ready for callers.
    Health {
        /// Only check that it runs. Use this for the health check of a container.
        #[arg(long)]
        live: bool,
        #[command(flatten)]
        target: TargetArgs,
    },
    /// Check for common problems: certificate, disk, ports, names, leader, clocks and other
    /// clusters. Takes the node's settings, and works whether the node runs or not.
    Doctor {
        /// Print one JSON object per check.
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        settings: Box<NodeArgs<F>>,
    },
    /// List and change the members. To add a node, just start it.
    #[command(subcommand)]
    Member(MemberCommand<TargetArgs>),
    #[command(flatten)]
    Shared(commands::Command<TargetArgs, NodeArgs<F>>),
    /// Turn on what a newer raft-core offers, once all nodes run it.
    #[command(subcommand)]
    Upgrade(UpgradeCommand),
}

impl<F: ServeFlags> CommonCommand<F> {
    pub async fn run(self, of: &Particulars, load: Load<'_>) -> anyhow::Result<ExitCode> {
        let program = of.program;
        match self {
            Self::Certs(command) => command.run(program)?,
            Self::Status(target) => {
                let cluster = target.node(program, Duration::ZERO)?.cluster().await?;
                return Ok(status::print_status(program, &cluster, target.wants_json()));
            }
            Self::Health { live, target } => {
                let own = target.node(program, Duration::ZERO)?.status().await?;
                return Ok(status::print_health(&own, live, target.wants_json()));
            }
            Self::Doctor { json, settings } => {
                let node = settings.flags.config(program, &settings.switches)?;
                let state = State::of(program, &node.data_dir).await;
                let http = settings.flags.http_address()?;
                let found = doctor::examine(program, &node, http, &state, 0).await;
                return Ok(doctor::report(&found, json));
            }
            Self::Member(command) => return command.run(of).await,
            Self::Shared(command) => return command.run(of, load).await,
            Self::Upgrade(command) => command.run(program).await?,
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// Lets a command ignore the application's flags of `serve`, so that an operator can copy the whole
/// line of a node.
pub fn ignoring_flags_of(serve: &Command, command: Command) -> Command {
    let local = serve.get_arguments().filter(|flag| !flag.is_global_set());
    // A program may have given these names another meaning in `serve` alone.
    let local =
        local.filter(|flag| flag.get_short() != Some('h') && flag.get_long() != Some("help"));
    add_if_free(command, local.filter_map(ignored).collect())
}

/// Returns a flag that takes what this one takes, and has no effect.
pub fn ignored(flag: &Arg) -> Option<Arg> {
    let long = flag.get_long()?.to_owned();
    let copy = Arg::new(format!("{IGNORED}{long}")).long(long).short(flag.get_short()).hide(true);
    if !flag.get_action().takes_values() {
        return Some(copy.action(ArgAction::Count));
    }
    let copy = copy.action(ArgAction::Append).allow_negative_numbers(true);
    Some(copy.num_args(flag.get_num_args().unwrap_or_default()))
}
