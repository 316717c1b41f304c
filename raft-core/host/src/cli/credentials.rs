//! `certs` and `token`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use raft_core_ops::certs::Files;
use raft_core_ops::cli::confirmation::IgnoredYes;
use raft_core_ops::cli::output::{line, table};
use raft_core_ops::commands::certs::{print_recipients, renew, rotate};
use raft_core_ops::program::Program;

use crate::tokens;

#[derive(Subcommand)]
pub(super) enum CertsCommand {
    /// Create a private CA and the certificate that all nodes share. No file is overwritten.
    Init(Issue),
    /// Replace the nodes' certificate. It keeps its names, and gains those of --host.
    Renew(Issue),
    /// Replace the CA in three steps. Each call takes the next one.
    Rotate {
        #[command(flatten)]
        files: Directory,
        #[command(flatten)]
        _yes: IgnoredYes,
    },
}

#[derive(Args)]
pub(super) struct Directory {
    /// Directory of ca.pem, ca.key, node.pem and node.key.
    #[arg(long, value_name = "CERTS", default_value = "certs")]
    dir: PathBuf,
}

#[derive(Args)]
pub(super) struct Issue {
    #[command(flatten)]
    files: Directory,
    /// Host names or IP addresses that callers use, besides localhost and the program's name.
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    host: Vec<String>,
}

#[derive(Subcommand)]
pub(super) enum TokenCommand {
    /// Add a caller, and print its token. The file keeps only a hash of it.
    Add {
        /// Name of the caller.
        name: String,
        /// What the token may do, separated by commas. Every token opens the application's routes.
        #[arg(long, value_name = "SCOPES", value_delimiter = ',')]
        allow: Vec<String>,
        /// Give a known caller another token. Once it uses that, run `token revoke --older`.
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
        _yes: IgnoredYes,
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

impl CertsCommand {
    pub(super) fn run(self, program: Program) -> anyhow::Result<()> {
        match self {
            Self::Init(Issue { files, host }) => {
                let files = Files::of(program, &files.dir);
                Ok(files.initialise(&host).map(|()| print_recipients(&files))?)
            }
            Self::Renew(Issue { files, host }) => renew(&Files::of(program, &files.dir), &host),
            Self::Rotate { files, .. } => {
                rotate(&Files::of(program, &files.dir), "Give it to all clients too.")
            }
        }
    }
}

impl TokenCommand {
    pub(super) fn run(self, scopes: &[&str]) -> anyhow::Result<()> {
        match self {
            Self::Add { name, allow, another, file } => {
                line(&tokens::add(&file.tokens, name.trim(), &allow, another)?)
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
