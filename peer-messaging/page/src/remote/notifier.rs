//! Subscriptions of browsers, and the way of a notice to each.
//!
//! Each browser has a task of its own, and at most one waiting notice. A slow push service thus
//! holds up neither messages nor other browsers.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::{Extension, Json};
use peer_messaging::conversation::{Page, Scope};
use serde::Deserialize;
use serde_json::{Value, json};
use telegraph_interface::CommandError;
use telegraph_interface::response::row::is_unread;
use telegraph_interface::text::language::{phrase, t};
use telegraph_interface::view::online::Online;
use telegraph_proto::rest::Secret;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::unix_ms;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::app::{Remote, Stage};
use crate::browsers::Browsers;
use crate::browsers::record::{Browser, PushKeys, Subscription};
use crate::failure::{Failure, Outcome};
use crate::log_target::LOG;
use crate::push::encryption::encrypt;
use crate::push::request::{self, LONGEST_PAUSE, PushError};
use crate::push::signer::Signer;
use crate::visitor::Visitor;

/// Minimum time between two requests for a browser, so that a flood of messages is none of pushes.
const INTERVAL: Duration = Duration::from_secs(3);
/// Pauses before the further attempts at one notice. Together they bridge an outage of 20 minutes.
const RETRY_SECONDS: [u64; 4] = [5, 60, 300, 900];
/// Number of a conversation's last messages among which the newest unread one is sought. A user who
/// has read or written that many since needs no reminder.
const RECENT: usize = 20;

/// All that a notification can say.
#[derive(Clone, Copy)]
pub(super) enum Notice {
    Subscribed,
    Message,
    Offline,
    /// Stands for `Message` if something waits that the browser was not told of, else for nothing.
    Missed,
}

pub(super) struct Notifier {
    sender: Sender,
    /// Queues by the ids of browsers.
    queues: Mutex<HashMap<String, Queue>>,
}

struct Queue {
    newest: watch::Sender<Notice>,
    /// Dropping this ends the task.
    _task: JoinSet<()>,
}

#[derive(Clone)]
struct Sender {
    browsers: Browsers,
    remote: Remote,
    stage: watch::Receiver<Stage>,
}

/// A browser's `PushSubscription`.
#[derive(Deserialize)]
pub(super) struct Offered {
    endpoint: Secret,
    keys: PushKeys,
}

/// Answers with the key for a subscription, and the address of the one that is stored.
pub(super) async fn state(visitor: Extension<Visitor>) -> Outcome<Json<Value>> {
    let signer = Signer::of(&visitor.all.browsers).await.map_err(Failure)?;
    let endpoint = visitor.browser.push.as_ref().map(|it| &it.endpoint);
    Ok(Json(json!({ "key": signer.public_key(), "endpoint": endpoint })))
}

/// Stores a subscription, and sends a first notification, which shows the user that it works.
pub(super) async fn subscribe(
    notifier: Extension<Arc<Notifier>>,
    visitor: Extension<Visitor>,
    Json(Offered { endpoint, keys }): Json<Offered>,
) -> Outcome {
    let invalid = || Failure::of(phrase!("error-push-invalid"));
    if notifier.sender.remote.push_services.admit(&endpoint.0).is_none() {
        let origin = reqwest::Url::parse(&endpoint.0).map_err(|_| invalid())?.origin();
        let service = origin.ascii_serialization();
        return Err(Failure::of(phrase!("error-push-service", service)));
    }
    encrypt(&keys, "").ok_or_else(invalid)?;
    let paused_until_unix_ms =
        visitor.browser.push.as_ref().map_or(0, |it| it.paused_until_unix_ms);
    store(
        &visitor,
        Some(Subscription { endpoint, keys, paused_until_unix_ms, problem: None, announced: 0 }),
    )
    .await?;
    notifier.notify(Notice::Subscribed, Some(&visitor.id)).await;
    Ok(())
}

pub(super) async fn unsubscribe(visitor: Extension<Visitor>) -> Outcome {
    store(&visitor, None).await
}

async fn store(visitor: &Visitor, new: Option<Subscription>) -> Outcome {
    let change = |browser: &mut Browser| {
        browser.push = new;
        browser.push_problem = None;
    };
    visitor.all.browsers.run(&visitor.id, |all, id| all.update(id, change)).await.map_err(Failure)
}

impl Notifier {
    pub(super) fn new(
        browsers: Browsers,
        remote: Remote,
        stage: watch::Receiver<Stage>,
    ) -> Arc<Self> {
        Arc::new(Self { sender: Sender { browsers, remote, stage }, queues: Mutex::default() })
    }

    /// Queues a notice for each subscribed browser, or `only` for the one with that id.
    pub(super) async fn notify(&self, notice: Notice, only: Option<&str>) {
        let Ok(all) = self.sender.browsers.run("", |it, _| it.all()).await else { return };
        let mut queues = self.queues.lock().unwrap_or_else(PoisonError::into_inner);
        queues.retain(|id, _| all.iter().any(|(paired, _)| paired == id));
        for (id, browser) in all {
            if browser.push.is_some() && only.is_none_or(|it| it == id) {
                let queue = queues.entry(id.clone()).or_insert_with(|| {
                    let (newest, notices) = watch::channel(notice);
                    let task = self.sender.clone().run(id, notices);
                    Queue { newest, _task: JoinSet::from_iter([task]) }
                });
                queue.newest.send_replace(notice);
            }
        }
    }
}

