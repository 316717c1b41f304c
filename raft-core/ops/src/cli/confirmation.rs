//! Asks a person before a step that cannot be undone.
//!
//! A script inherits the terminal from which it was started, and would hang at a question. So a
//! command that was released without one requires `--yes` instead.

use std::io::{self, IsTerminal as _, Write as _};

use clap::Args;

#[derive(Clone, Copy, Debug, Args)]
pub struct Confirmation {
    /// Go ahead without asking.
    #[arg(long)]
    yes: bool,
}

impl Confirmation {
    /// Shows the consequence at a terminal, and fails unless the answer is yes. Without a
    /// terminal, nobody is asked. Blocks.
    pub fn ask(self, consequence: &str) -> anyhow::Result<()> {
        if self.yes || !has_terminal() {
            return Ok(());
        }
        write!(io::stderr(), "{consequence}\nContinue? [y/N] ")?;
        let mut answer = String::new();
        io::stdin().read_line(&mut answer)?;
        let agrees = ["y", "yes"].contains(&&*answer.trim().to_lowercase());
        anyhow::ensure!(agrees, "nothing was done");
        Ok(())
    }
}

/// Returns `true` if a person can see a question and answer it.
fn has_terminal() -> bool {
    io::stdin().is_terminal() && io::stderr().is_terminal()
}
