//! Dialogs about another user.

use maud::{Html, html};
use serde_json::json;
use telegraph_interface::response::reach;
use telegraph_interface::response::row::ConversationRow;
use telegraph_interface::text::escape::on_one_line;
use telegraph_interface::text::language::t;
use telegraph_interface::text::time::duration;
use telegraph_interface::view::online::Online;
use telegraph_interface::view::timeline::title;

use crate::failure::Outcome;
use crate::view::widgets::{button, decision, dialog, field, qr_code, submit, switch};

/// Lifetimes of messages that are offered, in seconds.
const TIMERS: [u32; 6] = [0, 30, 300, 3600, 86_400, 604_800];

pub(super) async fn begin(online: &Online) -> Outcome<Html> {
    let link = online.client.link().await?.to_string();
    Ok(dialog(
        &t!("ui-begin"),
        html! {
            form .stack data-post="begin" {
                label {
                    (t!("ui-whom"))
                    input name="whom" autocomplete="off" autocapitalize="none" required autofocus;
                }
                (submit(&t!("ui-open")))
            }
            button data-post="begin" data-body=(json!({ "whom": link })) { (t!("ui-notes")) }
            button data-do="invite" { (t!("ui-invite")) }
            details {
                summary { (t!("ui-own-link")) }
                div .stack {
                    (qr_code(&link))
                    code { (link) }
                    button data-do="copy" data-text=(link) { (t!("ui-copy")) }
                }
            }
        },
    ))
}

pub(super) async fn settings(online: &Online, whom: &str) -> Outcome<Html> {
    let it = online.messenger.conversation(whom).await?;
    let with = ConversationRow::of(&online.messenger, &it);
    let path = reach::path(&online.messenger, &it.with);
    let settings = json!({ "command": "conversation", "whom": whom });
    let timer = |seconds: u32| json!({ "command": "timer", "username": whom, "seconds": seconds });
    Ok(dialog(
        &title(&with),
        html! {
            @if let Some(name) = &with.display_name {
                p { (t!("mark-display-name", name = on_one_line(name))) }
            }
            @if let Some(path) = path { p { (t!("path-to", path, who = title(&with))) } }
            form .stack data-post="request" data-body=(settings) {
                label {
                    (t!("ui-nickname"))
                    input name="nickname" value=[&with.nickname] autocomplete="off";
                }
                (switch(&t!("ui-pin"), "pin", with.pinned))
                (switch(&t!("ui-mute"), "mute", with.muted))
                (switch(&t!("ui-archive"), "archive", with.archived))
                (submit(&t!("ui-save")))
            }
            @if with.is_accepted() {
                h3 #timer { (t!("ui-timer")) }
                div .row role="group" aria-labelledby="timer" { @for it in TIMERS {
                    button data-post="request" data-body=(timer(it))
                        aria-pressed=(it == with.timer_seconds) {
                        (duration(it).unwrap_or_else(|| t!("off")))
                    }
                } }
            }
            div .row {
                button data-do="searchHere" { (t!("ui-search-here")) }
                @match &*with.standing {
                    "you" => {}
                    "blocked" => (decision(&t!("ui-unblock"), "unblock", whom)),
                    _ => (decision(&t!("ui-block"), "block", whom)),
                }
            }
            details #erasure {
                summary .bad { (t!("ui-delete-conversation")) "…" }
                form .stack data-do="erase" data-body=(json!({ "whom": whom })) {
                    p { (t!("ui-delete-conversation-note")) }
                    (submit(&t!("ui-delete-conversation")))
                }
            }
        },
    ))
}

pub(super) async fn verification(online: &Online, who: &str) -> Outcome<Html> {
    // For a name that is not stored, the next call would pin a key.
    online.messenger.conversation(who).await?;
    let (number, with) = online.messenger.safety_number(who).await?;
    let (digits, verify) = (number.digits(), json!({ "command": "verify", "whom": who }));
    // The mark is for the number on display, even if the key changes meanwhile.
    let mark = json!({ "command": "verify", "whom": who, "number": digits });
    let clear = json!({ "command": "verify", "whom": who, "clear": true });
    online.messenger.mark_key_shown(&with).await?;
    let account = with.new_account_id.map(|it| it.to_string());
    let accept = json!({ "command": "accept-key", "username": who, "account": account });
    Ok(dialog(
        &t!("ui-safety-number", who),
        html! {
            @if with.new_account_id.is_some() { p .banner { (t!("ui-new-key", who)) } }
            p { (t!("ui-verify-note", who)) }
            div .row {
                (qr_code(&digits.replace(' ', "")))
                div .stack {
                    code #digits { (digits) }
                    p #emoji { @for it in number.emoji().chars() { span { (it) } } }
                }
            }
            @if with.is_verified {
                (button(&t!("ui-unverify"), &clear))
            } @else {
                form .stack data-post="request" data-body=(verify) {
                    (field(&t!("ui-their-digits", who), "number", "off"))
                    (submit(&t!("ui-compare")))
                }
                @if with.new_account_id.is_some() { (button(&t!("ui-accept-key"), &accept)) }
                @else { (button(&t!("ui-mark-verified"), &mark)) }
            }
        },
    ))
}
