//! Verification of the parts of the view that no request has needed since the start.

use std::error::Error;

use identity_store::{IdentityReader, StoreError};
use tokio::task::spawn_blocking;
use tokio_util::sync::CancellationToken;

use crate::log_target::LOG;

/// Verifies the view, and then waits for `stop`. Fails if the view is damaged.
pub(crate) async fn run(
    reader: IdentityReader,
    stop: CancellationToken,
) -> Result<(), Box<dyn Error + Send + Sync>> {
    let stopping = stop.clone();
    match spawn_blocking(move || reader.verify(|| !stopping.is_cancelled())).await? {
        Ok(true) => {
            tracing::info!(target: LOG, "verified the account database")
        }
        // The node has stopped, and reports its own reason.
        Ok(false) | Err(StoreError::Closed) => {}
        Err(error) => return Err(error.to_string().into()),
    }
    stop.cancelled().await;
    Ok(())
}
