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
use raft_core_base::input::any_case;
use raft_core_ops::admin::query::is_unreachable;
use raft_core_ops::cli::variables;
use raft_core_ops::commands::{self, BACKUPS_PATH};
use telegraph_service::operator::particulars::{MANAGER, load};
use telegraph_service::probe::ProbeError;
use telegraph_service::{ManagerError, troubleshooting};

use crate::print;
use crate::settings::args::{DestinationArgs, SocketArgs};
use crate::settings::file::SettingsError;

/// Exit code by which a supervisor knows that restarting the manager cannot help.
const MUST_NOT_START: u8 = 4;
/// Exit code when no manager answers, or the server that answers is not a manager.
const UNREACHABLE: u8 = 69;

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
#[command(before_help = EXAMPLES, mut_subcommand("backups", with_backup_dir))]
#[command(mut_subcommand("backup", with_recipients))]
pub(crate) struct Program {
    #[command(subcommand)]
    command: Command,
}

impl Program {
    /// Parses the arguments of this process. Exits if they are wrong or ask for help, including
    /// help about `help` itself.
    pub(crate) fn read() -> Self {
        let command = || any_case(Self::command());
        let matches = command().try_get_matches().unwrap_or_else(|error| {
            let unknown = error.get(ContextKind::InvalidSubcommand).map(ToString::to_string);
            if !unknown.is_some_and(|word| HELP.contains(&word.as_str())) {
                error.exit();
            }
            let words = std::env::args_os();
            command().get_matches_from(words.filter(|word| !HELP.iter().any(|flag| word == flag)))
        });
        // The others are often called by scripts, which have further variables of their own.
        if let Some(("serve" | "doctor" | "backup", flags)) = matches.subcommand()
            && !matches!(flags.try_get_one("json"), Ok(Some(&true)))
        {
            variables::warn_of_typos("telegraph-manager", "TELEGRAPH_", &variables_of(&command()));
        }
        Self::from_arg_matches(&matches).unwrap_or_else(|error| error.exit())
    }
}

fn variables_of(command: &clap::Command) -> Vec<String> {
    let own = command.get_arguments().filter_map(|it| Some(it.get_env()?.to_str()?.to_owned()));
    own.chain(command.get_subcommands().flat_map(variables_of)).collect()
}

fn with_backup_dir(backups: clap::Command) -> clap::Command {
    let names = ["TELEGRAPH_BACKUP_DIR", "TELEGRAPH_BACKUP_URL"];
    let set =
        names.into_iter().find(|name| std::env::var_os(name).is_some_and(|it| !it.is_empty()));
    backups.mut_arg(BACKUPS_PATH, |path| path.env(set.unwrap_or(names[0])))
}

fn with_recipients(backup: clap::Command) -> clap::Command {
    backup.mut_arg("backup_recipients", |keys| keys.env("TELEGRAPH_BACKUP_RECIPIENTS"))
}

const HELP: [&str; 2] = ["--help", "-h"];

#[derive(Debug, Subcommand)]
enum Command {
    /// Run a manager until SIGTERM or Ctrl-C.
    #[command(before_help = SERVE_EXAMPLES)]
    Serve(Box<serve::ServeArgs>),
    /// Create and inspect certificates.
    #[command(subcommand)]
    Certs(certs::CertsCommand),
    /// Exit with 0 when a manager is ready (or, with --live, alive), with 3 when it is not.
    Health {
        #[command(flatten)]
        query: status::QueryArgs,
        /// Check only whether the process answers. Use this for a container's health check.
        #[arg(long)]
        live: bool,
        /// Print one JSON object.
        #[arg(long)]
        json: bool,
    },
    /// Show the state of all managers of a cluster.
    Status(status::StatusArgs),
    /// Check for common problems: certificate, disk, ports, names, leader, latency, clocks, limits,
    /// roster and relays. Takes the settings of `serve`, and works whether the manager runs or not.
    Doctor {
        #[command(flatten)]
        target: Box<DestinationArgs>,
        /// Print one JSON object per check.
        #[arg(long)]
        json: bool,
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
    Common(commands::Command<SocketArgs, DestinationArgs>),
    /// List, disable and delete users' accounts, and invite people.
    #[command(subcommand)]
    Account(account::AccountCommand),
    /// Compact a running manager's account database (the view) to free disk space. Managers do this
    /// by themselves when it is worth it.
    Compact(SocketArgs),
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

/// Runs a command.
pub(crate) async fn run(program: Program) -> anyhow::Result<ExitCode> {
    match program.command {
        Command::Serve(args) => serve::run(*args).await,
        Command::Certs(command) => certs::run(command),
        Command::Health { query, live, json } => status::health(&query, live, json).await,
        Command::Status(args) => status::status(&args).await,
        Command::Doctor { target, json } => doctor::run(target.settings.read()?, json).await,
        Command::Member(command) => member::run(command).await,
        Command::Roster(command) => Box::pin(roster::run(command)).await,
        Command::Upgrade(command) => roster::upgrade(command).await,
        Command::Common(command) => command.run(&MANAGER, &load).await,
        Command::Account(command) => account::run(command).await,
        Command::Compact(socket) => compact::run(&socket).await,
        Command::Volume(command) => Box::pin(volume::run(command)).await,
        Command::Config(command) => Ok(config::run(command, &innermost_arguments())?),
        Command::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(
                shell,
                &mut Program::command(),
                "telegraph-manager",
                &mut script,
            );
            print::line(&String::from_utf8_lossy(&script));
            Ok(ExitCode::SUCCESS)
        }
        Command::Man { dir } => {
            let written = std::fs::create_dir_all(&dir)
                .and_then(|()| clap_mangen::generate_to(Program::command(), &dir));
            written.with_context(|| dir.display().to_string())?;
            Ok(ExitCode::SUCCESS)
        }
    }
}

/// Returns the arguments of the innermost command of this process, with their sources.
fn innermost_arguments() -> ArgMatches {
    let mut arguments = any_case(Program::command()).get_matches();
    while let Some((_, inner)) = arguments.remove_subcommand() {
        arguments = inner;
    }
    arguments
}

/// Returns advice that the error itself does not contain, if there is any.
pub(crate) fn advice(error: &anyhow::Error) -> Option<&'static str> {
    let error = error.downcast_ref::<ManagerError>()?;
    if matches!(error, ManagerError::Stopped(StopReason::Removed)) {
        return Some(troubleshooting::REMOVED);
    }
    let lost = matches!(error, ManagerError::Start(StartError::Damaged(_))) || error.is_final();
    lost.then_some(troubleshooting::LOST_DATA)
}

/// Returns the exit code for an error.
pub(crate) fn exit_code(error: &anyhow::Error) -> ExitCode {
    if error.is::<SettingsError>() {
        return ExitCode::from(2);
    }
    if error.downcast_ref::<ManagerError>().is_some_and(ManagerError::is_final) {
        return ExitCode::from(MUST_NOT_START);
    }
    if is_unreachable(error) {
        return ExitCode::from(UNREACHABLE);
    }
    match error.downcast_ref::<ProbeError>() {
        None | Some(ProbeError::Tls(_)) => ExitCode::FAILURE,
        Some(_) => ExitCode::from(UNREACHABLE),
    }
}
