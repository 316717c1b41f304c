//! Lists that lead to a conversation, and the warnings above all of them.

use maud::{Html, html};
use peer_messaging::search::Query;
use serde_json::json;
use telegraph_interface::response::keys::is_lasting;
use telegraph_interface::response::row::{ConversationRow, MessageRow};
use telegraph_interface::text::language::t;
use telegraph_interface::view::online::Online;
use telegraph_interface::view::timeline::{attributed, author, excerpt, shorten};

use crate::failure::{Outcome, wording};
use crate::view::message;
use crate::view::widgets::{avatar, decision, dialog, names, next_try, presence, time};

/// Number of hits on a page, and of requests that stand before the conversations.
const HITS: usize = 30;
const REQUESTS: usize = 5;

pub(super) fn conversations(online: &Online, all: &[ConversationRow]) -> Html {
    let requests = all.iter().filter(|it| it.is_request()).take(REQUESTS);
    let listed: Vec<_> =
        requests.chain(all.iter().filter(|it| !it.is_request() && !it.is_put_away())).collect();
    let count = all.len() - listed.len();
    html! {
        ul { @for it in &listed { li #{ "c" (it.account_id) } { (entry(online, it)) } } }
        @if all.is_empty() { p .empty { (t!("ui-no-conversations")) } }
        @if count > 0 {
            button .entry data-do="others" { small { (t!("ui-others")) " (" (count) ")" } }
        }
    }
}

/// Counts what waits for the user, outside the conversations that are muted or put away.
pub(crate) fn unread(all: &[ConversationRow]) -> u64 {
    all.iter().filter(|it| it.wants_attention()).map(ConversationRow::waiting).sum()
}

fn entry(online: &Online, it: &ConversationRow) -> Html {
    let count = it.waiting();
    let summary = match (&it.draft, &it.last_message) {
        _ if it.is_request() => t!("note-request"),
        _ if it.new_account_id.is_some() => t!("ui-key-changed"),
        (Some(draft), _) => t!("draft", text = shorten(draft)),
        (_, Some(last)) if last.is_own() => attributed(last),
        (_, Some(last)) => excerpt(last),
        _ if it.is_accepted() || it.standing == "stranger" => t!("ui-no-messages"),
        _ => t!("standing", standing = it.standing),
    };
    html! {
        button .entry data-do="open" data-whom=(it.whom())
            data-unread=[(count > 0 && !it.muted).then_some(count)] {
            (avatar(it.whom()))
            span .lines {
                span .who { span { (names(it)) } " " (presence(online, it)) } " "
                small {
                    @if it.unconfirmed { b { (t!("mark-unconfirmed")) } " · " }
                    @if it.pinned { (t!("mark-pinned")) " · " }
                    @if it.muted { (t!("mark-muted")) " · " }
                    bdi { (summary) }
                }
            }
            small .aside {
                @if let Some(last) = &it.last_message { (time(last.composed_unix_ms, "short")) }
                @if count > 0 { span .badge { (count) span .unseen { " " (t!("label-unread")) } } }
            }
        }
    }
}

/// Lists the users who are online and have no conversation yet.
pub(super) fn people(online: &Online, all: &[ConversationRow], own: &str) -> Html {
    let mut people = online.people();
    people.retain(|name| name != own && !all.iter().any(|it| it.whom() == name));
    html! { @if !people.is_empty() { div .current {
        h3 { (t!("ui-people")) }
        ul { @for name in people { li #{ "p-" (name) } {
            button .entry data-post="begin" data-body=(json!({ "whom": name })) {
                (avatar(&name)) span .lines { b { (name) } }
            }
        } } }
    } } }
}

pub(super) fn warnings(online: &Online) -> Html {
    html! {
        @if let Some(outage) = online.outage() {
            div #outage .banner.row.current {
                p role="alert" { (outage) }
                (next_try(outage.next_try_unix_ms))
                button data-post="survey" { (t!("ui-try-now")) }
            }
        }
        @for warning in online.warnings() {
            div .banner.row {
                p role="alert" { (wording(&warning)) }
                @if warning.code == "new-device" || warning.code == "recovered-empty" {
                    button data-do="showImport" { (t!("ui-import")) }
                } @else if warning.code == "unreachable" {
                    button data-do="settings" { (t!("ui-settings")) }
                }
                @if !is_lasting(&warning) { button data-post="dismiss" { (t!("ui-close")) } }
            }
        }
    }
}

pub(super) fn others(online: &Online, all: &[ConversationRow]) -> Html {
    let requests = all.iter().filter(|it| it.is_request()).skip(REQUESTS);
    dialog(
        &t!("ui-others"),
        html! { ul {
            @for it in all.iter().filter(|it| it.is_put_away()).chain(requests) {
                li .bar {
                    (entry(online, it))
                    @if it.standing == "blocked" {
                        (decision(&t!("ui-unblock"), "unblock", it.whom()))
                    }
                }
            }
        } },
    )
}

pub(super) fn search(who: &str) -> Html {
    let title = if who.is_empty() { t!("ui-search") } else { t!("ui-search-with", who) };
    dialog(
        &title,
        html! {
            form .stack role="search" data-do="firstHit" {
                input #query data-whom=(who) aria-label=(title) autocomplete="off" autofocus;
                small { (t!("ui-search-note")) }
            }
            div #hits data-roving=".entry" { small role="status" {} }
        },
    )
}

pub(super) async fn hits(
    online: &Online,
    whom: String,
    query: &str,
    before: Option<u64>,
) -> Outcome<Html> {
    if !query.contains(char::is_alphanumeric) && query.is_ascii() {
        return Ok(html! { div #hits { small role="status" {} } });
    }
    // The last word may be unfinished.
    let text = format!("{query}{}", if query.ends_with(char::is_alphanumeric) { "*" } else { "" });
    let wanted =
        Query { text, with: Some(whom).filter(|it| !it.is_empty()), since_unix_ms: None, before };
    let found = online.messenger.search_in(&online.messenger.order()?, wanted, HITS).await?;
    let rows: Vec<MessageRow> = found.iter().filter(|it| !it.is_stranger).map(Into::into).collect();
    Ok(html! { div #hits {
        small role="status" { (t!("ui-hits", count = rows.len())) }
        ul { @for row in &rows { li #{ "h" (row.number) } {
            button .entry data-do="jump" data-at=(row.number) data-query=(query) {
                span .lines {
                    b { (author(row)) @if row.is_own() { " → " (row.with) } } " "
                    bdi { (message::snippet(row, query)) }
                }
                small { (time(row.composed_unix_ms, "short")) }
            }
        } } }
        @if let Some(last) = found.get(HITS - 1) {
            button data-do="find" data-at=(last.number) { (t!("ui-older")) }
        }
    } })
}
