//! Routes below `/api`. They belong to the page and may change; programs use the socket.

mod settings;

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Extension, Json, Router};
use futures_util::stream;
use serde::Deserialize;
use serde_json::{Value, json};
use telegraph_interface::commands::invitation::{add, is_link};
use telegraph_interface::commands::status::Done;
use telegraph_interface::commands::{Request, Response};
use telegraph_interface::text::language::{phrase, t};
use telegraph_interface::view::online::{Arrival, Online};
use telegraph_interface::view::timeline::attributed;
use telegraph_proto::rest::Secret;
use telegraph_sdk::client::invitation::ClusterLink;
use tokio::sync::mpsc;

use crate::app::{App, Open, Stage};
use crate::browsers::Browsers;
use crate::failure::{Failure, Outcome, wording};
use crate::visitor::Visitor;
use crate::visitor::watched::Watched;
use crate::{bookmark, entry, files, invitation, password, view};

/// Minimum time between two reports of a change.
const CHANGE_INTERVAL: Duration = Duration::from_millis(60);
/// Interval at which a locked page counts. Following the changes would ask managers for presence.
const COUNT_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Deserialize)]
pub(super) struct Focus {
    pub(super) whom: Option<String>,
}

pub(super) fn router(app: Arc<App>) -> Router {
    Router::new()
        .route("/events", get(events))
        .route("/root", get(view::root).post(view::root))
        .route("/list", get(view::list).post(view::list))
        .route("/conversation", get(view::conversation).post(view::conversation))
        .route("/dialog/{name}", get(view::dialog).post(view::dialog))
        .route("/file/{number}", get(files::download))
        .route("/picture/{number}", get(files::picture))
        .route("/bookmark", post(bookmark::key))
        .route("/quit", post(quit))
        .route("/enter", post(entry::enter))
        .route("/invitation", post(invitation::paste))
        .route("/decline", post(decline))
        .route("/confirm-code", post(entry::confirm_code))
        .route("/password", post(password::change_locally))
        .route("/language", post(settings::choose_language))
        .route("/request", post(request))
        .route("/begin", post(begin))
        .route("/revoke-browser", post(revoke_browser))
        .route("/settings", post(settings::save))
        .route("/file", post(files::send))
        .route("/export", post(files::export))
        .route("/export-offline", post(files::export_offline))
        .route("/import", post(files::import))
        .route("/focus", post(async |Open(it), Json(Focus { whom })| it.focus(whom)))
        .route("/survey", post(async |Open(it)| it.survey().await))
        .route("/dismiss", post(async |Open(it)| it.dismiss_warnings()))
        .route("/input", post(async |app: State<Arc<App>>, Open(_)| app.record_input()))
        .route("/lock", post(async |app: State<Arc<App>>, Open(_)| app.lock()))
        .with_state(app)
}

