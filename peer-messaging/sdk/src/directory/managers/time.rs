//! Comparison of this machine's clock with that of the managers.

use std::sync::atomic::Ordering;
use std::time::Duration;

use crate::directory::clock::{TOLERANCE_MS, unix_ms};
use crate::directory::managers::ManagerClient;

/// Time for which a start waits for the answer. Reading the history needs no manager.
const TIMEOUT: Duration = Duration::from_secs(2);

impl ManagerClient {
    /// Returns `true` if a manager answers soon, and its `Date` header agrees with this machine.
    pub(crate) async fn confirms_clock(&self) -> bool {
        let answer = self.distance().briefly(TIMEOUT, self.describe()).await;
        // The manager that has answered is the first.
        let date = self.endpoints().first().map_or(0, |it| it.date_unix_ms.load(Ordering::Relaxed));
        matches!(answer, Some(Ok(_))) && date.abs_diff(unix_ms().cast_signed()) < TOLERANCE_MS
    }
}
