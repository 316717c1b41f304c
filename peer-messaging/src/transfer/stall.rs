//! Watch over the connection of a download, so that neither end closes it while bytes arrive.

use std::time::Duration;

use telegraph_proto::peer::MarkReadRequest;
use tokio::time::{sleep, timeout};

use crate::model::envelope::PROTOCOL_VERSION;
use crate::transport::connection::Connection;

/// Maximum time between two signs of life: half of the silence after which a sender pings.
const MAX_INTERVAL: Duration = Duration::from_secs(15);
/// Number of intervals without progress after which a download has stalled. Pings find a dead
/// connection earlier.
const INTERVALS: usize = 8;
/// Smallest progress: one record of TLS, which is more than pings and empty replies add up to.
const MIN_BYTES: usize = 16 << 10;

/// Returns when the download has stalled.
///
/// Makes an empty call in each interval. A sender that hears nothing pings; on a narrow line, the
/// ping would wait behind the file until the sender gives up.
pub(super) async fn watch(mut connection: Connection, call_timeout: Duration) {
    let interval = call_timeout.min(MAX_INTERVAL);
    sleep(interval).await;
    loop {
        let before = connection.liveness.received();
        for _ in 0..INTERVALS {
            let empty =
                MarkReadRequest { protocol_version: PROTOCOL_VERSION, receipts: Vec::new() };
            // The reply waits behind the file, too.
            let call = timeout(interval, connection.client.mark_read(empty));
            let _ = tokio::join!(call, sleep(interval));
        }
        if connection.liveness.received().wrapping_sub(before) < MIN_BYTES {
            return;
        }
    }
}
