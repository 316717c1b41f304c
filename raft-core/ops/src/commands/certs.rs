//! `certs`: changes the certificate files, and says where they have to go.

use std::path::PathBuf;

use anyhow::Context as _;
use clap::{Args, Subcommand};

use crate::certs::rotation::RotationStep;
use crate::certs::{Files, fingerprint};
use crate::cli::output::line;
use crate::commands::particulars::Particulars;
use crate::program::{Program, Task};
use crate::settings::CERTS_DIR;

const MOUNTS: &str = "A container that mounts single files sees the new ones after a restart.";

// `M` has the flags that a program adds to `init`.
#[derive(Debug, Subcommand)]
pub enum CertsCommand<M: Args> {
    /// Create a private CA and the certificate that all nodes share. No file is overwritten.
    Init {
        #[command(flatten)]
        args: InitArgs,
        #[command(flatten)]
        more: M,
    },
    /// Replace the nodes' certificate. It keeps its names, and gains those of --host. Running nodes
    /// load it when it replaces their files.
    Renew(IssueArgs),
    /// Replace the CA in three steps. Each call takes the next one, and says where the files have
    /// to go before another call.
    Rotate(Directory),
    /// Print the SHA-256 fingerprint of a CA certificate.
    Fingerprint {
        /// The CA certificate.
        #[arg(value_name = "FILE", required_unless_present = "ca")]
        file: Option<PathBuf>,
        // This name of the value keeps the setting `ca` from filling it.
        /// The same file, given as a flag.
        #[arg(long, value_name = "CA_FILE", conflicts_with = "file")]
        ca: Option<PathBuf>,
    },
}

#[derive(Clone, Debug, Args)]
#[group(skip)]
pub struct Directory {
    /// Directory of the certificates and their keys.
    #[arg(long, value_name = "DIR", default_value = CERTS_DIR)]
    pub dir: PathBuf,
    /// The CA's private key, if it is not `ca.key` in that directory.
    #[arg(long, value_name = "FILE")]
    ca_key: Option<PathBuf>,
}

#[derive(Debug, Args)]
#[group(skip)]
pub struct IssueArgs {
    #[command(flatten)]
    pub directory: Directory,
    /// Host names or IP addresses that callers use, besides localhost and the program's name.
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    pub host: Vec<String>,
}

#[derive(Debug, Args)]
#[group(skip)]
pub struct InitArgs {
    #[command(flatten)]
    pub issue: IssueArgs,
    /// Keep the files that exist already, add the missing ones, and succeed.
    #[arg(long)]
    pub if_missing: bool,
}

impl Directory {
    pub fn files(&self, program: Program) -> Files {
        let usual = Files::of(program, &self.dir);
        Files { ca_key: self.ca_key.clone().unwrap_or(usual.ca_key), ..usual }
    }
}

impl<M: Args> CertsCommand<M> {
    /// Runs the command. After `init`, `add_files` creates and lists the program's own files.
    pub fn run(
        self,
        of: &Particulars,
        add_files: impl FnOnce(&InitArgs, M) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        match self {
            Self::Init { args, more } => {
                let files = args.issue.directory.files(of.program);
                if args.if_missing {
                    files.initialise_if_missing(&args.issue.host)?;
                } else {
                    files.initialise(&args.issue.host)?;
                }
                let fingerprint = fingerprint(&files.read()?.ca_pem)?;
                print_recipients(&files);
                add_files(&args, more)?;
                line(&format!("fingerprint {fingerprint}"));
            }
            Self::Renew(IssueArgs { directory, host }) => {
                renew(&directory.files(of.program), &host)?
            }
            Self::Rotate(directory) => {
                rotate(&directory.files(of.program), of.after_new_authority)?
            }
            Self::Fingerprint { file, ca } => {
                let path = file.or(ca).unwrap_or_default();
                let at = || path.display().to_string();
                let pem = raft_core_base::disk::text::read_pem(&path).with_context(at)?;
                line(&fingerprint(&pem).with_context(at)?);
            }
        }
        Ok(())
    }
}

/// Says who needs each of the files of `certs init`.
fn print_recipients(files: &Files) {
    let noun = files.program.noun;
    line(&format!("{}  for {noun}s and clients", files.ca.display()));
    line(&format!("{}  the CA's private key: keep it off the {noun}s", files.ca_key.display()));
    line(&format!("{}  for {noun}s", files.cert.display()));
    line(&format!("{}  for {noun}s, and nobody else", files.key.display()));
}

fn renew(files: &Files, hosts: &[String]) -> anyhow::Result<()> {
    files.renew(hosts)?;
    for file in [&files.cert, &files.key] {
        line(&format!("{}  for {}s, new", file.display(), files.program.noun));
    }
    line(files.program.steps(Task::InstallCertificates, MOUNTS));
    Ok(())
}

/// Issues the certificate of a remote client.
pub(crate) fn client(files: &Files, name: &str) -> anyhow::Result<()> {
    let [cert, key] = files.issue_client(name)?;
    line(&format!("{}  for {name}, with {}", cert.display(), files.ca.display()));
    line(&format!("{}  for {name}, and nobody else", key.display()));
    Ok(())
}

/// Takes the next step of a rotation. `for_clients` tells how clients get a changed `ca.pem`.
fn rotate(files: &Files, for_clients: &str) -> anyhow::Result<()> {
    let noun = files.program.noun;
    let [ca, cert, key] = [&files.ca, &files.cert, &files.key].map(|path| path.display());
    line(&match files.rotate()? {
        RotationStep::Announced => format!(
            "Step 1 of 3: copy {ca} to all {noun}s, which reload it within seconds. {for_clients} \
             Run this again once every {noun} has loaded it, and the clients have it too."
        ),
        RotationStep::Switched => format!(
            "Step 2 of 3: every {noun} must have loaded step 1 ({ca}) before you go on, or it will \
             refuse the others. This command cannot check that. Then copy {cert} and {key} to all \
             {noun}s, and run this again, which leaves only the new CA in {ca}."
        ),
        RotationStep::Completed => format!(
            "Step 3 of 3: every {noun} must have loaded step 2 ({cert} and {key}) before you go \
             on, or the others will refuse it. Then copy {ca} to all {noun}s. {for_clients} The \
             old CA is gone, and another call would begin the next rotation."
        ),
    });
    line(files.program.steps(Task::InstallCertificates, MOUNTS));
    Ok(())
}
