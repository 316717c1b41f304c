//! `health` and `status`: the common commands, which a manager also answers over the network.

mod page;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context as _;
use clap::parser::ValueSource;
use clap::{ArgMatches, Args};
use raft_core_ops::internal::admin::observations::HOLD;
use raft_core_ops::internal::admin::status::AWAITS_VOTE;
use raft_core_ops::internal::cli::output::readiness_code;
use raft_core_ops::internal::commands::status::{self, note_sole_voter};
use serde_json::json;
use telegraph_service::internal::operator::particulars::MANAGER;
use telegraph_service::internal::probe::Probe;

use crate::print;

/// Manager that is asked if only `--ca` is given.
const DEFAULT_MANAGER: &str = "127.0.0.1:8000";

#[derive(Debug, Args)]
struct Remote {
    /// Address of the manager to ask over the network, instead of --data-dir. With --ca alone:
    /// 127.0.0.1:8000.
    #[arg(long, env = "TELEGRAPH_MANAGER", value_name = "HOST:PORT")]
    #[arg(value_parser = crate::settings::flags::manager)]
    manager: Option<String>,
    /// CA certificate to trust, for --manager.
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub(crate) struct HealthArgs {
    #[command(flatten)]
    common: status::HealthArgs,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Debug, Args)]
pub(crate) struct StatusArgs {
    #[command(flatten)]
    common: status::StatusArgs,
    #[command(flatten)]
    remote: Remote,
    /// Serve a live, read-only page about the manager of the data directory on a loopback port and
    /// open it, until Ctrl-C.
    #[arg(long, conflicts_with_all = ["json", "watch"])]
    web: bool,
    /// Port of that page, for a tunnel with the same port at both ends [default: a free one]
    #[arg(long, requires = "web", value_name = "PORT")]
    page_port: Option<u16>,
    /// Only print the link to that page.
    #[arg(long, requires = "web")]
    no_open: bool,
}

impl Remote {
    /// Returns the way to the manager if it is asked over the network.
    async fn probe(&self, given: &ArgMatches, limit: Duration) -> anyhow::Result<Option<Probe>> {
        if self.manager.is_none() && !names_only_authority(given) {
            return Ok(None);
        }
        let ca = self.ca.as_ref().context("--manager needs --ca")?;
        let pem = raft_core_base::disk::text::read_pem(ca)
            .map_err(|error| anyhow::anyhow!("{}: {error}", ca.display()))?;
        let address = self.manager.as_deref().unwrap_or(DEFAULT_MANAGER);
        Ok(Some(Probe::new(address, &pem, limit).await?))
    }
}

/// Returns whether the operator has named an authority, and no data directory. The file of
/// `TELEGRAPH_CONFIG` does not count, because it is only inherited.
fn names_only_authority(given: &ArgMatches) -> bool {
    let is_given = |id| given.value_source(id) > Some(ValueSource::DefaultValue);
    let has_file = given.value_source("config") == Some(ValueSource::CommandLine);
    is_given("ca") && !is_given("data_dir") && !has_file
}

/// Checks whether a manager is ready or alive. `given` knows the sources of the arguments.
pub(crate) async fn health(args: &HealthArgs, given: &ArgMatches) -> anyhow::Result<ExitCode> {
    let common = &args.common;
    let Some(probe) = args.remote.probe(given, common.query.timeout).await? else {
        return common.run(MANAGER.program).await;
    };
    if common.live && !common.query.target.json {
        return Ok(readiness_code(probe.is_live().await?));
    }

    let readiness = probe.readiness().await?;
    // Operators wait for a restored manager before they start those that end its hold.
    let unmet = readiness.detail.lines().filter_map(|line| line.strip_prefix("[-]"));
    let unmet = Vec::from_iter(unmet.filter_map(|it| it.split(' ').next()));
    let is_ready = readiness.is_ready || matches!(unmet[..], [HOLD | AWAITS_VOTE]);
    Ok(common.report(is_ready, &readiness.detail))
}

/// Prints the state of all managers or, over the network, what one of them knows.
pub(crate) async fn status(args: &StatusArgs, given: &ArgMatches) -> anyhow::Result<ExitCode> {
    let common = &args.common;
    if args.web {
        let node = common.query.node(MANAGER.program);
        let look = async || node.cluster().await;
        page::serve(args.page_port.unwrap_or(0), !args.no_open, look).await?;
        return Ok(ExitCode::SUCCESS);
    }
    match args.remote.probe(given, common.query.timeout).await? {
        Some(probe) => {
            common.repeat(MANAGER.program, || print_remote(&probe, common.query.target.json)).await
        }
        None => common.run(&MANAGER).await,
    }
}

/// Prints what a manager answers to everyone over the network. Returns whether it is ready.
async fn print_remote(probe: &Probe, as_json: bool) -> anyhow::Result<bool> {
    let (readiness, cluster) = (probe.readiness().await?, probe.cluster().await?);
    if as_json {
        let checks: Vec<&str> = readiness.detail.lines().collect();
        let all = json!({ "ready": readiness.is_ready, "checks": checks, "cluster": cluster });
        print::line(&all.to_string());
        return Ok(readiness.is_ready);
    }
    print::line(&readiness.detail);
    let Some(cluster) = cluster else {
        print::line("cluster   none yet");
        return Ok(false);
    };
    print::line(&format!("cluster   {}", cluster.cluster_id));
    print::line(&format!("node      {}, version {}", cluster.node_id, cluster.version));
    print::line(&match cluster.leader {
        0 => "leader    none known".to_owned(),
        leader => format!("leader    node {leader}"),
    });
    print::line(&format!("managers  {}", cluster.managers.join(", ")));
    note_sole_voter(MANAGER.program, cluster.voters);
    Ok(readiness.is_ready)
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use clap::Command;
    use raft_core_ops::internal::sources;

    use super::*;
    use crate::settings::Settings;

    #[test]
    fn an_authority_alone_names_the_manager_on_this_machine() {
        let asks_network = |line: &str| {
            let command = Command::new("test")
                .subcommand(Settings::augment_args(Command::new("serve")))
                .subcommand(HealthArgs::augment_args(Command::new("health")));
            let line = Vec::from_iter(line.split(' ').map(OsString::from));
            let found = sources::parse(command, "status-test", &line).unwrap();
            names_only_authority(found.subcommand_matches("health").unwrap())
        };
        assert!(asks_network("health --ca ca.pem"));
        assert!(!asks_network("health --ca ca.pem --data-dir data"));
        assert!(!asks_network("health"));
    }
}
