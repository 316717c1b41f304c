//! Occasions for a push notification: a message that waits, and a client that needs its password.
//!
//! Arrivals are reported after their messages are stored and acknowledged, so none waits for this.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use telegraph_interface::response::row::ConversationRow;
use telegraph_interface::view::online::{Arrival, Online};
use tokio::time::{sleep, timeout};

use crate::app::App;
use crate::remote::notifier::{Notice, Notifier};

/// Time in which an open page marks a message as read. No phone rings for such a message.
const READING_TIME: Duration = Duration::from_secs(2);
/// Time for which the client may be offline without a notice, as between two sessions.
const OFFLINE_TIME: Duration = Duration::from_secs(5);

/// Follows each client of the program in turn. Never returns.
pub(super) async fn watch(app: &App, notifier: &Notifier) {
    let mut stages = app.stage.subscribe();
    loop {
        let online = stages.borrow_and_update().online.clone();
        let following = async {
            match &online {
                Some(online) => follow(online, notifier).await,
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
    }
}

async fn follow(online: &Online, notifier: &Notifier) {
    let mut arrivals = online.arrivals.subscribe();
    // Contacts deliver what has waited as soon as the client is back, before anything listens here.
    // This also takes the place of a waiting notice that the client is offline.
    notifier.notify(Notice::Missed, None).await;
    loop {
        let Ok(Arrival { message, is_muted: false }) = arrivals.recv().await else { continue };
        let mut senders = HashSet::from([message.with]);
        let collecting = async {
            loop {
                senders.extend(arrivals.recv().await.map(|it| it.message.with));
            }
        };
        let _: Result<(), _> = timeout(READING_TIME, collecting).await;

        // A needless notification does less harm than a missing one.
        let all = online.conversations().await.ok();
        let rings = |it: &ConversationRow| it.wants_attention() && senders.contains(it.whom());
        if all.is_none_or(|all| all.iter().any(rings)) {
            notifier.notify(Notice::Message, None).await;
        }
    }
}