/// Performs a request of the local interface, except one that names a file of this machine.
pub(super) async fn request(
    State(app): State<Arc<App>>,
    Open(online): Open,
    Json(request): Json<Request>,
) -> Outcome<Json<Value>> {
    if request.traits().has_path {
        return Err(Failure::of(phrase!("error-usage")));
    }
    let is_last = matches!(request, Request::Logout(_) | Request::DeleteAccount(_));
    let _turn = if is_last { Some(app.options.lock().await) } else { None };
    Ok(Json(match online.perform(request).await? {
        Response::Done(Done { phrase, .. }) if phrase.code != "done" => {
            json!({ "message": wording(&phrase) })
        }
        _ => json!({}),
    }))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Whom {
    whom: String,
}

/// Looks up a name, or adds the person of a link.
pub(super) async fn begin(
    State(app): State<Arc<App>>,
    Open(online): Open,
    Json(Whom { whom }): Json<Whom>,
) -> Outcome<Json<Value>> {
    let with = match raft_core_base::input::name(&whom) {
        link if is_link(link) => add(&online.client, link).await?,
        name => online.messenger.set_preferences(name, Default::default()).await?.with,
    };
    let is_of_another = |it: &ClusterLink| {
        it.inviter().is_some_and(|it| it.public_key.account_id() != with.account_id)
    };
    app.set_invitation(app.invitation().filter(is_of_another));
    let message = t!("ui-not-opened", with);
    Ok(Json(json!({ "open": with.to_string(), "message": message })))
}

/// Ends the program, unless that would get around the lock.
async fn quit(State(app): State<Arc<App>>) -> StatusCode {
    let stage = app.current();
    if stage.is_locked && stage.online.is_some() {
        return StatusCode::LOCKED;
    }
    app.quit.cancel();
    StatusCode::OK
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Revocation {
    pub(super) whom: String,
    /// Only a remote browser has to give it.
    pub(super) password: Option<Secret>,
    /// Whether the browsers that it has paired go, too. The one that asks is never among them.
    #[serde(default)]
    pub(super) with_paired: bool,
}

pub(super) async fn revoke_browser(
    State(app): State<Arc<App>>,
    Open(_): Open,
    visitor: Option<Extension<Visitor>>,
    Json(Revocation { whom: name, with_paired, .. }): Json<Revocation>,
) -> Outcome<Json<Value>> {
    if with_paired {
        let own = visitor.map(|it| it.browser.name.clone());
        let revoke = move |all: &Browsers, name: &str| all.revoke_with_paired(name, own.as_deref());
        let names = Browsers::of(&app.profile).run(&name, revoke).await.map_err(Failure)?;
        let message = t!("browsers-revoked-together", names = names.join(", "));
        return Ok(Json(json!({ "message": message })));
    }
    Browsers::of(&app.profile).run(&name, Browsers::revoke).await.map_err(Failure)?;
    Ok(Json(json!({ "message": t!("browser-revoked", name) })))
}

pub(super) async fn decline(State(app): State<Arc<App>>, Open(_): Open) {
    app.set_invitation(None);
}

/// Streams `{epoch}` first and when it changes, `{arrival}`, `{}` for a change in the store, and
/// `{digests}` when something else may have changed (`view/pieces.rs`).
/// A locked page gets `{unread}` in place of changes, and `{status}`: whether messages arrive.
async fn events(State(app): State<Arc<App>>) -> axum::response::Response {
    let (page, mut queue) = mpsc::channel(1);
    tokio::spawn(async move {
        follow(&app, &app.watched, &page, |it| (it.epoch.into(), it.is_locked)).await;
    });
    telegraph_web::events(stream::poll_fn(move |context| queue.poll_recv(context)))
}

/// Reports until the page has gone. `view` returns its epoch, and whether it is locked.
pub(super) async fn follow(
    app: &App,
    watched: &Watched,
    page: &mpsc::Sender<Value>,
    view: impl Fn(&Stage) -> (Value, bool),
) {
    let mut stages = app.stage.subscribe();
    while !page.is_closed() {
        let stage = stages.borrow_and_update().clone();
        let (epoch, is_locked) = view(&stage);
        let reporting = async {
            let _ = page.send(json!({ "epoch": epoch })).await;
            let news = async {
                match &stage.online {
                    Some(online) => report(app, watched, online, is_locked, page).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                () = news => {}
                () = report_status(&stage, page), if is_locked => {}
            }
        };
        tokio::select! {
            biased;
            changed = stages.changed() => if changed.is_err() { return },
            () = page.closed() => {}
            () = reporting => {}
        }
    }
}

/// Reports for ever. A locked page learns only that a message has come, and how many are unread.
async fn report(
    app: &App,
    watched: &Watched,
    online: &Online,
    is_locked: bool,
    page: &mpsc::Sender<Value>,
) {
    let changes = async {
        if is_locked {
            return count_unread(online, page).await;
        }
        let mut changes = online.changes.subscribe();
        let mut reported = None;
        loop {
            // Most signals, such as that of each heartbeat, change nothing that the page shows.
            let cursor = online.messenger.last_cursor();
            let event = if reported.replace(cursor) == Some(cursor) {
                json!({ "digests": view::digests(app, online, watched).await })
            } else {
                json!({})
            };
            let _ = page.send(event).await;
            tokio::time::sleep(CHANGE_INTERVAL).await;
            let _ = changes.changed().await;
        }
    };
    let arrivals = async {
        let mut arrivals = online.arrivals.subscribe();
        loop {
            let Ok(Arrival { message, is_muted }) = arrivals.recv().await else { continue };
            let mut arrival = json!({ "muted": is_muted, "nothing": t!("ui-new-message") });
            if !is_locked {
                arrival["name"] = t!("ui-message-from", who = message.with).into();
                arrival["text"] = attributed(&message).into();
                arrival["whom"] = message.with.into();
            }
            let _ = page.send(json!({ "arrival": arrival })).await;
        }
    };
    tokio::join!(changes, arrivals);
}

async fn report_status(stage: &Stage, page: &mpsc::Sender<Value>) {
    let mut last = String::new();
    loop {
        let status = view::remote::status(stage);
        if status != last {
            let _ = page.send(json!({ "status": status })).await;
            last = status;
        }
        tokio::time::sleep(COUNT_INTERVAL).await;
    }
}

async fn count_unread(online: &Online, page: &mpsc::Sender<Value>) {
    let mut last = None;
    loop {
        let all = online.conversations().await.ok();
        if let Some(count) = all.map(|it| view::unread(&it)).filter(|it| last != Some(*it)) {
            let _ = page.send(json!({ "unread": count, "text": t!("ui-unread", count) })).await;
            last = Some(count);
        }
        tokio::time::sleep(COUNT_INTERVAL).await;
    }
}
