//! The commands of `telegraph-relay`.

use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context as _;
use clap::{CommandFactory as _, Parser};
use clap_complete::Shell;

use crate::health::{self, NoAnswer};
use crate::serve;
use crate::settings::{Operations, Settings, SettingsError};

/// Relay of Telegraph: joins two people who cannot reach each other. It can read nothing that they
/// write, and stores nothing.
///
/// Exit codes: 0 done; 1 failed; 2 wrong usage or settings; 69 no relay answers.
#[derive(Debug, Parser)]
#[command(name = "telegraph-relay", version = telegraph_version::version!())]
enum Command {
    /// Run a relay until SIGTERM or Ctrl-C. People use it once the managers name it with --relay.
    Serve(Box<Settings>),
    /// Exit with 0 if the relay on this machine answers, and with 69 if not.
    Health(Operations),
    /// Print the metrics of the relay on this machine.
    Metrics(Operations),
    /// Print completions for a shell.
    Completions {
        /// The shell.
        #[arg(ignore_case = true)]
        shell: Shell,
    },
    /// Write a man page for each command.
    Man {
        /// Directory for the pages, such as /usr/local/share/man/man1. Created if missing.
        dir: PathBuf,
    },
}

/// Runs the command of this process.
pub(crate) async fn run() -> anyhow::Result<()> {
    let mut output = Vec::new();
    match Command::parse() {
        Command::Serve(settings) => serve::run(&settings).await?,
        Command::Health(at) => output = health::get(at.required()?, "/readyz").await?,
        Command::Metrics(at) => output = health::get(at.required()?, "/metrics").await?,
        Command::Completions { shell } => {
            clap_complete::generate(shell, &mut Command::command(), "telegraph-relay", &mut output);
        }
        Command::Man { dir } => std::fs::create_dir_all(&dir)
            .and_then(|()| clap_mangen::generate_to(Command::command(), &dir))
            .with_context(|| dir.display().to_string())?,
    }
    match std::io::stdout().write_all(&output) {
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
        written => Ok(written?),
    }
}

pub(crate) fn exit_code(error: &anyhow::Error) -> ExitCode {
    ExitCode::from(match error {
        _ if error.is::<SettingsError>() => 2,
        _ if error.is::<NoAnswer>() => 69,
        _ => 1,
    })
}
