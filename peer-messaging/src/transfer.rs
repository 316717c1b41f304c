//! Transfer of files. The recipient fetches what our user has accepted (`transfer/download.rs`),
//! over a connection of its own, so that no message queues behind a chunk; a reverse connection
//! carries both. The sender only answers (`transfer/upload.rs`).

mod download;
mod report;
mod stall;
pub(crate) mod upload;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use tokio_util::task::{AbortOnDropHandle, TaskTracker};

use crate::context::MessengerContext;
use crate::delivery::Delivery;
use crate::store::delivery::file::Offer;

/// Maximum number of files that are fetched from one peer at a time.
const DOWNLOADS_PER_PEER: usize = 3;
/// Maximum time until a change is noticed that was not announced, such as a block or an expiry.
const TICK: Duration = Duration::from_secs(1);

/// Keeps a task for each file that has to be fetched, and deletes unused blobs. Runs without end.
pub(crate) async fn run(context: Arc<MessengerContext>, delivery: Delivery, tasks: TaskTracker) {
    let mut running: HashMap<Vec<u8>, AbortOnDropHandle<()>> = HashMap::new();
    loop {
        // A store that cannot be read has reported that itself.
        if let Ok(offers) = context.store.read(|view| view.transfers()).await {
            let wanted = downloads(offers);
            running.retain(|key, task| {
                !task.is_finished() && wanted.iter().any(|it| it.file.key == *key)
            });
            for offer in wanted {
                running.entry(offer.file.key.clone()).or_insert_with(|| {
                    AbortOnDropHandle::new(tasks.spawn(Box::pin(download::run(
                        context.clone(),
                        delivery.clone(),
                        offer,
                    ))))
                });
            }
        }
        context.store.sweep().await;
        let _ = tokio::time::timeout(TICK, context.files_changed.notified()).await;
    }
}

/// Chooses the files to fetch now.
fn downloads(mut offers: Vec<Offer>) -> Vec<Offer> {
    let mut counts = HashMap::new();
    offers.retain(|it| {
        *counts.entry(it.peer.number).and_modify(|count| *count += 1).or_insert(1)
            <= DOWNLOADS_PER_PEER
    });
    offers
}
