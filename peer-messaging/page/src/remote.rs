//! The page for paired browsers on other machines (`docs/messenger/remote-web-ui.md`).
//!
//! `policy.rs` lists what they may do, and admits each request. The handlers here take the place of
//! local ones that would act on the host's page, or show its secrets.

mod account;
mod attempt;
mod notifier;
mod policy;
pub(crate) mod preview;
mod ringing;
mod unlocking;

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Json, Router};
use futures_util::{StreamExt, stream};
use maud::Html;
use serde_json::json;
use telegraph_interface::CommandError;
use telegraph_interface::commands::Request;
use telegraph_interface::text::language::{phrase, t};
use telegraph_web::Site;
use telegraph_web::remote::RemoteServer;
use tokio::sync::mpsc;

use crate::app::{App, Open, Remote, Settings};
use crate::browsers::Browsers;
use crate::failure::{Failure, Outcome};
use crate::remote::notifier::Notifier;
use crate::remote::preview::Previews;
use crate::server::{self, Event};
use crate::visitor::{Visitor, Visitors};
use crate::{entry, files, routes, view};

pub(super) async fn bind(remote: &Remote) -> Result<RemoteServer, CommandError> {
    let address = remote.listen;
    if !address.ip().to_canonical().is_loopback() && !remote.is_behind_proxy {
        return Err(CommandError::usage(phrase!("error-remote-exposed", address)));
    }
    let bound = RemoteServer::bind(address, remote.url.clone()).await;
    bound.map_err(|why| CommandError::usage(phrase!("error-remote-port", address, why)))
}

/// Opens the listener, if the settings ask for one.
pub(super) async fn listen(
    app: &App,
    report: impl Fn(Event),
) -> Result<Option<RemoteServer>, CommandError> {
    let Some(remote) = &app.settings.remote else { return Ok(None) };
    let server = bind(remote).await?;
    let browsers = Browsers::of(&app.profile);
    browsers.remember_url(&remote.url)?;
    browsers.mark_key()?;
    report(Event::Remote(remote.url.clone(), server.address().unwrap_or(remote.listen)));
    Ok(Some(server))
}

/// Never returns.
pub(super) async fn serve(server: Option<RemoteServer>, app: &Arc<App>) {
    let Some((server, remote)) = server.zip(app.settings.remote.as_ref()) else {
        return std::future::pending().await;
    };
    // A host whose own page never locks has not decided that for a phone.
    let lock_after = Some(app.settings.lock_after).filter(|it| !it.is_zero());
    let lock_after = lock_after.unwrap_or(Settings::default().lock_after);
    let visitors = Visitors::new(Browsers::of(&app.profile), lock_after);
    let document = || telegraph_web::Document {
        needs_link: t!("ui-pair-note"),
        disconnected: t!("ui-remote-disconnected"),
        ..server::document()
    };
    let notifier = Notifier::new(Browsers::of(&app.profile), remote.clone(), app.stage.subscribe());
    let previews = Previews::new(remote.preview_command.clone());
    let api = router(app.clone()).layer(Extension(notifier.clone())).layer(Extension(previews));
    let site = Site { document, assets: server::ASSETS, api };
    let public = Router::new()
        .route("/pairing", get(async || view::remote::pairing()))
        .route("/proxy-texts", get(async || Json(view::remote::proxy_texts())));
    let known = visitors.clone();
    let serving = server.serve(site, public, move |head| policy::admit(&known, head));
    tokio::join!(serving, visitors.supervise(), ringing::watch(app, &notifier));
}

/// Returns all routes that exist for remote browsers. A new local route is not among them.
fn router(app: Arc<App>) -> Router {
    Router::new()
        .route("/unlock", post(unlocking::unlock))
        .route("/link", get(unlocking::form))
        .route("/events", get(events))
        .route("/root", get(root).post(root))
        .route("/list", get(view::list).post(view::list))
        .route("/conversation", get(view::conversation).post(view::conversation))
        .route("/dialog/{name}", get(dialog).post(dialog))
        .route("/file/{number}", get(files::download))
        .route("/picture/{number}", get(files::picture))
        .route("/preview/{number}", get(preview::serve))
        .route("/file", post(files::send))
        .route("/request", post(request))
        .route("/begin", post(routes::begin))
        .route("/decline", post(routes::decline))
        .route("/revoke-browser", post(account::revoke_browser))
        .route("/pair-browser", post(account::pair_browser))
        .route("/password", post(account::change_password))
        .route("/confirm-code", post(entry::confirm_code))
        .route("/push", post(notifier::state))
        .route("/subscribe", post(notifier::subscribe))
        .route("/unsubscribe", post(notifier::unsubscribe))
        .route("/settings", post(account::save_settings))
        .route("/focus", post(focus))
        .route("/survey", post(async |Open(it)| it.survey().await))
        .route("/dismiss", post(async |Open(it)| it.dismiss_warnings()))
        .route("/input", post(async |it: Extension<Visitor>| it.record_input()))
        .route("/lock", post(async |it: Extension<Visitor>| it.lock()))
        .with_state(app)
}

async fn root(State(app): State<Arc<App>>, visitor: Extension<Visitor>) -> Outcome<Html> {
    Ok(match visitor.open() {
        Some(it) => view::open(&app, &it, visitor.lock_after().as_millis()).await?,
        None => view::remote::locked(&app.current()),
    })
}

async fn dialog(
    app: State<Arc<App>>,
    visitor: Extension<Visitor>,
    open: Open,
    name: Path<String>,
    parameters: view::Parameters,
) -> Response {
    match name.as_str() {
        "settings" => view::remote::settings(&app, &open.0, &visitor).into_response(),
        "account" => view::remote::browsers(&app, Some(&visitor.browser)).into_response(),
        it if policy::DIALOGS.contains(&it) => {
            Box::pin(view::dialog(app, open, name, parameters)).await.into_response()
        }
        _ => refusal(),
    }
}

async fn request(app: State<Arc<App>>, open: Open, request: Json<Request>) -> Response {
    match policy::allows(&request) {
        true => routes::request(app, open, request).await.into_response(),
        false => refusal(),
    }
}

fn refusal() -> Response {
    (StatusCode::FORBIDDEN, Failure::of(phrase!("error-host-only"))).into_response()
}

async fn focus(visitor: Extension<Visitor>, Open(online): Open, Json(it): Json<routes::Focus>) {
    online.focus_for(&visitor.id, it.whom);
}

/// Streams the events of the local page, for as long as the secrets of the request hold. The epoch
/// of a locked browser is always `"locked"`, so that no reload interrupts its unlocking.
async fn events(State(app): State<Arc<App>>, visitor: Extension<Visitor>) -> Response {
    let (page, mut queue) = mpsc::channel(1);
    let (replaced, is_locked) = (visitor.begin_stream(), visitor.open().is_none());
    let watched = visitor.shared.watched.clone();
    tokio::spawn(async move {
        let epoch = |it: u64| if is_locked { json!("locked") } else { json!(it) };
        let reporting =
            routes::follow(&app, &watched, &page, |it| (epoch(it.remote_epoch), is_locked));
        replaced.run_until_cancelled(reporting).await;
        replaced.cancel();
    });
    let (ended, events) =
        (visitor.ended(), stream::poll_fn(move |context| queue.poll_recv(context)));
    let events = events.take_until(ended.clone().cancelled_owned());
    let last = stream::iter([json!({ "epoch": "locked" })]);
    telegraph_web::events(
        events.chain(last.filter(move |_| std::future::ready(ended.is_cancelled()))),
    )
}
