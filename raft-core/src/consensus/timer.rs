//! Timers beside those with which openraft sends heartbeats and starts elections.

use crate::consensus::Engine;

impl Engine {
    /// Runs the timers until the task is cancelled.
    pub(crate) async fn run_timer(self) {
        self.inbound.heard.report_silence().await;
    }
}
