//! Parts of the page as HTML. Templates escape every value; none here is marked as safe. The
//! attributes `data-*` say what a control does (`assets/actions.js`).

mod account;
mod contact;
mod conversation;
mod emoji;
mod frame;
mod gate;
mod help;
mod invitation;
mod list;
mod menu;
mod message;
mod pieces;
pub(super) mod remote;
mod widgets;

use std::collections::HashSet;
use std::sync::Arc;

use axum::extract::{FromRequest, Path, Query, Request, State};
use axum::http::Method;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use maud::{Html, html};
use serde::Deserialize;
use serde_json::{Value, json};
use telegraph_interface::opening::recovery::recovery_command;
use telegraph_interface::response::row::ConversationRow;
use telegraph_interface::text::language::phrase;
use telegraph_interface::view::online::Online;
use telegraph_interface::view::timeline::{Position, Timeline};

use crate::app::{App, Open};
use crate::failure::{Failure, Outcome};
use crate::invitation::take_over;
pub(super) use crate::view::gate::returning;
pub(super) use crate::view::list::unread;
use crate::view::pieces::Pieces;
use crate::visitor::Visitor;
use crate::visitor::watched::{Place, Watched};

/// Parameters of any part. The page posts them, because proxies write URLs to their logs.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Parameters {
    way: Option<gate::Purpose>,
    whom: String,
    /// Number of a message.
    at: Option<u64>,
    /// Whether a conversation begins at its first unread message.
    unread: bool,
    /// Whether the messages of a user are shown who is not accepted.
    reveal: bool,
    query: String,
    /// Operator's link or code, and managers' addresses for an invitation link.
    code: String,
    address: String,
    /// Places of the chosen group and skin tone of emoji.
    group: usize,
    tone: usize,
    /// Ids of the pieces that the page has.
    known: Option<Vec<String>>,
}

impl<S: Send + Sync> FromRequest<S> for Parameters {
    type Rejection = Response;

    async fn from_request(request: Request, state: &S) -> Result<Self, Response> {
        Ok(match *request.method() {
            Method::POST => {
                Json::from_request(request, state).await.map_err(|it| it.into_response())?.0
            }
            _ => Query::try_from_uri(request.uri()).map_err(|it| it.into_response())?.0,
        })
    }
}

pub(super) async fn root(State(app): State<Arc<App>>, it: Parameters) -> Outcome<Html> {
    if let Some(link) = take_over(&app.profile) {
        app.set_invitation(Some(link));
    }
    let stage = app.current();
    let Some(online) = stage.open() else {
        return Ok(gate::form(&app, &stage, &*app.options.lock().await, it.way));
    };
    open(&app, &online, app.lock_after_ms()).await
}

/// Returns the unlocked page. A new recovery code takes its place until the user confirms it.
pub(super) async fn open(app: &App, online: &Online, lock_after_ms: u128) -> Outcome<Html> {
    Ok(match online.client.internal().kept_recovery_code().await? {
        Some(code) => {
            let command = recovery_command(&online.client, None).await;
            gate::recovery_code(&code, &command, lock_after_ms)
        }
        None => frame::render(&online.client, lock_after_ms, remote::push_offer(app)).await?,
    })
}

pub(super) async fn list(
    State(app): State<Arc<App>>,
    Open(online): Open,
    visitor: Option<Extension<Visitor>>,
    it: Parameters,
) -> Outcome<Response> {
    watched(&app, visitor).send_modify(|place| place.whom.clone_from(&it.whom));
    Ok(render_list(&app, &online, &it.whom).await?.answer(it.known.as_deref()))
}

pub(super) async fn conversation(
    State(app): State<Arc<App>>,
    Open(online): Open,
    visitor: Option<Extension<Visitor>>,
    mut it: Parameters,
) -> Outcome<Response> {
    if let (Some(number), "") = (it.at, &*it.whom) {
        it.whom = online.messenger.message(number).await?.with.to_string();
    }
    let place = Place { whom: it.whom, at: it.at, reveal: it.reveal, query: it.query };
    watched(&app, visitor).send_replace(place.clone());
    let start = if it.unread { Position::Unread } else { Position::End };
    Ok(render_conversation(&online, &place, start).await?.answer(it.known.as_deref()))
}

