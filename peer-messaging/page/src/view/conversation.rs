//! Open conversation: its heading, its banners, and the messages of its timeline.

use maud::{Html, html};
use telegraph_interface::response::row::ConversationRow;
use telegraph_interface::text::language::t;
use telegraph_interface::text::time::timer;
use telegraph_interface::view::online::Online;
use telegraph_interface::view::online::availability::Availability;
use telegraph_interface::view::timeline::{Timeline, title};

use crate::view::message;
use crate::view::pieces::Pieces;
use crate::view::widgets::{avatar, decision, icon, names, next_try, presence, time, tool};

pub(super) fn render(online: &Online, timeline: &Timeline, query: &str) -> Pieces {
    let with = &timeline.conversation;
    let state = serde_json::json!({
        "whom": with.whom(),
        "isDeleted": with.deleted && with.standing != "blocked",
        "draft": with.draft,
        "firstUnread": timeline.first_unread,
        "unreadPlace": timeline.first_unread.map(|it| timeline.order.place(it)),
        "hasOlder": timeline.has_older,
        "hasNewer": timeline.has_newer,
        "canWrite": with.standing != "blocked" && with.username.is_some() && !timeline.is_concealed,
    });
    let above = html! {
        div #heading data-state=(state) { (heading(online, with, timeline.path)) }
        div #standing { (standing(timeline)) }
    };
    let messages = html! {
        ol #messages {
            @if !timeline.has_older && !timeline.is_concealed {
                li #beginning .empty { small { (beginning(with)) } }
            }
            @for (index, row) in timeline.messages.iter().enumerate() {
                (message::render(row, timeline, query))
                @if timeline.key_changes_after(index) {
                    li #key-change .divider.bad[!timeline.is_key_change_signed()] {
                        (timeline.key_change())
                    }
                }
            }
        }
    };
    let below = html! {
        div #jumps {
            @if let Some(number) = timeline.first_unread {
                button #to-unread data-do="jump" data-at=(number) { "↑ " (t!("ui-first-unread")) }
            }
            button #to-end data-do="end" {
                "↓ " (t!("ui-latest")) " "
                @if with.unread > 0 { span .badge { (with.unread) } }
            }
        }
        div #delay { @if let Some(why) = timeline.delay(online.availability(with)) {
            div .banner.row.current {
                p role="alert" { (why) }
                @if let Some(unix_ms) = timeline.next_try_unix_ms() { (next_try(unix_ms)) }
                (decision(&t!("ui-try-now"), "connect", with.whom()))
            }
        } }
    };
    Pieces::new(vec![above, messages, below])
}

fn beginning(with: &ConversationRow) -> String {
    let who = title(with);
    match &*with.standing {
        "you" => t!("ui-notes-note"),
        _ if with.verified => t!("ui-private", who),
        _ => t!("ui-first-contact", who),
    }
}

fn heading(online: &Online, with: &ConversationRow, path: Option<&str>) -> Html {
    let availability = online.availability(with);
    html! {
        (tool("back", &t!("ui-conversations")))
        (avatar(with.whom()))
        div .lines {
            h2 tabindex="-1" { (names(with)) }
            small {
                (presence(online, with))
                @if let Availability::Offline { last_seen_unix_ms: Some(seen) } = availability {
                    span .current { " · " (t!("ui-last-seen")) " " (time(seen, "ago")) }
                }
                @if let Some(path) = path { span #path .current { " · " (t!("path", path)) } }
                @if with.timer_seconds > 0 { " · " (timer(with.timer_seconds)) }
            }
        }
        @if with.standing != "you" {
            button #trust .good[with.verified] data-do="verify" {
                @if with.verified { (icon("verified")) (t!("ui-verified")) }
                @else { (t!("ui-unverified")) }
            }
        }
        (tool("contact", &t!("ui-contact")))
    }
}

fn standing(timeline: &Timeline) -> Html {
    let with = &timeline.conversation;
    let (who, whom) = (title(with), with.whom());
    html! {
        @if with.is_request() || ["ignored", "blocked"].contains(&&*with.standing) {
            div #(with.standing) .banner.row {
                @if with.standing == "blocked" {
                    p { (t!("ui-blocked", who)) }
                    (decision(&t!("ui-unblock"), "unblock", whom))
                } @else {
                    p { (t!("ui-request", who)) }
                    (decision(&t!("ui-accept"), "accept", whom))
                    @if with.is_request() { (decision(&t!("ui-ignore"), "ignore", whom)) }
                    (decision(&t!("ui-block"), "block", whom))
                }
                @if timeline.is_concealed { button data-do="reveal" { (t!("ui-reveal")) } }
            }
        }
        @if with.unconfirmed {
            div #unconfirmed .banner.row {
                p role="alert" { (t!("page-contact-unconfirmed", who)) }
                button data-do="verify" { (t!("ui-compare")) }
            }
        }
        @if let Some(warning) = with.key_warning(&who) {
            div #new-key .banner.row {
                p role="alert" { (warning) }
                button data-do="verify" { (t!("ui-compare")) }
            }
        } @else if timeline.is_gone {
            p #gone .banner role="status" { (t!("contact-gone", who)) }
        } @else if with.awaits_acceptance {
            p .banner { (t!("not-accepted", who)) }
        }
    }
}
