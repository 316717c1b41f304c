//! Waits for the answers of an S3 store, and words its errors.

use std::time::Duration;

use anyhow::{Result, anyhow};
use telegraph_proto::diagnosis::with_causes;
use tokio::time::timeout;

/// Time for any answer but that to a part, a deletion, or a listing of archive segments.
pub(super) const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) async fn answer<T>(call: impl Future<Output = object_store::Result<T>>) -> Result<T> {
    answer_within(ANSWER_TIMEOUT, call).await
}

pub(super) async fn answer_within<T>(
    limit: Duration,
    call: impl Future<Output = object_store::Result<T>>,
) -> Result<T> {
    let answered = timeout(limit, call).await;
    answered.map_err(|_| anyhow!("the store has not answered in {limit:?}"))?.map_err(failed)
}

/// Reduces an error to one line of bounded length, because `status` shows what the store has said.
pub(super) fn failed(error: object_store::Error) -> anyhow::Error {
    let whole = with_causes(&error);
    let element = |name: &str| Some(whole.split_once(name)?.1.split_once('<')?.0);
    let text = match element("<Code>") {
        Some(code) => format!("the store answers {code}: {}", element("<Message>").unwrap_or("")),
        None => anyhow::Error::new(error).root_cause().to_string(),
    };
    anyhow!("{:.400}", text.replace(char::is_control, " "))
}
