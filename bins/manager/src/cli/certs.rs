//! `certs`: the common commands, with the relays' key and the roster.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context as _;
use clap::Args;
use raft_core_ops::internal::commands::certs::{CertsCommand, Directory, InitArgs};
use telegraph_service::certs::Files;
use telegraph_service::internal::operator::particulars::MANAGER;
use telegraph_service::internal::operator::relay_key;
use telegraph_service::internal::operator::roster::signer::check_rotation;

use crate::print;
use crate::settings::relays::KEY_FILE;

/// Name that leads to all managers in the network of a stack.
const ALIAS: &str = "identity-manager";

#[derive(Debug, Args)]
pub(crate) struct RelayKeyArgs {
    /// File for the key that only a cluster with relays needs, if it is not `relay.key` in that
    /// directory.
    #[arg(long, value_name = "FILE")]
    relay_key: Option<PathBuf>,
}

pub(crate) fn run(mut command: CertsCommand<RelayKeyArgs>) -> anyhow::Result<ExitCode> {
    // Shows what a replaced file cannot keep.
    let log = tracing_subscriber::fmt().without_time().with_target(false).with_ansi(false);
    let log = log.with_writer(std::io::stderr).log_internal_errors(false);
    let _log = tracing::subscriber::set_default(log.finish());

    match &mut command {
        CertsCommand::Init { args: InitArgs { issue, .. }, .. } | CertsCommand::Renew(issue) => {
            issue.host.push(ALIAS.into());
        }
        CertsCommand::Rotate(directory) => check_rotation(&files_in(directory))?,
        CertsCommand::Fingerprint { .. } => {}
    }
    command.run(&MANAGER, add_relay_key)?;
    Ok(ExitCode::SUCCESS)
}

pub(crate) fn files_in(directory: &Directory) -> Files {
    let files = directory.files(MANAGER.program);
    Files { ca: files.ca, ca_key: files.ca_key, cert: files.cert, key: files.key }
}

fn add_relay_key(init: &InitArgs, args: RelayKeyArgs) -> anyhow::Result<()> {
    let is_asked_for = args.relay_key.is_some() || !init.if_missing;
    let path = args.relay_key.unwrap_or_else(|| init.issue.directory.dir.join(KEY_FILE));
    let shown = path.display();
    match relay_key::create_if_missing(&path).with_context(|| format!("failed to create {shown}")) {
        Ok(()) => print::line(&format!("{shown}  for relays, and managers that name them")),
        Err(error) if is_asked_for => return Err(error),
        // A complete directory may be read-only.
        Err(error) => print::warning(&format!("{error:#}. Only relays need it")),
    }
    Ok(())
}
