//! `certs`: the authority and the managers' certificate.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context as _;
use clap::{Args, Subcommand};
use raft_core_ops::commands::certs::{print_recipients, renew, rotate};
use telegraph_service::certs::{self, Files};
use telegraph_service::operator::roster::signer::check_rotation;
use telegraph_service::relays::create_key_if_missing;

use crate::print;
use crate::settings::relays::KEY_FILE;

#[derive(Debug, Subcommand)]
pub(crate) enum CertsCommand {
    /// Create a CA and the managers' certificate: ca.pem, ca.key, manager.pem, manager.key. Also
    /// creates relay.key, which only a cluster with relays needs.
    Init {
        #[command(flatten)]
        issue: IssueArgs,
        /// Keep the files that managers have already, and succeed. Adds a missing relay.key.
        #[arg(long)]
        if_missing: bool,
        /// The relays' key, if it is not `relay.key` in that directory.
        #[arg(long, value_name = "FILE")]
        relay_key: Option<PathBuf>,
    },
    /// Replace the managers' certificate with a new one, signed with the CA's key. It is valid for
    /// the names of the old one and those of --host. Running managers load it when it replaces
    /// their files.
    Renew(IssueArgs),
    /// Rotate the CA in three steps. Each call takes the next one, and says where the files have to
    /// go before another call.
    Rotate {
        #[command(flatten)]
        files: FilesArgs,
    },
    /// Print the SHA-256 fingerprint of a CA certificate.
    Fingerprint {
        /// The CA certificate.
        #[arg(value_name = "FILE", required_unless_present = "ca")]
        file: Option<PathBuf>,
        /// The same file, given as a flag.
        #[arg(long, value_name = "FILE", conflicts_with = "file")]
        ca: Option<PathBuf>,
    },
}

#[derive(Debug, Clone, Args)]
pub(crate) struct FilesArgs {
    /// Directory of the certificate files. `certs init` never overwrites a file.
    #[arg(long, value_name = "DIR")]
    dir: PathBuf,
    /// The CA's private key, if it is not `ca.key` in that directory.
    #[arg(long, value_name = "FILE")]
    ca_key: Option<PathBuf>,
}

impl FilesArgs {
    pub(crate) fn files(self) -> Files {
        let files = Files::of(&self.dir);
        Files { ca_key: self.ca_key.unwrap_or(files.ca_key), ..files }
    }
}

#[derive(Debug, Args)]
pub(crate) struct IssueArgs {
    #[command(flatten)]
    files: FilesArgs,
    /// Additional host name or IP address of a manager, for clients that check it. Telegraph's own
    /// clients check for `telegraph-manager`, which is always included. Repeatable.
    #[arg(long, value_name = "NAME")]
    host: Vec<String>,
}

pub(crate) fn run(command: CertsCommand) -> anyhow::Result<ExitCode> {
    // Shows what a replaced file cannot keep.
    let log = tracing_subscriber::fmt().without_time().with_target(false).with_ansi(false);
    let log = log.with_writer(std::io::stderr).log_internal_errors(false);
    let _log = tracing::subscriber::set_default(log.finish());
    match command {
        CertsCommand::Init { issue, if_missing, relay_key } => init(issue, if_missing, relay_key),
        CertsCommand::Renew(IssueArgs { files, host }) => {
            renew(&files.files().shared(), &host).map(|()| ExitCode::SUCCESS)
        }
        CertsCommand::Rotate { files, .. } => {
            let files = files.files();
            check_rotation(&files)?;
            let for_clients = "If they have a roster, then run `roster renew`. Clients learn the \
                new CA within minutes of being online, which may take weeks for all of them; \
                those that miss it need the file by hand.";
            rotate(&files.shared(), for_clients).map(|()| ExitCode::SUCCESS)
        }
        CertsCommand::Fingerprint { file, ca } => {
            let path = file.or(ca).unwrap_or_default();
            let at = || path.display().to_string();
            let pem = raft_core_base::disk::text::read_pem(&path).with_context(at)?;
            print::line(&certs::fingerprint(&pem).with_context(at)?);
            Ok(ExitCode::SUCCESS)
        }
    }
}

fn init(args: IssueArgs, if_missing: bool, relay_key: Option<PathBuf>) -> anyhow::Result<ExitCode> {
    let is_asked_for = relay_key.is_some() || !if_missing;
    let relay_key = relay_key.unwrap_or_else(|| args.files.dir.join(KEY_FILE));
    let files = args.files.files();
    match if_missing {
        true => files.initialise_if_missing(&args.host)?,
        false => files.initialise(&args.host)?,
    }
    let fingerprint = certs::fingerprint(&files.read()?.ca_pem)?;
    print_recipients(&files.shared());
    let shown = relay_key.display();
    match create_key_if_missing(&relay_key).with_context(|| format!("failed to create {shown}")) {
        Ok(()) => print::line(&format!("{shown}  for relays, and managers that name them")),
        Err(error) if is_asked_for => return Err(error),
        // A complete directory may be read-only.
        Err(error) => print::warning(&format!("{error:#}. Only relays need it")),
    }
    print::line(&format!("fingerprint {fingerprint}"));
    Ok(ExitCode::SUCCESS)
}
