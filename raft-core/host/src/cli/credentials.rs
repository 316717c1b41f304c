//! `certs` and `token`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use raft_core_ops::certs::Files;
use raft_core_ops::certs::rotation::RotationStep;
use raft_core_ops::cli::output::{line, table};
use raft_core_ops::program::Program;

use crate::tokens::{self, SCOPES};

#[derive(Subcommand)]
pub(super) enum CertsCommand {
    /// Create a private CA and the certificate that all nodes share. No file is overwritten.
    Init(Issue),
    /// Replace the nodes' certificate. It keeps its names, and gains those of --host.
    Renew(Issue),
    /// Replace the CA in three steps. Each call takes the next one.
    Rotate(Directory),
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
        #[arg(value_parser = SCOPES)]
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
        let (Self::Init(Issue { files, .. })
        | Self::Renew(Issue { files, .. })
        | Self::Rotate(files)) = &self;
        let files = Files::of(program, &files.dir);
        let [ca, ca_key, cert, key] =
            [&files.ca, &files.ca_key, &files.cert, &files.key].map(|path| path.display());
        let pair = format!("Copy {cert} and {key} to all nodes, and to nobody else");
        let trust = format!("Copy {ca} to all nodes and callers");
        line(&match self {
            Self::Init(issue) => {
                files.initialise(&issue.host)?;
                format!("{trust}.\n{pair}.\nKeep {ca_key} safe, away from the nodes.")
            }
            Self::Renew(issue) => files.renew(&issue.host).map(|()| format!("{pair}."))?,
            Self::Rotate(_) => match files.rotate()? {
                RotationStep::Announced => format!("Step 1 of 3: {trust}. Then run this again."),
                RotationStep::Switched => format!("Step 2 of 3: {pair}. Then run this again."),
                RotationStep::Completed => format!("Step 3 of 3: {trust}."),
            },
        });
        Ok(())
    }
}

impl TokenCommand {
    pub(super) fn run(self) -> anyhow::Result<()> {
        match self {
            Self::Add { name, allow, another, file } => {
                line(&tokens::add(&file.tokens, name.trim(), &allow, another)?)
            }
            Self::Revoke { name, older, file } => tokens::revoke(&file.tokens, name.trim(), older)?,
            Self::List(file) => {
                let all = tokens::list(&file.tokens)?.into_iter();
                table(&Vec::from_iter(all.map(|it| vec![it.name().into(), it.scopes().into()])));
            }
        }
        Ok(())
    }
}