impl Sender {
    async fn run(self, id: String, mut notices: watch::Receiver<Notice>) {
        let mut failures = 0;
        let mut retry = None;
        loop {
            tokio::select! {
                Ok(()) = notices.changed() => failures = 0,
                () = sleep(retry.unwrap_or_default()), if retry.is_some() => failures += 1,
                else => return,
            }
            if let Some(stored) = self.subscription(&id).await {
                let pause_ms = stored.paused_until_unix_ms.saturating_sub(unix_ms());
                sleep(Duration::from_millis(pause_ms).min(LONGEST_PAUSE)).await;
            }
            let notice = *notices.borrow_and_update();
            let outcome = self.deliver(&id, notice).await;
            let may_pass = matches!(outcome, Err(PushError::Paused { .. } | PushError::Passing(_)));
            retry =
                RETRY_SECONDS.get(failures).filter(|_| may_pass).copied().map(Duration::from_secs);
            sleep(INTERVAL).await;
        }
    }

    async fn newest_waiting(&self) -> Result<Option<u64>, ClientError> {
        let online = self.stage.borrow().online.clone().ok_or(ClientError::Stopped)?;
        newest_waiting(&online).await
    }

    async fn subscription(&self, id: &str) -> Option<Subscription> {
        self.browsers.run(id, Browsers::get).await.ok()??.push
    }

    /// Posts a notice, unless the pairing or the subscription has ended, and stores the outcome.
    async fn deliver(&self, id: &str, notice: Notice) -> Result<(), PushError> {
        let Some(used) = self.subscription(id).await else { return Ok(()) };
        let waiting = self.newest_waiting().await;
        let newest = waiting.as_ref().ok().copied().flatten();
        let announced = newest.unwrap_or(0).max(used.announced);
        let text = match notice {
            // While a notice has waited, its conversation may have been read or muted.
            Notice::Message if matches!(waiting, Ok(None)) => return Ok(()),
            Notice::Missed if announced == used.announced => return Ok(()),
            Notice::Message | Notice::Missed => t!("ui-new-message"),
            Notice::Subscribed => t!("ui-push-is-on"),
            Notice::Offline => t!("ui-push-offline"),
        };

        let outcome = self.post(&used, &text).await;
        let mut ending = None;
        let next = match &outcome {
            Ok(()) => Some(Subscription {
                problem: None,
                paused_until_unix_ms: 0,
                announced,
                ..used.clone()
            }),
            Err(PushError::Gone(why)) => {
                tracing::warn!(target: LOG, why, "dropped a push subscription");
                ending = Some(why.clone());
                None
            }
            Err(PushError::Paused { why, pause }) => Some(Subscription {
                problem: Some(why.clone()),
                paused_until_unix_ms: unix_ms() + pause.as_millis() as u64,
                ..used.clone()
            }),
            Err(PushError::Passing(why) | PushError::Refused(why)) => {
                Some(Subscription { problem: Some(why.clone()), ..used.clone() })
            }
        };
        if next.as_ref() == Some(&used) {
            return outcome;
        }
        if let Some(why) = next.as_ref().and_then(|it| it.problem.as_ref()) {
            tracing::warn!(target: LOG, why, "failed to send a push notification");
        }
        let saving = self.browsers.run(id, move |browsers, id| {
            browsers.update(id, |it| {
                // The browser may have subscribed anew meanwhile.
                if it.push.as_ref().is_some_and(|it| it.endpoint == used.endpoint) {
                    it.push = next;
                    it.push_problem = ending;
                }
            })
        });
        // A pause holds even if the disk is too full to store it.
        if let (Err(_), Err(PushError::Paused { pause, .. })) = (saving.await, &outcome) {
            sleep(*pause).await;
        }
        outcome
    }

    async fn post(&self, to: &Subscription, text: &str) -> Result<(), PushError> {
        // The list may have changed since the browser subscribed.
        let unlisted = || PushError::Gone("its service is not in --push-services".into());
        let endpoint = self.remote.push_services.admit(&to.endpoint.0).ok_or_else(unlisted)?;
        let body = encrypt(&to.keys, text).ok_or_else(|| PushError::Gone("invalid keys".into()))?;
        let passing = |error: CommandError| PushError::Passing(error.message);
        let signer = Signer::of(&self.browsers).await.map_err(passing)?;
        let authorization = signer.authorize(&endpoint, &self.remote.url).map_err(passing)?;
        request::post(endpoint, authorization, body).await
    }
}

/// Returns the number of the newest message in the conversations that want attention, or `None` if
/// there are none.
async fn newest_waiting(online: &Online) -> Result<Option<u64>, ClientError> {
    let mut newest = None;
    for row in online.conversations().await?.into_iter().filter(|it| it.wants_attention()) {
        for account in [Some(row.account_id), row.new_account_id].into_iter().flatten() {
            let scope = Scope::With(account);
            let page = online.messenger.page(&scope, Page::Before(u64::MAX), RECENT).await?;
            let unread = page.iter().filter(|it| is_unread(it)).map(|it| it.number);
            newest = newest.max(Some(unread.max().unwrap_or(0)));
        }
    }
    Ok(newest)
}
