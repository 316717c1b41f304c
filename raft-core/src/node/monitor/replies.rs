//! Writes buffered replies, so that a replay after a kill can be compared with them. Removes stored
//! ones once the log has purged their commands, or the disk has become low.

use std::sync::Arc;
use std::time::Duration;

use raft_core_base::log::LogStore;
use tokio::time::sleep;

use crate::consensus::Engine;
use crate::storage::replies::ReplyStore;

/// Time between two checks, which read only memory.
const INTERVAL: Duration = Duration::from_secs(1);

/// Runs until the node stops.
pub(super) async fn trim(engine: Engine, log: Arc<dyn LogStore>) {
    let mut trimmed_for = None;
    loop {
        sleep(INTERVAL).await;
        engine.write_replies().await;

        let purged = log.state().purged;
        if purged != trimmed_for || engine.observer().low_disk.is_low() {
            engine.with_replies(ReplyStore::trim).await;
            trimmed_for = purged;
        }
    }
}
