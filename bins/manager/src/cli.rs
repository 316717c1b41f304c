//! The commands of `telegraph-manager`.

mod account;
mod certs;
mod compact;
mod config;
mod doctor;
mod member;
mod roster;
mod serve;
mod status;
mod volume;

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context as _;
use clap::error::ContextKind;
use clap::{ArgMatches, CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use clap_complete::Shell;
use raft_core::error::{StartError, StopReason};
use raft_core_ops::internal::commands::certs::CertsCommand;
use raft_core_ops::internal::commands::target::Target;
use raft_core_ops::internal::doctor::Report;
use raft_core_ops::internal::exit::{self, MUST_NOT_START, UNREACHABLE, WRONG_SETTINGS};
use raft_core_ops::internal::{commands, sources};
use telegraph_service::ManagerError;
use telegraph_service::internal::operator::particulars::{MANAGER, load};
use telegraph_service::internal::probe::ProbeError;
use telegraph_service::internal::{advice_on_lost_data, troubleshooting};

use crate::print;
use crate::settings::PREFIX;
use crate::settings::args::DestinationArgs;

const EXAMPLES: &str = "Examples:
  telegraph-manager serve --dev                      # try a temporary manager
  telegraph-manager certs init --dir certs           # create the certificates
  telegraph-manager serve --config manager.toml      # run a manager
  telegraph-manager status --data-dir data           # show the cluster's state
  telegraph-manager doctor --config manager.toml     # look for common problems
  telegraph-manager backup my.backup --data-dir data # back up the accounts";

const SERVE_EXAMPLES: &str = "Examples:
  # Try a temporary manager on this machine.
  telegraph-manager serve --dev

  # Run one of three managers, with the files from `certs init --dir certs`.
  telegraph-manager serve --name manager-1 --bootstrap-expect 3 \\
    --discovery-dns managers.example --data-dir data \\
    --ca certs/ca.pem --cert certs/manager.pem --key certs/manager.key

  # Read the settings from a file.
  telegraph-manager serve --config manager.toml";

/// Identity manager of Telegraph: accounts, keys, addresses and presence, replicated.
///
/// Exit codes: 0 done; 1 failed; 2 wrong usage or settings; 3 not ready; 4 this manager must not be
/// started again, because it was removed, or its data was copied or restored from a copy; 69 no
/// manager answers.
///
/// Each setting of `serve` can also be given in the environment (TELEGRAPH_…) or in a TOML file
/// (`--config`) under its own name. Flags take precedence over the environment, and the environment
/// over the file.
#[derive(Debug, Parser)]
#[command(name = "telegraph-manager", version = raft_core::metric::build())]
#[command(before_help = EXAMPLES)]
struct Program {
    #[command(subcommand)]
    command: Command,
}

/// Returns the commands as the help shows them.
fn described() -> clap::Command {
    sources::described(Program::command(), PREFIX)
}

/// Parses the arguments of this process. The error may ask for help, including help about `help`
/// itself.
fn parse() -> anyhow::Result<ArgMatches> {
    let mut words = Vec::from_iter(std::env::args_os().skip(1));
    let parsed = sources::parse(Program::command(), PREFIX, &words);
    let usage = parsed.as_ref().err().and_then(|error| error.downcast_ref::<clap::Error>());
    let unknown = usage.and_then(|error| error.get(ContextKind::InvalidSubcommand));
    if !unknown.is_some_and(|word| HELP.contains(&word.to_string().as_str())) {
        return parsed;
    }
    words.retain(|word| !HELP.iter().any(|flag| word == flag));
    sources::parse(Program::command(), PREFIX, &words)
}

const HELP: [&str; 2] = ["--help", "-h"];

#[derive(Debug, Subcommand)]
enum Command {
    /// Run a manager until SIGTERM or Ctrl-C.
    #[command(before_help = SERVE_EXAMPLES)]
    Serve(Box<serve::ServeArgs>),
    /// Create and inspect certificates.
    #[command(subcommand)]
    Certs(CertsCommand<certs::RelayKeyArgs>),
    /// Exit with 0 when a manager is ready (or, with --live, alive), with 3 when it is not.
    Health(status::HealthArgs),
    /// Show the state of all managers of a cluster.
    Status(status::StatusArgs),
    /// Check for common problems: certificate, disk, ports, names, leader, latency, clocks, limits,
    /// roster and relays. Takes the settings of `serve`, and works whether the manager runs or not.
    Doctor {
        #[command(flatten)]
        target: Box<DestinationArgs>,
        #[command(flatten)]
        report: Report,
    },
    /// List, add, promote, replace and remove managers.
    #[command(subcommand)]
    Member(member::MemberCommand),
    /// Sign and show the list of the managers' keys, with which clients verify a quorum.
    #[command(subcommand)]
    Roster(roster::RosterCommand),
    /// Finalize an upgrade; rollback is then impossible.
    #[command(subcommand)]
    Upgrade(roster::UpgradeCommand),
    #[command(flatten)]
    Common(commands::Command<DestinationArgs>),
    /// List, disable and delete users' accounts, and invite people.
    #[command(subcommand)]
    Account(account::AccountCommand),
    /// Compact a running manager's account database (the view) to free disk space. Managers do this
    /// by themselves when it is worth it.
    Compact(Target),
    /// Steps of the deployment scripts, whose image has no other program.
    #[command(subcommand, hide = true)]
    Volume(volume::VolumeCommand),
    /// Show the settings in force, or describe all of them.
    #[command(subcommand)]
    Config(config::ConfigCommand),
    /// Print completions for a shell.
    Completions {
        /// The shell.
        shell: Shell,
    },
    /// Write a man page for each command.
    Man {
        /// Directory for the pages, such as /usr/local/share/man/man1. Created if missing.
        dir: PathBuf,
    },
}

/// Runs the command that the arguments of this process name.
pub(crate) async fn run() -> anyhow::Result<ExitCode> {
    let all = parse()?;
    // The arguments of the innermost command know their sources.
    let mut given = &all;
    while let Some((_, inner)) = given.subcommand() {
        given = inner;
    }

    match Program::from_arg_matches(&all)?.command {
        Command::Serve(args) => serve::run(*args).await,
        Command::Certs(command) => certs::run(command),
        Command::Health(args) => status::health(&args, given).await,
        Command::Status(args) => status::status(&args, given).await,
        Command::Doctor { target, report } => doctor::run(&target.settings, report).await,
        Command::Member(command) => member::run(command).await,
        Command::Roster(command) => Box::pin(roster::run(command)).await,
        Command::Upgrade(command) => roster::upgrade(command).await,
        Command::Common(command) => command.run(&MANAGER, &load).await,
        Command::Account(command) => account::run(command).await,
        Command::Compact(socket) => compact::run(&socket).await,
        Command::Volume(command) => Box::pin(volume::run(command)).await,
        Command::Config(command) => Ok(config::run(command, given)?),
        Command::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut described(), "telegraph-manager", &mut script);
            print::line(&String::from_utf8_lossy(&script));
            Ok(ExitCode::SUCCESS)
        }
        Command::Man { dir } => {
            let written = std::fs::create_dir_all(&dir)
                .and_then(|()| clap_mangen::generate_to(described(), &dir));
            written.with_context(|| dir.display().to_string())?;
            Ok(ExitCode::SUCCESS)
        }
    }
}

