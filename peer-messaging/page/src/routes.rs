//! Routes below `/api`. They belong to the page and may change; programs use the socket.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use axum::extract::State;
use axum::routing::{get, post};
use axum::{Json, Router};
use clap::ValueEnum;
use futures_util::stream;
use serde::Deserialize;
use serde_json::{Value, json};
use telegraph_interface::commands::invitation::{add, is_link};
use telegraph_interface::commands::status::Done;
use telegraph_interface::commands::{Request, Response};
use telegraph_interface::config;
use telegraph_interface::text::language::{Language, phrase, t};
use telegraph_interface::view::online::{Arrival, Online};
use telegraph_interface::view::timeline::attributed;
use telegraph_sdk::client::invitation::Invitation;
use tokio::sync::mpsc;

use crate::app::{App, Open};
use crate::failure::{Failure, Outcome, wording};
use crate::{entry, files, invitation, view};

/// Minimum time between two reports of a change.
const CHANGE_INTERVAL: Duration = Duration::from_millis(60);

#[derive(Deserialize)]
struct Settings {
    display_name: String,
    language: String,
    receipts: bool,
    typing: bool,
    hidden: bool,
    relay: bool,
    port_mapping: bool,
}

#[derive(Deserialize)]
struct LanguageChoice {
    language: String,
}

#[derive(Deserialize)]
struct Focus {
    whom: Option<String>,
}

pub(super) fn router(app: Arc<App>) -> Router {
    Router::new()
        .route("/events", get(events))
        .route("/root", get(view::root))
        .route("/list", get(view::list))
        .route("/conversation", get(view::conversation))
        .route("/dialog/{name}", get(view::dialog))
        .route("/file/{number}", get(files::download))
        .route("/enter", post(entry::enter))
        .route("/invitation", post(invitation::paste))
        .route("/decline", post(decline))
        .route("/confirm-code", post(entry::confirm_code))
        .route("/language", post(choose_language))
        .route("/request", post(request))
        .route("/begin", post(begin))
        .route("/settings", post(save_settings))
        .route("/file", post(files::send))
        .route("/export", post(files::export))
        .route("/import", post(files::import))
        .route("/focus", post(async |Open(it), Json(Focus { whom })| it.focus(whom)))
        .route("/survey", post(async |Open(it)| it.survey().await))
        .route("/dismiss", post(async |Open(it)| it.dismiss_warnings()))
        .route("/input", post(async |app: State<Arc<App>>, Open(_)| app.record_input()))
        .route("/lock", post(async |app: State<Arc<App>>, Open(_)| app.lock()))
        .with_state(app)
}

/// Performs a request of the local interface, except one that names a file of this machine.
async fn request(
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
struct Whom {
    whom: String,
}

/// Looks up a name, or adds the person of a link.
async fn begin(
    State(app): State<Arc<App>>,
    Open(online): Open,
    Json(Whom { whom }): Json<Whom>,
) -> Outcome<Json<Value>> {
    let with = match telegraph_input::name(&whom) {
        link if is_link(link) => add(&online.client, link).await?,
        name => online.messenger.set_preferences(name, Default::default()).await?.with,
    };
    let is_of_another = |it: &Invitation| it.inviter().public_key.account_id() != with.account_id;
    app.set_invitation(app.invitation().filter(is_of_another));
    let message = t!("ui-not-opened", with);
    Ok(Json(json!({ "open": with.to_string(), "message": message })))
}

async fn decline(State(app): State<Arc<App>>, Open(_): Open) {
    app.set_invitation(None);
}

async fn choose_language(
    State(app): State<Arc<App>>,
    Json(choice): Json<LanguageChoice>,
) -> Outcome {
    let language = parse_language(&choice.language)?;
    config::save(&app.options.lock().await.profile, &[("language", choice.language.into())])
        .map_err(Failure)?;
    language.choose();
    app.reload();
    Ok(())
}

async fn save_settings(
    State(app): State<Arc<App>>,
    Open(online): Open,
    Json(new): Json<Settings>,
) -> Outcome {
    let (language, mut options) = (parse_language(&new.language)?, app.options.lock().await);
    online.messenger.set_display_name(new.display_name).await?;
    let switches = [
        ("receipts", options.read_receipts, new.receipts),
        ("typing", options.typing, new.typing),
        ("hidden", options.hidden, new.hidden),
        ("relay", online.client.uses_relay(), new.relay),
        ("port-mapping", options.port_mapping, new.port_mapping),
    ];
    let mut changed: Vec<_> =
        switches.iter().filter(|it| it.1 != it.2).map(|it| (it.0, it.2.into())).collect();
    let needs_restart = !changed.is_empty();
    changed.extend((language != Language::current()).then(|| ("language", new.language.into())));
    config::save(&options.profile, &changed).map_err(Failure)?;
    language.choose();
    if needs_restart {
        (options.read_receipts, options.typing, options.hidden) =
            (new.receipts, new.typing, new.hidden);
        options.port_mapping = new.port_mapping;
        app.uses_relay.store(new.relay, Ordering::SeqCst);
        online.stop().await?;
        app.go_online(online.client.reconfigure(options.clone()).await?).await?;
    } else if !changed.is_empty() {
        app.reload();
    }
    Ok(())
}

fn parse_language(tag: &str) -> Outcome<Language> {
    Language::from_str(tag, true).map_err(|_| Failure::of(phrase!("error-usage")))
}

/// Streams `{epoch}` first and when it changes, `{}` for any other change, and `{arrival}`.
async fn events(State(app): State<Arc<App>>) -> axum::response::Response {
    let (page, mut queue) = mpsc::channel(1);
    let mut stages = app.stage.subscribe();
    tokio::spawn(async move {
        while !page.is_closed() {
            let stage = stages.borrow_and_update().clone();
            let reporting = async {
                let _ = page.send(json!({ "epoch": stage.epoch })).await;
                match &stage.online {
                    Some(online) => report(online, stage.is_locked, &page).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                biased;
                _ = stages.changed() => {}
                () = page.closed() => {}
                () = reporting => {}
            }
        }
    });
    telegraph_web::events(stream::poll_fn(move |context| queue.poll_recv(context)))
}

/// Reports for ever. A locked page learns only that a message has come.
async fn report(online: &Online, is_locked: bool, page: &mpsc::Sender<Value>) {
    let changes = async {
        let Some(mut changes) = (!is_locked).then(|| online.changes.subscribe()) else { return };
        while page.send(json!({})).await.is_ok() {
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
