//! Asks a person before a step that cannot be undone.

use std::io::{self, IsTerminal as _, Write as _};

/// Shows the consequence at a terminal, and fails unless the answer is yes. A script has no
/// terminal, and is not asked. Blocks.
pub fn confirm(consequence: &str) -> anyhow::Result<()> {
    if !io::stdin().is_terminal() || !io::stderr().is_terminal() {
        return Ok(());
    }
    write!(io::stderr(), "{consequence}\nContinue? [y/N] ")?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    anyhow::ensure!(["y", "yes"].contains(&&*answer.trim().to_lowercase()), "nothing was done");
    Ok(())
}