/// Returns the digests of what a page would get if it asked again. A part that fails has none.
pub(super) async fn digests(app: &App, online: &Online, watched: &Watched) -> Value {
    let place = watched.borrow().clone();
    let list = render_list(app, online, &place.whom).await;
    let conversation = render_conversation(online, &place, Position::End).await;
    let [list, conversation] = [list, conversation].map(|it| Some(it.ok()?.digest()));
    json!({ "list": list, "conversation": conversation })
}

fn watched(app: &App, visitor: Option<Extension<Visitor>>) -> Watched {
    visitor.as_ref().map_or(&app.watched, |it| &it.shared.watched).clone()
}

async fn render_list(app: &App, online: &Online, whom: &str) -> Outcome<Pieces> {
    let (mut all, own) = (online.conversations().await?, online.client.link().await?.username);
    // A conversation that was just begun has nothing yet by which the store would list it.
    if !all.iter().any(|row| row.whom() == whom) {
        let begun = online.messenger.conversation(whom).await;
        all.extend(begun.map(|it| ConversationRow::of(&online.messenger, &it)));
    }
    Ok(Pieces::new(vec![
        html! { div #list data-unread=(unread(&all)) { (list::conversations(online, &all)) } },
        html! { div #people { (list::people(online, &all, own.as_str())) } },
        html! { div #warnings {
            @if let Some(link) = app.invitation().and_then(|it| it.invitation()) {
                (invitation::banner(&link, &all))
            }
            (list::warnings(online))
        } },
    ]))
}

/// `start` holds unless the place names a message.
async fn render_conversation(online: &Online, place: &Place, start: Position) -> Outcome<Pieces> {
    let position = place.at.map_or(start, Position::Message);
    let timeline = Timeline::load(&online.messenger, &place.whom, position, place.reveal).await?;
    Ok(conversation::render(online, &timeline, &place.query))
}

pub(super) async fn dialog(
    State(app): State<Arc<App>>,
    Open(online): Open,
    Path(name): Path<String>,
    it: Parameters,
) -> Outcome<Html> {
    let message = || online.messenger.message(it.at.unwrap_or(0));
    Ok(match &*name {
        "begin" => contact::begin(&online).await?,
        "invite" => invitation::make(&online, &it.code, &it.address).await?,
        "contact" => contact::settings(&online, &it.whom).await?,
        "verify" => contact::verification(&online, &it.whom).await?,
        "others" => list::others(&online, &online.conversations().await?),
        "search" => list::search(&it.whom),
        "hits" => list::hits(&online, it.whom, &it.query, it.at).await?,
        "message" => menu::actions(&(&message().await?).into()),
        "details" => menu::details(&message().await?),
        "delete" => menu::deletion(&(&message().await?).into()),
        "enlarge" => menu::picture(&(&message().await?).into()),
        "forward" => menu::forward(&(&message().await?).into(), &recipients(&online).await?),
        "emoji" => emoji::picker(it.at, it.tone),
        "emoji-grid" => emoji::grid(&it.query, it.group, it.tone),
        "attach" => frame::attach(&it.whom),
        "settings" => account::settings(&app, &online).await?,
        "account" => account::account(&app, &online).await?,
        "sessions" => account::sessions(&online).await?,
        "browsers" => remote::browsers(&app, None)?,
        "quit" => account::quit(&app, &online).await?,
        "help" => help::render(),
        _ => return Err(Failure::of(phrase!("error-usage"))),
    })
}

/// Returns those with a conversation, then the other contacts and the user's own notes.
async fn recipients(online: &Online) -> Outcome<Vec<ConversationRow>> {
    let (mut all, own) = (online.conversations().await?, online.client.link().await?.username);
    let contacts = online.messenger.contacts().await?;
    let contacts = contacts.iter().map(|it| ConversationRow::of(&online.messenger, it));
    let notes = ConversationRow {
        username: Some(own.to_string()),
        standing: "you".into(),
        ..Default::default()
    };
    all.extend(contacts.chain([notes]));
    let mut seen = HashSet::new();
    all.retain(|it| it.is_accepted() && it.username.clone().is_some_and(|name| seen.insert(name)));
    Ok(all)
}
