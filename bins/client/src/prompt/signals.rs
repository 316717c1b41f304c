//! Signals from the user and the system.

use std::io;
use std::time::Duration;

use telegraph_sdk::internal::exit_code::ERROR;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::prompt::screen::Screen;
use crate::prompt::terminal;

/// Time limit for an exit after a signal. It is longer than the tasks under way need. Without it,
/// output that no reader takes would delay the exit forever.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns a token that is cancelled at Ctrl-C, at SIGTERM, and when the terminal in use is closed.
/// A second signal of these ends the process at once. Fails if the system refuses to report
/// signals.
pub(super) fn watch(screen: Screen) -> io::Result<CancellationToken> {
    let ended = CancellationToken::new();
    let mut kinds = vec![SignalKind::interrupt(), SignalKind::terminate()];
    if screen.is_raw() {
        kinds.push(SignalKind::hangup());
        let continued = SignalKind::from_raw(rustix::process::Signal::CONT.as_raw());
        let (resized, continued) = (signal(SignalKind::window_change())?, signal(continued)?);
        tokio::spawn(redraw_on(screen, resized, continued));
    }
    for kind in kinds {
        tokio::spawn(exit_on(signal(kind)?, ended.clone()));
    }
    Ok(ended)
}

async fn exit_on(mut signals: Signal, ended: CancellationToken) {
    signals.recv().await;
    if !ended.is_cancelled() {
        ended.cancel();
        let _ = timeout(EXIT_TIMEOUT, signals.recv()).await;
    }
    terminal::restore();
    std::process::exit(i32::from(ERROR));
}

async fn redraw_on(screen: Screen, mut resized: Signal, mut continued: Signal) {
    loop {
        tokio::select! {
            _ = resized.recv() => screen.redraw(),
            _ = continued.recv() => screen.resume(),
        }
    }
}
