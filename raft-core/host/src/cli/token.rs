//! `token`.

use std::io::{Write as _, stderr};
use std::path::PathBuf;

use clap::{Args, Subcommand};
use raft_core_ops::internal::cli::output::{line, table};

use crate::tokens;

#[derive(Subcommand)]
pub(super) enum TokenCommand {
    /// Add a caller, and print its token. The file keeps only a hash of it.
    Add {
        /// Name of the caller.
        name: String,
        /// What the token may do, separated by commas.
        #[arg(long, value_name = "SCOPES", value_delimiter = ',')]
        allow: Vec<String>,
        /// Give a known caller another token, by default with the same scopes. Once it uses that,
        /// run `token revoke --older`.
        #[arg(long)]
        another: bool,
        #[command(flatten)]
        file: TokenFile,
    },
    /// List the callers with their scopes.
    List(TokenFile),
    /// Remove a caller. A node refuses its token within seconds of getting the changed file.
    Revoke {
        /// Name of the caller.
        name: String,
        /// Keep its newest token.
        #[arg(long)]
        older: bool,
        #[command(flatten)]
        file: TokenFile,
    },
}

#[derive(Args)]
pub(super) struct TokenFile {
    /// File of the tokens. Every node needs a copy.
    #[arg(long, value_name = "FILE")]
    tokens: PathBuf,
}

impl TokenCommand {
    pub(super) fn run(self, scopes: &[&str]) -> anyhow::Result<()> {
        match self {
            Self::Add { name, allow, another, file } => {
                let new = tokens::add(&file.tokens, name.trim(), &allow, another)?;
                if allow.is_empty() && !new.scopes.is_empty() {
                    let _ = writeln!(stderr(), "The token keeps the scopes {}.", new.scopes);
                }
                line(&new.token);
            }
            Self::Revoke { name, older, file, .. } => {
                let name = name.trim();
                let which = if older { "the older tokens" } else { "all tokens" };
                tokens::revoke(&file.tokens, name, older)?;
                let file = file.tokens.display();
                line(&format!("Revoked {which} of {name}. Copy {file} to all nodes."));
            }
            Self::List(file) => {
                let all = tokens::list(&file.tokens, scopes)?.into_iter();
                table(&Vec::from_iter(all.map(|it| vec![it.name().into(), it.scopes().into()])));
            }
        }
        Ok(())
    }
}
