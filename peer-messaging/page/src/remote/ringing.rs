//! Occasions for a push notification: an unread message, and a client that waits for its password.
//!
//! Arrivals are reported after their messages are stored and acknowledged, so none waits for this.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use telegraph_interface::view::online::{Arrival, Online};
use tokio::time::{sleep, timeout};

use crate::app::App;
use crate::remote::notifier::{Notice, Notifier, has_unread};

/// Time in which an open page marks a message as read. No phone rings for such a message.
const READING_TIME: Duration = Duration::from_secs(2);
/// Time for which the client may be offline without a notice, as between two sessions.
const OFFLINE_TIME: Duration = Duration::from_secs(5);

/// Follows each client of the program in turn. Never returns.
pub(super) async fn watch(app: &App, notifier: &Notifier) {
    let mut stages = app.stage.subscribe();
    let mut is_start = true;
    loop {
        let online = stages.borrow_and_update().online.clone();
        let following = async {
            match &online {
                Some(online) => follow(online, notifier, is_start).await,
                None => {
                    sleep(OFFLINE_TIME).await;
                    notifier.notify(Notice::Offline, None).await;
                }
            }
            std::future::pending().await
        };
        let identity = |it: &Option<Arc<Online>>| it.as_ref().map(Arc::as_ptr);
        tokio::select! {
            () = following => {}
            _ = stages.wait_for(|it| identity(&it.online) != identity(&online)) => {}
        }
        is_start = false;
    }
}

async fn follow(online: &Online, notifier: &Notifier, is_start: bool) {
    let mut arrivals = online.arrivals.subscribe();
    notifier.notify(Notice::Nothing, None).await;
    // Contacts deliver what has waited as soon as the client is back, before anything listens here.
    if is_start && has_unread(online, |_| true).await {
        notifier.notify(Notice::Message, None).await;
    }
    loop {
        let Ok(Arrival { message, is_muted: false }) = arrivals.recv().await else { continue };
        let mut senders = HashSet::from([message.with]);
        let collecting = async {
            loop {
                senders.extend(arrivals.recv().await.map(|it| it.message.with));
            }
        };
        let _: Result<(), _> = timeout(READING_TIME, collecting).await;
        if has_unread(online, |whom| senders.contains(whom)).await {
            notifier.notify(Notice::Message, None).await;
        }
    }
}
