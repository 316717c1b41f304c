//! The operator's own command line, from which a refusal makes the one to run instead.

use std::env;
use std::path::Path;

/// The default is that of a script, which the operator has not typed.
#[derive(Debug, Default)]
pub(crate) struct CommandLine(Vec<String>);

impl CommandLine {
    pub(crate) fn typed() -> CommandLine {
        CommandLine(env::args_os().map(|it| it.to_string_lossy().into_owned()).collect())
    }

    pub(crate) fn without(mut self, flag: &str) -> CommandLine {
        self.0.retain(|it| it != flag);
        self
    }

    /// Returns this line with other words in place of a backup or location, or else only those.
    pub(crate) fn replacing(&self, source: &Path, others: &[String]) -> String {
        let source = source.display().to_string();

        // The source may be spelt like the command itself, or like the value of another flag.
        let joined = format!("--backup={source}");
        let is_source = |at: &usize| {
            let word = &self.0[*at];
            let flag = &self.0[at - 1];
            let is_value = ["-dir", "-url"].iter().any(|it| flag.ends_with(it));
            *word == joined || (*word == source && !(flag.starts_with("--") && is_value))
        };
        let Some(at) = (2..self.0.len()).rfind(is_source) else { return quoted(others) };

        let mut words = [&self.0[..at], others, &self.0[at + 1..]].concat();
        if self.0[at] == joined {
            words[at].insert_str(0, "--backup=");
        }
        quoted(&words)
    }
}

/// Joins words so that a shell reads them back.
pub(crate) fn quoted(words: &[String]) -> String {
    // It fails only for a NUL, which no argument or path can hold.
    shlex::try_join(words.iter().map(String::as_str)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_source_is_replaced() {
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
            let line = CommandLine(typed.split_whitespace().map(String::from).collect());
            assert_eq!(line.replacing("backups".as_ref(), &["backups/a b".into()]), expected);
        }
    }
}
