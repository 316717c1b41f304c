//! Reports to systemd (`Type=notify`, sd_notify(3)). Without it, they have no effect.

use std::convert::Infallible;
use std::time::Duration;

use sd_notify::NotifyState;
use telegraph_service::Manager;

/// Pause between two looks at the fence.
const FENCE_PAUSE: Duration = Duration::from_secs(1);

/// Reports that the manager is ready, once it serves clients. A restart of one manager after the
/// other can therefore rely on `systemctl restart`.
pub(crate) async fn report_readiness(manager: &Manager) -> Infallible {
    notify(&[NotifyState::Status("waiting for a majority of the managers")]);
    // A fenced manager never gets ready, but it votes, so the next one may restart.
    let node = manager.node();
    let votes_fenced = async {
        while !(node.internal().is_fenced() && node.internal().reaches_leader()) {
            tokio::time::sleep(FENCE_PAUSE).await;
        }
    };
    let status = tokio::select! {
        () = manager.wait_until_ready() => "",
        () = votes_fenced => "fenced: serves no clients; see `telegraph-manager status`",
    };
    notify(&[NotifyState::Ready, NotifyState::Status(status)]);
    std::future::pending().await
}

pub(crate) fn report_stop() {
    notify(&[NotifyState::Stopping]);
}

fn notify(states: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(states) {
        tracing::warn!(
            %error,
            "failed to notify systemd of the manager's state; it may time out the service, so \
             check NOTIFY_SOCKET"
        );
    }
}
