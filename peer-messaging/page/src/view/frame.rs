//! Parts of the open page that stay. No update touches the composer.

use maud::{Html, html};
use peer_messaging::MAX_TEXT_BYTES;
use serde_json::json;
use telegraph_interface::text::language::t;
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;

use crate::files::MAX_REMOTE_BYTES;
use crate::view::widgets::{avatar, dialog, display_name, stage, submit, switch, tool};

pub(super) async fn render(
    client: &Client,
    lock_after_ms: u128,
    push_offer: Html,
) -> Result<Html, ClientError> {
    let (own, key) = (
        client.link().await?.username,
        hex::encode(*client.internal().key_for("page-journal").await?),
    );
    let name = client.messenger().await?.display_name()?;
    Ok(html! {
        div #app data-key=(key) data-lock-after=(lock_after_ms) {
            header { h1 .unseen { "Telegraph" } div #warnings {} (offer()) }
            nav aria-label=(t!("ui-conversations")) {
                div .bar {
                    h2 { (t!("ui-conversations")) }
                    (tool("search", &t!("ui-search")))
                    (tool("begin", &t!("ui-begin")))
                }
                (push_offer)
                div #sidebar data-roving=".entry" { div #list {} div #people {} }
                div .bar {
                    button .entry data-do="account" title=(t!("ui-account")) {
                        (avatar(own.as_str()))
                        span .lines { span { b { (own) } (display_name(&name)) } " " small {
                            (t!("ui-account")) @if client.options().hidden { " · " (t!("hidden")) }
                        } }
                    }
                    (tool("settings", &t!("ui-settings")))
                    (tool("help", &t!("ui-help")))
                    (tool("lock", &t!("ui-lock")))
                }
            }
            main {
                div #welcome .empty.stack {
                    p { (t!("ui-choose")) }
                    button .primary data-do="begin" { (t!("ui-begin")) }
                    button data-do="invite" { (t!("ui-invite")) }
                }
                (conversation())
            }
        }
        dialog aria-labelledby="dialog-title" {}
        div #toast role="status" data-copied=(t!("ui-copied")) {}
        div #announcements .unseen role="log" aria-live="polite" aria-relevant="additions" {}
        (templates())
    })
}

fn offer() -> Html {
    html! { div #offer .banner.row hidden data-denied=(t!("ui-denied")) {
        p { (t!("ui-offer")) }
        button .primary data-do="allow" { (t!("ui-offer-yes")) }
        button data-do="refuse" { (t!("ui-offer-no")) }
    } }
}

fn conversation() -> Html {
    html! { div #conversation hidden data-drop=(t!("ui-drop")) {
        div #heading .bar {}
        div #standing {}
        div #scroller tabindex="-1" {
            ol #messages data-roving=".message" aria-label=(t!("ui-messages")) {}
            ol #outbox {}
        }
        div #jumps {}
        div #delay {}
        div #context .bar hidden data-reply=(t!("ui-reply")) data-edit=(t!("ui-edit")) {
            span #context-text {}
            (tool("forget", &t!("ui-cancel")))
        }
        form #composer .bar data-do="send" {
            (tool("attach", &t!("ui-attach")))
            input #files type="file" multiple hidden;
            textarea #text rows="1" dir="auto" autocomplete="off" aria-label=(t!("ui-message"))
                aria-describedby="context-text" placeholder=(t!("ui-message")) enterkeyhint="send"
                data-limit=(MAX_TEXT_BYTES) data-too-long=(t!("ui-too-long")) {}
            (tool("emoji", &t!("ui-emoji")))
            button .primary { (t!("ui-send")) }
        }
    } }
}

/// Returns what the script shows without asking the program.
fn templates() -> Html {
    html! { template #templates {
        li #new .divider.new { (t!("ui-new-messages")) }
        li .message.own { div .bubble {
            p .text dir="auto" {}
            small .meta { (stage("pending")) }
            div .refusal {
                p .bad role="alert" {}
                div .row {
                    (stage("failed"))
                    button data-do="resend" { (t!("ui-retry")) }
                    button data-do="takeBack" { (t!("ui-edit")) }
                    button data-do="discard" { (t!("ui-cancel")) }
                }
            }
        } }
    } }
}

pub(super) fn attach(who: &str) -> Html {
    dialog(
        &t!("ui-attach-to", who),
        html! {
            form .stack data-do="sendFiles" data-body=(json!({ "to": who })) {
                ul #chosen .panel data-remote-limit=(MAX_REMOTE_BYTES) {}
                p #video-warning .banner role="alert" hidden { (t!("ui-video-location")) }
                label {
                    (t!("ui-caption"))
                    input name="caption" dir="auto" autocomplete="off" autofocus;
                }
                (switch(&t!("ui-keep-location"), "keeps_location", false))
                small { (t!("ui-attach-note")) }
                small #local-limit { (t!("ui-local-limit")) }
                small #remote-limit { (t!("ui-remote-limit", count = MAX_REMOTE_BYTES >> 20)) }
                progress hidden aria-label=(t!("ui-attach")) {}
                (submit(&t!("ui-send")))
            }
        },
    )
}
