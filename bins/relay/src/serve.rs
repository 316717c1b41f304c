//! `serve`: runs a relay until it is asked to stop.

use sd_notify::NotifyState;
use telegraph_relay::Relay;
use tokio::signal::unix::{SignalKind, signal};

use crate::settings::{LogFormat, Settings};

pub(crate) async fn run(settings: &Settings) -> anyhow::Result<()> {
    let (config, key) = settings.configure()?;
    let log = tracing_subscriber::fmt().with_writer(std::io::stderr).with_ansi(false);
    // Reporting a closed pipe on that same pipe would panic.
    let log = log.log_internal_errors(false);
    match settings.log_format {
        LogFormat::Pretty => log.init(),
        LogFormat::Json => log.json().flatten_event(true).init(),
    }
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    let relay = Relay::bind(config, &key)?;
    let operations = relay.operations_addr().map(tracing::field::display);
    tracing::info!(address = %relay.local_addr(), operations, "serving");
    if let Err(error) = sd_notify::notify(&[NotifyState::Ready]) {
        tracing::warn!(
            %error,
            "failed to notify systemd that the relay is ready; it may time out the start, so \
             check NOTIFY_SOCKET"
        );
    }
    tokio::select! {
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
    tracing::info!("stopping");
    relay.shutdown().await;
    Ok(())
}
