//! The command line: its commands, and the exit code of each failure.

mod credentials;
mod inspect;
mod particulars;
mod sources;
mod status;
mod upgrade;

use std::ffi::OsString;
use std::io::{Write as _, stderr};
use std::process::ExitCode;
use std::time::Duration;

use clap::{ArgMatches, FromArgMatches as _, Subcommand};
use raft_core::error::{StartError, StopReason};
use raft_core_ops::admin::query::is_unreachable;
use raft_core_ops::cli::output;
use raft_core_ops::commands::member::MemberCommand;
use raft_core_ops::commands::particulars::Target as _;
use raft_core_ops::doctor::running::State;
use raft_core_ops::program::DAMAGED_DATA;
use raft_core_ops::{commands, doctor};
use telegraph_proto::diagnosis::with_causes;
use tracing::Level;

use crate::application::Application;
use crate::cli::credentials::{CertsCommand, TokenCommand};
use crate::cli::inspect::{DumpArgs, LogArgs};
use crate::cli::particulars::{DestinationArgs, TargetArgs};
use crate::cli::upgrade::UpgradeCommand;
use crate::server;
use crate::settings::{Settings, WrongSettings, switches};

const SERVE: &str = "Run a node until SIGTERM or SIGINT";

#[derive(Subcommand)]
enum Command {
    Serve(Box<Settings>),
    /// Create and renew the certificates of the nodes.
    #[command(subcommand)]
    Certs(CertsCommand),
    /// Add, list and revoke the tokens of callers.
    #[command(subcommand)]
    Token(TokenCommand),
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
    /// clusters. Takes the host's settings of `serve`, and works whether the node runs or not.
    Doctor {
        /// Print one JSON object per check.
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        settings: Box<Settings>,
    },
    /// List and change the members. To add a node, just start it.
    #[command(subcommand)]
    Member(MemberCommand<TargetArgs>),
    #[command(flatten)]
    Common(commands::Command<TargetArgs, DestinationArgs>),
    /// Print the applied commands with their replies, as lines of JSON.
    Log(LogArgs),
    /// Print the state, or the rows of the tables, as lines of JSON.
    Dump(DumpArgs),
    /// Turn on what a newer raft-core offers, once all nodes run it.
    #[command(subcommand)]
    Upgrade(UpgradeCommand),
    /// Print the OpenAPI document of the HTTP API.
    Openapi,
}

pub(crate) fn run(application: &dyn Application, arguments: &[OsString]) -> ExitCode {
    let attempt = || {
        let matches = sources::parse(definition(application), arguments)?;
        let runtime = tokio::runtime::Runtime::new()?;
        let ended = runtime.block_on(Box::pin(dispatch(application, &matches)));
        // A thread that hangs on a dead disk must not keep the process alive.
        runtime.shutdown_background();
        ended
    };
    attempt().unwrap_or_else(|error| {
        if let Some(usage) = error.downcast_ref::<clap::Error>() {
            let _ = usage.print();
            return ExitCode::from(if usage.use_stderr() { 2 } else { 0 });
        }
        let text = with_causes(error.as_ref());
        let _ = writeln!(stderr(), "{}: {text}", application.program().name);
        if matches!(error.downcast_ref(), Some(StartError::Damaged(_))) {
            let _ = writeln!(stderr(), "{DAMAGED_DATA}.");
        }
        exit_code(&error).into()
    })
}

pub(crate) fn definition(application: &dyn Application) -> clap::Command {
    let name = application.program().name;
    let about = format!("A replicated service. To try it, run `{name} serve --dev`.");
    let codes = "Exit codes: 0 done; 1 failed; 2 wrong usage or settings; 3 not ready; 4 this node \
                 must not be started again; 69 no node answers.";
    let with_own = |serve: clap::Command| {
        application.add_flags(serve.next_help_heading("Application")).about(SERVE).long_about(None)
    };
    let with_scopes = |add: clap::Command| {
        add.mut_arg("allow", |allow| allow.value_parser(application.scopes().to_vec()))
    };
    Command::augment_subcommands(clap::Command::new(name))
        .mut_subcommand("token", |token| token.mut_subcommand("add", with_scopes))
        .mut_subcommand("serve", with_own)
        .mut_subcommand("serve", switches::add)
        .mut_subcommand("doctor", switches::add)
        .about(about)
        .after_help(codes)
        .version(raft_core::metric::build())
        .subcommand_required(true)
        .arg_required_else_help(true)
}

async fn dispatch(application: &dyn Application, all: &ArgMatches) -> anyhow::Result<ExitCode> {
    let (program, serve) = (application.program(), all.subcommand_matches("serve"));
    if serve.is_none() {
        let log = tracing_subscriber::fmt().without_time().with_target(false).with_ansi(false);
        let _ = log.with_max_level(Level::WARN).with_writer(stderr).try_init();
    }
    match Command::from_arg_matches(all)? {
        Command::Serve(it) => {
            Box::pin(server::serve(application, *it, serve.unwrap_or(all))).await?
        }
        Command::Certs(command) => command.run(program)?,
        Command::Token(command) => command.run(application.scopes())?,
        Command::Log(log) => log.run(application).await?,
        Command::Dump(dump) => dump.run(application).await?,
        Command::Status(target) => {
            let cluster = target.node(program, Duration::ZERO)?.cluster().await?;
            return Ok(status::print_status(&cluster, target.wants_json()));
        }
        Command::Health { live, target } => {
            let own = target.node(program, Duration::ZERO)?.status().await?;
            return Ok(status::print_health(&own, live, target.wants_json()));
        }
        Command::Doctor { json, settings } => {
            let node =
                settings.config(program.name, all.subcommand_matches("doctor").unwrap_or(all))?;
            let state = State::of(program, &node.data_dir).await;
            let found = doctor::examine(program, &node, settings.rest_listen()?, &state, 0).await;
            return Ok(doctor::report(&found, json));
        }
        Command::Member(command) => return command.run(&particulars::of(application)).await,
        Command::Common(command) => return command.run(&particulars::of(application)).await,
        Command::Upgrade(command) => command.run(program).await?,
        Command::Openapi => output::line(&application.document()),
    }
    Ok(ExitCode::SUCCESS)
}

fn exit_code(error: &anyhow::Error) -> u8 {
    let start = error.downcast_ref::<StartError>();
    if error.is::<WrongSettings>() || matches!(start, Some(StartError::Config(_))) {
        2
    } else if start.is_some_and(StartError::is_final)
        || error.downcast_ref().is_some_and(StopReason::is_final)
    {
        4
    } else if is_unreachable(error) {
        69
    } else {
        1
    }
}
