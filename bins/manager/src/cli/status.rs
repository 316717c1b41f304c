//! `health` and `status`: queries to a running manager, through the socket in its data directory or
//! over the network.

mod page;
mod table;

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use raft_core_ops::admin::observations::HOLD;
use raft_core_ops::admin::status::AWAITS_VOTE;
use raft_core_ops::cli::output::readiness_code;
use serde_json::json;
use telegraph_service::operator::particulars::node_at;
use telegraph_service::probe::Probe;
use tokio::time::sleep;

use crate::print;
use crate::settings::file::{SettingsError, data_dir_in};
use crate::settings::flags::DurationFlag;

/// Manager that is asked if only `--ca` is given.
const DEFAULT_MANAGER: &str = "127.0.0.1:8000";

/// Pause between two looks of `status --watch`.
const WATCH_PAUSE: Duration = Duration::from_secs(2);

#[derive(Debug, Args)]
pub(crate) struct QueryArgs {
    /// Data directory of the manager to ask, on this machine.
    #[arg(long, env = "TELEGRAPH_DATA_DIR", value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// TOML file of `serve` that names the data directory. If no manager is named otherwise:
    /// TELEGRAPH_CONFIG.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Address of the manager to ask over the network, instead of --data-dir. With --ca alone:
    /// 127.0.0.1:8000.
    #[arg(long, env = "TELEGRAPH_MANAGER", value_name = "HOST:PORT")]
    #[arg(value_parser = crate::settings::flags::manager)]
    manager: Option<String>,
    /// CA certificate to trust, for --manager.
    #[arg(long, env = "TELEGRAPH_CA", value_name = "FILE")]
    ca: Option<PathBuf>,
    /// Maximum time to wait for an answer, which takes up to three round trips.
    #[arg(long, value_name = "TIME", default_value = "15s")]
    timeout: DurationFlag,
}

#[derive(Debug, Args)]
pub(crate) struct StatusArgs {
    #[command(flatten)]
    query: QueryArgs,
    /// Print one JSON object.
    #[arg(long)]
    json: bool,
    /// Refresh every two seconds, until Ctrl-C.
    #[arg(long)]
    watch: bool,
    /// Serve a live, read-only page on a loopback port and open it, until Ctrl-C. Needs --data-dir
    /// or --config.
    #[arg(long, conflicts_with_all = ["json", "watch"])]
    web: bool,
    /// Port of that page, for a tunnel with the same port at both ends [default: a free one]
    #[arg(long, requires = "web", value_name = "PORT")]
    page_port: Option<u16>,
    /// Only print the link to that page.
    #[arg(long, requires = "web")]
    no_open: bool,
}

/// Way to the manager that is asked.
enum Target {
    Socket(PathBuf),
    Network(Box<Probe>),
}

impl QueryArgs {
    fn data_dir(&self) -> Result<Option<PathBuf>, SettingsError> {
        // An authority alone names a manager, too.
        let inherited = std::env::var_os("TELEGRAPH_CONFIG").filter(|_| self.ca.is_none());
        match (&self.data_dir, self.config.clone().or(inherited.map(PathBuf::from))) {
            (None, Some(file)) => data_dir_in(&file).map(Some),
            (given, _) => Ok(given.clone()),
        }
    }

    async fn target(&self) -> anyhow::Result<Target> {
        if self.manager.is_none()
            && let Some(data_dir) = self.data_dir()?
        {
            return Ok(Target::Socket(data_dir));
        }
        let missing = "name a manager: with --data-dir or --config, or with --manager and --ca";
        let ca = self.ca.as_ref().ok_or_else(|| anyhow::anyhow!(missing))?;
        let pem = raft_core_base::disk::text::read_pem(ca)
            .map_err(|error| anyhow::anyhow!("{}: {error}", ca.display()))?;
        Ok(Target::Network(Box::new(Probe::new(self.address(), &pem, self.timeout.0).await?)))
    }

    fn address(&self) -> &str {
        self.manager.as_deref().unwrap_or(DEFAULT_MANAGER)
    }
}

/// Checks whether a manager is ready or, with `live`, alive.
pub(crate) async fn health(
    query: &QueryArgs,
    live: bool,
    as_json: bool,
) -> anyhow::Result<ExitCode> {
    let (is_ready, detail) = match query.target().await? {
        Target::Network(probe) if live && !as_json => {
            return Ok(readiness_code(probe.is_live().await?));
        }
        Target::Network(probe) => {
            let readiness = probe.readiness().await?;
            // Operators wait for a restored manager before they start those that end its hold.
            let unmet = readiness.detail.lines().filter_map(|line| line.strip_prefix("[-]"));
            let unmet = Vec::from_iter(unmet.filter_map(|it| it.split(' ').next()));
            (readiness.is_ready || matches!(unmet[..], [HOLD | AWAITS_VOTE]), readiness.detail)
        }
        Target::Socket(data_dir) => {
            let status = node_at(&data_dir, query.timeout.0).status().await?;
            let mut lines = table::checks(&status);
            let hold = status.observations.iter().find(|it| it.name == HOLD);
            lines.extend(hold.map(|it| format!("note: {}", it.detail)));
            (status.checks.iter().all(|check| check.is_met), lines.join("\n"))
        }
    };

    if as_json || !live {
        print::result(as_json, &json!({ "ready": is_ready, "detail": detail }), &detail);
    }
    Ok(readiness_code(live || is_ready))
}

/// Prints the state of all managers or, over the network, what one of them knows.
pub(crate) async fn status(args: &StatusArgs) -> anyhow::Result<ExitCode> {
    if args.web {
        let data_dir = args.query.data_dir()?.ok_or(SettingsError::NoDirectoryForPage)?;
        let look = async || node_at(&data_dir, args.query.timeout.0).cluster().await;
        return page::serve(args.page_port.unwrap_or(0), !args.no_open, look)
            .await
            .map(|()| ExitCode::SUCCESS);
    }
    let target = args.query.target().await?;
    loop {
        let printed = match &target {
            Target::Socket(data_dir) => print_cluster(data_dir, args).await,
            Target::Network(probe) => print_remote(probe, args.json).await,
        };
        match printed {
            // The manager may be restarting, which is a reason to watch.
            Err(error) if args.watch => print::error(&error, None),
            Ok(is_ready) if !args.watch => {
                return Ok(readiness_code(is_ready));
            }
            printed => drop(printed?),
        }
        sleep(WATCH_PAUSE).await;
        if !args.json {
            print::line("");
        }
    }
}

/// Prints the state of all managers, as the one with this data directory sees them. Returns whether
/// all is well.
async fn print_cluster(data_dir: &Path, args: &StatusArgs) -> anyhow::Result<bool> {
    Ok(table::print(&node_at(data_dir, args.query.timeout.0).cluster().await?, args.json))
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
    table::note_sole_voter(cluster.voters);
    Ok(readiness.is_ready)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_authority_alone_names_the_manager_on_this_machine() {
        let ca = tempfile::NamedTempFile::new().unwrap();
        let authority = telegraph_service::certs::generate_authority().unwrap();
        std::fs::write(&ca, authority.ca_pem()).unwrap();
        let (ca, timeout) = (Some(ca.path().into()), DurationFlag(Duration::from_secs(60)));
        let query = QueryArgs { data_dir: None, config: None, manager: None, ca, timeout };
        assert!(matches!(query.target().await.unwrap(), Target::Network(_)));
        assert_eq!(query.address(), "127.0.0.1:8000");

        let query = QueryArgs { data_dir: Some("data".into()), ..query };
        assert!(matches!(query.target().await.unwrap(), Target::Socket(_)));
    }
}
