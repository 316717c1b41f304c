//! Words a doubt about the history, with the command for each candidate.

use std::borrow::Cow;
use std::path::{Path, PathBuf};
use std::{env, fmt};

use crate::backup::choice::{Doubt, Reason};
use crate::backup::inventory::ABANDONED;

#[derive(Debug)]
pub(crate) struct Refusal {
    /// As the operator has typed it.
    location: PathBuf,
    doubt: Doubt,
    /// The command line. It is empty if it is that of a script, which the operator has not typed.
    words: Vec<String>,
}

impl Refusal {
    pub(crate) fn new(location: &Path, doubt: Doubt) -> Refusal {
        let words = env::args_os().map(|it| it.to_string_lossy().into_owned()).collect();
        Refusal { location: location.into(), doubt, words }
    }

    /// Lets an error name only the folders of the candidates.
    pub(crate) fn without_commands(mut error: anyhow::Error) -> anyhow::Error {
        if let Some(refusal) = error.downcast_mut::<Refusal>() {
            refusal.words.clear();
        }
        error
    }

    /// Returns the command line with another path in place of the location, or else that path.
    fn command_for(&self, path: &Path) -> String {
        let location = self.location.display().to_string();
        let path = path.display().to_string();

        // The location may be spelt like the command itself, or like the value of another flag.
        let joined = format!("--backup={location}");
        let is_location = |at: &usize| {
            let word = &self.words[*at];
            let flag = &self.words[at - 1];
            let is_value = ["-dir", "-url"].iter().any(|it| flag.ends_with(it));
            *word == joined || (*word == location && !(flag.starts_with("--") && is_value))
        };
        let Some(at) = (2..self.words.len()).rfind(is_location) else {
            return quoted(&path).into();
        };

        let mut words = self.words.clone();
        words[at] = if words[at] == joined { format!("--backup={path}") } else { path };
        Vec::from_iter(words.iter().map(|it| quoted(it))).join(" ")
    }
}

fn quoted(word: &str) -> Cow<'_, str> {
    // It fails only for a NUL, which no argument or path can hold.
    shlex::try_quote(word).unwrap_or_default()
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let location = self.location.display();
        let Doubt { reason, candidates } = &self.doubt;
        write!(f, "{location} has several histories, and {reason}. Name the one that you want:")?;
        for candidate in candidates {
            write!(f, "\n  {candidate}\n    {}", self.command_for(&candidate.paths[0]))?;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_location_is_replaced_in_the_command_for_a_candidate() {
        for (typed, expected) in [
            ("p restore backups --latest", "p restore 'backups/a b' --latest"),
            ("p backups backups --try-restore", "p backups 'backups/a b' --try-restore"),
            ("p dump --backup=backups --latest", "p dump '--backup=backups/a b' --latest"),
            (
                "p restore backups --backup-dir backups",
                "p restore 'backups/a b' --backup-dir backups",
            ),
            ("", "'backups/a b'"),
        ] {
            let refusal = Refusal {
                location: "backups".into(),
                doubt: Doubt { reason: Reason::Overlap, candidates: Vec::new() },
                words: typed.split_whitespace().map(String::from).collect(),
            };
            assert_eq!(refusal.command_for("backups/a b".as_ref()), expected);
        }
    }
}
