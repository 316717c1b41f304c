//! `telegraph-demo`: a story with a few managers and two users, in which every claim is checked.

mod cli;
mod cluster;
mod narrator;
mod people;
mod report;
mod story;

use std::process::ExitCode;

use clap::Parser;
use tokio::signal::unix::{SignalKind, signal};

use crate::cli::Options;
use crate::narrator::Narrator;

#[tokio::main]
async fn main() -> ExitCode {
    let options = Options::parse();
    cli::start_logging(&options);
    let mut narrator = Narrator::new(options.json);
    match perform(&options, &mut narrator).await {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            narrator.broke_off(&error);
            ExitCode::FAILURE
        }
    }
}

/// Runs the story and cleans up. Returns true if all checks succeeded.
async fn perform(options: &Options, narrator: &mut Narrator) -> anyhow::Result<bool> {
    let (report, mut cluster, _relay) = story::tell(narrator, options.managers).await?;
    narrator.close(&report);
    if options.keep {
        // Install the signal handler before printing that the program can be interrupted.
        let mut interrupted = signal(SignalKind::interrupt())?;
        narrator.explain_keeping(&cluster);
        interrupted.recv().await;
    }
    cluster.shutdown().await?;
    Ok(report.holds())
}
