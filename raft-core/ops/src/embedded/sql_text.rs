//! Reads the SQL of an operator's command from its argument, a file or standard input.

use std::io::{self, IsTerminal as _, Read as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use raft_core_base::disk::text;

#[derive(Debug, Args)]
#[group(skip)]
pub struct SqlText {
    /// The SQL, or - to read it from standard input.
    #[arg(allow_hyphen_values = true, required_unless_present = "file")]
    sql: Option<String>,
    /// Read the SQL from this file.
    #[arg(long, value_name = "PATH", conflicts_with = "sql")]
    file: Option<PathBuf>,
}

impl SqlText {
    /// Blocks.
    pub(super) fn read(self) -> Result<String> {
        let sql = match (self.file, self.sql.unwrap_or_default()) {
            (Some(file), _) if file != Path::new("-") => {
                text::read(&file).with_context(|| format!("failed to read {}", file.display()))?
            }
            (None, sql) if is_file_name(&sql) => bail!("to read SQL from a file, use --file {sql}"),
            (None, sql) if sql != "-" => sql,
            _ => standard_input().context("failed to read standard input")?,
        };

        // SQLite would end the statement there, and so might drop its WHERE.
        ensure!(!sql.contains('\0'), "the SQL has a NUL character; save it as UTF-8");
        Ok(sql)
    }
}

fn is_file_name(sql: &str) -> bool {
    !sql.contains(char::is_whitespace) && sql.to_ascii_lowercase().ends_with(".sql")
}

fn standard_input() -> Result<String> {
    ensure!(!io::stdin().is_terminal(), "it is a terminal; redirect it from a file");
    let mut bytes = Vec::new();
    io::stdin().take(text::MAX_BYTES as u64 + 1).read_to_end(&mut bytes)?;
    ensure!(bytes.len() <= text::MAX_BYTES, "it has more than {} MiB", text::MAX_BYTES >> 20);
    Ok(text::decode(&bytes)?)
}
