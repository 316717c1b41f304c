//! `serve`: runs a manager with the given settings until it is asked to stop.

mod dev;
mod systemd;

use std::convert::Infallible;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use raft_core_base::disk::threads;
use raft_core_ops::internal::cli::assembly::host_name;
use raft_core_ops::internal::cli::signals::Signals;
use raft_core_ops::internal::exit::WrongSettings;
use raft_core_ops::internal::life::serve::{self, Ending};
use telegraph_service::internal::operator::events::watch_events;
use telegraph_service::internal::telemetry::Exporter;
use telegraph_service::internal::{data_dir, telemetry};
use telegraph_service::relays::Relays;
use telegraph_service::{Manager, ManagerConfig};

use crate::cli::serve::dev::Development;
use crate::settings::Settings;

/// Time that a manager has to end: more than requests and tasks, or the node, are waited for.
const EXIT_TIMEOUT: Duration = Duration::from_secs(25);

#[derive(Debug, Args)]
pub(crate) struct ServeArgs {
    #[command(flatten)]
    settings: Settings,
    /// Run a temporary single manager with its own certificates, by default on loopback, and print
    /// what to type next. With --data-dir its data is kept, otherwise it is deleted at the end. It
    /// has no other members, even if some are given.
    #[arg(long)]
    dev: bool,
}

/// What lasts for the whole process, also if the manager has to rejoin.
struct Process {
    config: ManagerConfig,
    relays: Option<Relays>,
    development: Option<Development>,
    exporter: Option<Exporter>,
}

/// Ends the process after [`EXIT_TIMEOUT`], so that its supervisor starts it again. What has failed
/// may never close: sled 0.34.7 can hang after an I/O error, and any thread on a dead disk.
fn exit_eventually() {
    let watchdog = threads::spawn("watchdog", || {
        std::thread::sleep(EXIT_TIMEOUT);
        tracing::error!(
            "shutdown after a failure timed out; exiting without closing files. Correct the \
             failure logged above, then start the manager again"
        );
        std::process::exit(1);
    });
    if let Err(error) = watchdog {
        tracing::warn!(
            %error,
            "failed to start the shutdown watchdog; shutdown may hang, so kill the process if it \
             does not exit"
        );
    }
}

/// Checks the settings of logs and traces. Returns the filter, and the connection to a collector if
/// one is named.
pub(crate) fn prepare_telemetry(
    settings: &Settings,
) -> Result<(&str, Option<Exporter>), WrongSettings> {
    let wrong = |flag: &str, error: anyhow::Error| WrongSettings(format!("{flag}: {error}"));
    let filter = settings.log.as_deref().unwrap_or(telemetry::DEFAULT_FILTER);
    telemetry::parse(filter).map_err(|error| wrong("log", error))?;
    let name = settings.node.name.clone().or(settings.node_id.map(|id| id.to_string()));
    let connect = |endpoint| Exporter::new(endpoint, name.unwrap_or_else(host_name));
    let exporter = settings.otlp_endpoint.as_deref().map(connect).transpose();
    Ok((filter, exporter.map_err(|error| wrong("otlp-endpoint", error))?))
}

async fn export_metrics(exporter: Option<&Exporter>, manager: &Manager) -> Infallible {
    let Some(exporter) = exporter else { std::future::pending().await };
    let families = || manager.metric_families();
    exporter.export_metrics_reporting(families, manager.node().task_errors()).await
}

/// Ends the process during its start, which may take longer than a supervisor waits.
fn abandon_start(config: &ManagerConfig, development: Option<Development>) -> ! {
    if let Err(error) = data_dir::abandon_start(&config.node.data_dir) {
        tracing::warn!(
            %error,
            "failed to record a clean shutdown; the next start may rebuild the account database, \
             which needs no action"
        );
    }
    drop(development);
    std::process::exit(0)
}

impl serve::Process for Process {
    type Server = Manager;

    async fn start(&self) -> anyhow::Result<Manager> {
        let manager = Manager::bind(self.config.clone()).await?;
        self.relays.iter().for_each(|relays| manager.set_relays(relays.clone()));
        if let Some(development) = &self.development {
            development.print_instructions(&manager);
        }
        Ok(manager)
    }

    async fn accompany(&self, manager: &Manager) -> Infallible {
        let listed = Vec::from_iter(self.config.node.members.iter().map(|member| member.id));
        tokio::select! {
            never = watch_events(manager.node(), &listed, exit_eventually) => never,
            never = systemd::report_readiness(manager) => never,
            never = export_metrics(self.exporter.as_ref(), manager) => never,
            never = dev::sign_roster(self.development.as_ref(), manager) => never,
        }
    }

    fn announce_stop(&self) {
        systemd::report_stop();
    }

    fn begin_stop(&self) {
        exit_eventually();
    }
}

/// Runs a manager until SIGTERM, SIGINT or its own failure.
pub(crate) async fn run(ServeArgs { mut settings, dev }: ServeArgs) -> anyhow::Result<ExitCode> {
    let (filter, exporter) = prepare_telemetry(&settings)?;
    telemetry::start(settings.log_format.unwrap_or_default(), filter, exporter.as_ref())?;
    // From here on, a signal requests a stop, even while the manager starts.
    let mut signals = Signals::listen()?;
    let development = dev.then(|| Development::prepare(&settings)).transpose()?;
    if let Some(development) = &development {
        development.complete(&mut settings);
    }
    let config = settings.configure()?;
    let process = Process { config, relays: settings.read_relays()?, development, exporter };

    let ended = Box::pin(serve::serve(&process, &mut signals, settings.node.stop_wait())).await;
    match ended {
        Ok(Ending::Stopped) => {}
        Ok(Ending::DuringStart) => abandon_start(&process.config, process.development),
        // A node that hangs with its lock would also keep the process from ending.
        Err(_) => exit_eventually(),
    }
    drop(process.development);
    if let Some(exporter) = process.exporter {
        exporter.finish().await;
    }
    ended.map(|_| ExitCode::SUCCESS)
}
