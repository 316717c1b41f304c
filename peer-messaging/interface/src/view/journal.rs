//! The journal of the store as a stream.

use std::time::Duration;

use futures_util::stream::{self, BoxStream, StreamExt};
use peer_messaging::conversation::Update;
use peer_messaging::{Messenger, MessengerError, StoreError};

/// Number of updates that are read at a time.
const PAGE: usize = 64;
/// Pause before a store is read again that is being reopened.
const RETRY: Duration = Duration::from_millis(500);

/// Returns the updates after a cursor, until the store is closed or found damaged.
pub fn updates(messenger: Messenger, after: u64) -> BoxStream<'static, Update> {
    let pages = stream::unfold((messenger, after), |(messenger, after)| async move {
        loop {
            match messenger.updates(after, PAGE).await {
                Ok(page) => {
                    let last = page.last()?.cursor;
                    return Some((stream::iter(page), (messenger, last)));
                }
                Err(MessengerError::Store(StoreError::Full(_) | StoreError::Disk(_))) => {
                    tokio::time::sleep(RETRY).await
                }
                Err(_) => return None,
            }
        }
    });
    pages.flatten().fuse().boxed()
}
