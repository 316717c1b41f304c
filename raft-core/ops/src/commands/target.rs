//! The flags by which a command names a running node.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use crate::admin::query::{ANSWER_TIMEOUT, LocalNode};
use crate::program::Program;
use crate::settings::DataDir;

#[derive(Debug, Args)]
#[group(skip)]
pub struct Target {
    #[command(flatten)]
    pub data: DataDir,
    /// Print the result as JSON.
    #[arg(long)]
    pub json: bool,
}

impl Target {
    pub fn data_dir(&self) -> PathBuf {
        self.data.path()
    }

    /// Returns the node for a call whose work `takes` up to this time.
    pub fn node(&self, program: Program, takes: Duration) -> LocalNode {
        let limit = takes.saturating_add(ANSWER_TIMEOUT);
        LocalNode { program, data_dir: self.data_dir(), limit }
    }
}
