//! One turn, inside its own process: a new cluster of one system under one load.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use serde::{Deserialize, Serialize};
use tokio::runtime::Runtime;

use crate::load::{Load, Measured};
use crate::system::System;

/// Files in the folder of a turn, for its `Turn` and its `Outcome`. A pipe is unsuitable, because
/// d-engine prints to the standard output.
pub(crate) const TURN_FILE: &str = "turn.json";
pub(crate) const OUTCOME_FILE: &str = "outcome.json";

/// Time that a turn may take beyond its load. hiqlite needs the longest to start.
const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Turn {
    pub(crate) system: System,
    pub(crate) load: Load,
}

/// The figures of a turn, or the reason for its failure.
pub(crate) type Outcome = Result<Measured, String>;

/// Runs the turn that is described in `directory`, writes its outcome there, and ends the process.
/// Fails if one of the two files cannot be accessed.
pub(crate) fn run(directory: &Path) -> anyhow::Result<()> {
    let turn: Turn = serde_json::from_slice(&fs::read(directory.join(TURN_FILE))?)?;
    let runtime = Runtime::new()?;
    let outcome = runtime.block_on(async {
        let limit = TIMEOUT + turn.load.warm_up + turn.load.window;
        let measuring = Box::pin(turn.system.measure(turn.load, directory));
        tokio::time::timeout(limit, measuring).await.context("the turn timed out")?
    });
    let outcome: Outcome = outcome.map_err(|error| format!("{error:#}"));
    fs::write(directory.join(OUTCOME_FILE), serde_json::to_vec(&outcome)?)?;
    // The data is discarded, so an orderly shutdown of the members would only take time.
    std::process::exit(0)
}
