//! `certs`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use crate::certs::Files;
use crate::commands::certs::{client, print_recipients, renew, rotate};
use crate::program::Program;

#[derive(Subcommand)]
pub enum CertsCommand {
    /// Create a private CA and the certificate that all nodes share. No file is overwritten.
    Init(Issue),
    /// Replace the nodes' certificate. It keeps its names, and gains those of --host.
    Renew(Issue),
    /// Issue or replace the certificate of a program that calls embedded nodes with
    /// raft-core-client. It allows commands and queries. Callers of an HTTP API need none.
    Client {
        /// Name of the client. Its files are client-NAME.pem and client-NAME.key.
        name: String,
        #[command(flatten)]
        files: Directory,
    },
    /// Replace the CA in three steps. Each call takes the next one.
    Rotate {
        #[command(flatten)]
        files: Directory,
    },
}

#[derive(Args)]
pub struct Directory {
    /// Directory of ca.pem, ca.key, node.pem and node.key.
    #[arg(long, value_name = "CERTS", default_value = "certs")]
    dir: PathBuf,
}

#[derive(Args)]
pub struct Issue {
    #[command(flatten)]
    files: Directory,
    /// Host names or IP addresses that callers use, besides localhost and the program's name.
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    host: Vec<String>,
}

impl CertsCommand {
    pub(super) fn run(self, program: Program) -> anyhow::Result<()> {
        match self {
            Self::Init(Issue { files, host }) => {
                let files = Files::of(program, &files.dir);
                Ok(files.initialise(&host).map(|()| print_recipients(&files))?)
            }
            Self::Renew(Issue { files, host }) => renew(&Files::of(program, &files.dir), &host),
            Self::Client { name, files } => client(&Files::of(program, &files.dir), &name),
            Self::Rotate { files, .. } => {
                rotate(&Files::of(program, &files.dir), "Give it to all clients too.")
            }
        }
    }
}
