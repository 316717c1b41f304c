//! Reports to systemd (`Type=notify`, sd_notify(3)). Without it, they have no effect.

use std::convert::Infallible;

use sd_notify::NotifyState;
use telegraph_service::Manager;

const LOG: &str = "telegraph_manager::cli::systemd";

/// Reports that the manager is ready, once it serves clients. A restart of one manager after the
/// other can therefore rely on `systemctl restart`.
pub(crate) async fn report_readiness(manager: &Manager) -> Infallible {
    notify(&[NotifyState::Status("waiting for a majority of the managers")]);
    manager.wait_until_ready().await;
    notify(&[NotifyState::Ready, NotifyState::Status("")]);
    std::future::pending().await
}

pub(crate) fn report_stop() {
    notify(&[NotifyState::Stopping]);
}

fn notify(states: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(states) {
        tracing::warn!(
            target: LOG, %error,
            "failed to notify systemd of the manager's state; it may time out the service, so \
             check NOTIFY_SOCKET"
        );
    }
}
