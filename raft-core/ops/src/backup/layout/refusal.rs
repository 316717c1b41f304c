//! Words a doubt about the history, with the command for each candidate.

use std::fmt;
use std::path::{Path, PathBuf};

use crate::backup::layout::choice::{Doubt, Reason};
use crate::backup::layout::names::ABANDONED;
use crate::cli::command_line::CommandLine;

#[derive(Debug)]
pub(crate) struct Refusal {
    /// As the operator has typed it.
    location: PathBuf,
    doubt: Doubt,
    line: CommandLine,
}

impl Refusal {
    pub(crate) fn new(location: &Path, doubt: Doubt) -> Refusal {
        Refusal { location: location.into(), doubt, line: CommandLine::typed() }
    }

    /// Lets an error name only the folders of the candidates.
    pub(crate) fn without_commands(mut error: anyhow::Error) -> anyhow::Error {
        if let Some(refusal) = error.downcast_mut::<Refusal>() {
            refusal.line = CommandLine::default();
        }
        error
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let location = self.location.display();
        let Doubt { reason, candidates } = &self.doubt;
        write!(f, "{location} has several histories, and {reason}. Name the one that you want:")?;
        for candidate in candidates {
            let path = candidate.paths[0].display().to_string();
            write!(f, "\n  {candidate}\n    {}", self.line.replacing(&self.location, &[path]))?;
        }

        if *reason == Reason::NoneHasMoment {
            return Ok(());
        }
        write!(
            f,
            "\nTo end this doubt without deleting anything, create an empty file `{ABANDONED}` in \
             the folder of each unwanted history, or move its backups out of {location}"
        )
    }
}

impl std::error::Error for Refusal {}
