//! `serve`: runs a manager with the given settings until it is asked to stop.

mod dev;
mod systemd;

use std::convert::Infallible;
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use raft_core::error::StopReason;
use raft_core_base::disk::threads;
use raft_core_ops::cli::signals::Signals;
use telegraph_service::operator::events::watch_events;
use telegraph_service::telemetry::Exporter;
use telegraph_service::{ConfigError, Manager, ManagerConfig, ManagerError, data_dir, telemetry};
use tokio::time::timeout;

use crate::cli::serve::dev::Development;
use crate::settings::args::SettingsArgs;
use crate::settings::file::SettingsError;
use crate::settings::flags::DurationFlag;
use crate::settings::{Settings, host_name};

/// Time for which the others are waited for at the end, unless another one is given. A container's
/// default grace period is 10 seconds.
const STOP_WAIT: Duration = Duration::from_secs(5);

/// Time that a manager has to end: more than requests and tasks, or the node, are waited for.
const EXIT_TIMEOUT: Duration = Duration::from_secs(25);

#[derive(Debug, Args)]
pub(crate) struct ServeArgs {
    #[command(flatten)]
    settings: SettingsArgs,
    /// Run a temporary single manager on loopback with its own certificates, and print what to type
    /// next. With --data-dir its data is kept, otherwise it is deleted at the end. It has no other
    /// members, even if some are given.
    #[arg(long)]
    dev: bool,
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
) -> Result<(&str, Option<Exporter>), SettingsError> {
    let wrong = |field, error: anyhow::Error| ConfigError { field, why: error.to_string() };
    let filter = settings.log.as_deref().unwrap_or(telemetry::DEFAULT_FILTER);
    telemetry::parse(filter).map_err(|error| wrong("log", error))?;
    let name = settings.name.clone().or(settings.node_id.map(|id| id.to_string()));
    let connect = |endpoint| Exporter::new(endpoint, name.unwrap_or_else(host_name));
    let exporter = settings.otlp_endpoint.as_deref().map(connect).transpose();
    Ok((filter, exporter.map_err(|error| wrong("otlp-endpoint", error))?))
}

async fn export_metrics(exporter: Option<&Exporter>, manager: &Manager) -> Infallible {
    let Some(exporter) = exporter else { return std::future::pending().await };
    let families = || manager.metric_families();
    exporter.export_metrics_reporting(families, manager.node().task_errors()).await
}

/// Ends the process during its start, which may take longer than a supervisor waits. No client has
/// been served, and all files withstand an end at any point.
fn abandon_start(config: &ManagerConfig, development: Option<Development>) -> ! {
    tracing::info!("received a stop signal during startup; exiting");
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

fn listen_in_socket_dir(manager: &Manager, settings: &Settings) {
    if let Some(Err(error)) = settings.socket_dir.as_ref().map(|it| manager.listen_in(it)) {
        let said = format!("failed to create it in --socket-dir: {error}");
        manager.node().task_errors().fail("admin-socket", said);
        tracing::warn!(
            %error,
            "failed to create the admin socket in --socket-dir; check that the directory \
             exists and is writable, then restart the manager"
        );
    }
}

/// Runs a manager until SIGTERM, SIGINT or its own failure.
pub(crate) async fn run(args: ServeArgs) -> anyhow::Result<ExitCode> {
    let settings = args.settings.read()?;
    let (filter, exporter) = prepare_telemetry(&settings)?;
    telemetry::start(settings.log_format.unwrap_or_default(), filter, exporter.as_ref())?;
    // From here on, a signal requests a stop, even while the manager starts.
    let mut signals = Signals::listen(|| {
        tracing::info!("certificates are read from their files again every two seconds");
    })?;
    let development = match args.dev {
        true => Some(Development::prepare(&settings)?),
        false => None,
    };
    let stop_wait = settings.stop_wait.map_or(STOP_WAIT, |DurationFlag(time)| time);
    let leader_priority = settings.leader_priority.unwrap_or(0);
    let exposure = settings.exposure().map_err(SettingsError::from)?;
    let settings = development.as_ref().map_or(settings.clone(), |it| it.settings(settings));
    let (config, relays) = (settings.clone().configure()?, settings.read_relays()?);
    let listed: Vec<u64> = config.node.members.iter().map(|member| member.id).collect();
    let (manager, failed) = loop {
        let manager = tokio::select! {
            bound = Manager::bind_with(config.clone(), exposure.clone()) => bound?,
            () = signals.stop() => abandon_start(&config, development),
        };
        manager.node().set_leader_priority(leader_priority);
        listen_in_socket_dir(&manager, &settings);
        relays.iter().for_each(|relays| manager.set_relays(relays.clone()));
        if let Some(development) = &development {
            development.print_instructions(&manager);
        }
        let failed = tokio::select! {
            never = watch_events(manager.node(), &listed, exit_eventually) => match never {},
            never = systemd::report_readiness(&manager) => match never {},
            never = export_metrics(exporter.as_ref(), &manager) => match never {},
            never = dev::sign_roster(development.as_ref(), &manager) => match never {},
            reason = manager.join() => Some(reason),
            () = signals.stop() => None,
        };
        let is_removed = matches!(failed, Some(ManagerError::Stopped(StopReason::Removed)));
        if !(is_removed && manager.node().internal().is_replaced()) {
            break (manager, failed);
        }
        // Its error is the removal.
        let _ = manager.shutdown().await;
        drop(manager);
        let directory = config.node.data_dir.clone();
        let moved = tokio::task::spawn_blocking(move || data_dir::set_aside(&directory)).await?;
        // It fails if the node hangs with its lock, which would also keep the process from ending.
        moved.inspect_err(|_| exit_eventually())?;
    };
    systemd::report_stop();
    if failed.is_none() {
        tokio::select! {
            _ = timeout(stop_wait, manager.wait_until_expendable()) => {}
            // Who asks twice does not want to wait.
            () = signals.stop() => {}
        }
    }
    tracing::info!("stopping");
    exit_eventually();
    let stopped = manager.shutdown().await;
    drop(manager);
    drop(development);
    if let Some(exporter) = exporter {
        exporter.finish().await;
    }
    match failed {
        Some(reason) => Err(anyhow::Error::new(reason)),
        None => Ok(stopped.map(|()| ExitCode::SUCCESS)?),
    }
}