/// Prints the error that ends the program, and returns its exit code.
pub(crate) fn report(error: &anyhow::Error) -> ExitCode {
    if let Some(usage) = error.downcast_ref::<clap::Error>() {
        usage.exit();
    }
    print::error(error, advice(error));
    exit_code(error).into()
}

/// Returns advice that the error itself does not contain, if there is any.
fn advice(error: &anyhow::Error) -> Option<&'static str> {
    if let Some(reason) = error.downcast_ref::<StopReason>() {
        return match reason {
            StopReason::Removed => Some(troubleshooting::advice_on_removal()),
            _ => reason.is_final().then(advice_on_lost_data),
        };
    }
    let error = error.downcast_ref::<ManagerError>()?;
    let lost = matches!(error, ManagerError::Start(StartError::Damaged(_))) || error.is_final();
    lost.then(advice_on_lost_data)
}

fn exit_code(error: &anyhow::Error) -> u8 {
    match (error.downcast_ref::<ManagerError>(), error.downcast_ref::<ProbeError>()) {
        (Some(ManagerError::Config(_)), _) => WRONG_SETTINGS,
        (Some(error), _) if error.is_final() => MUST_NOT_START,
        (_, None | Some(ProbeError::Tls(_))) => exit::exit_code(error),
        // The server that answers may also be no manager.
        (_, Some(_)) => UNREACHABLE,
    }
}
