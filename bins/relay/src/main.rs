//! `telegraph-relay`: the command line of a relay.

mod cli;
mod health;
mod serve;
mod settings;

use std::io::Write as _;
use std::process::ExitCode;

#[tokio::main]
async fn main() -> ExitCode {
    let Err(error) = cli::run().await else { return ExitCode::SUCCESS };
    let _ = writeln!(std::io::stderr(), "telegraph-relay: {error:#}");
    cli::exit_code(&error)
}
