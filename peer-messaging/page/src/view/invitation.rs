//! Invitation links: the dialog that makes one, and the banner of one that was opened.

use maud::{Html, html};
use serde_json::json;
use telegraph_interface::commands::invitation::invite;
use telegraph_interface::response::row::ConversationRow;
use telegraph_interface::text::language::t;
use telegraph_interface::view::online::Online;
use telegraph_sdk::client::invitation::Invitation;

use crate::failure::{Failure, Outcome};
use crate::view::widgets::{dialog, field, qr_code, submit};

/// Shows a link, or first asks for the operator's link or code if the managers want one.
pub(super) async fn make(online: &Online, code: &str, address: &str) -> Outcome<Html> {
    let addresses: Vec<_> =
        address.split(',').filter(|it| !it.trim().is_empty()).map(String::from).collect();
    let made = invite(&online.client, code, &addresses).await;
    let content = match made.map_err(Failure::from) {
        Ok(invitation) => html! {
            (link(&invitation, code, address))
            @if online.client.is_registration_open() { p { (t!("invite-open")) } }
        },
        Err(Failure(error)) if error.code() == "error-code-needed" && code.is_empty() => html! {
            p { (t!("ui-invite-code-note")) }
            form .stack data-do="makeLink" {
                (field(&t!("ui-invite-code"), "code", "off"))
                (submit(&t!("ui-invite-make")))
            }
        },
        Err(failure) => return Err(failure),
    };
    Ok(dialog(&t!("ui-invite"), content))
}

fn link(invitation: &Invitation, code: &str, address: &str) -> Html {
    let line = format!("telegraph web {invitation}");
    html! {
        p { (t!("invite-advice")) }
        div #invitation .row {
            (qr_code(&invitation.to_string().to_ascii_uppercase()))
            code { (line) }
        }
        button .primary data-do="copy" data-text=(line) autofocus { (t!("ui-copy")) }
        @if invitation.is_local() { p .banner { (t!("ui-invite-local")) } }
        details {
            summary { (t!("ui-invite-more")) }
            form .stack data-do="makeLink" {
                label {
                    (t!("ui-manager"))
                    input name="address" value=(address) autocomplete="off"
                        placeholder=(invitation.managers().join(", "));
                }
                label { (t!("ui-invite-code")) input name="code" value=(code) autocomplete="off"; }
                (submit(&t!("ui-invite-make")))
            }
        }
    }
}

/// Asks the owner of an account before a link adds a contact to it.
pub(super) fn banner(invitation: &Invitation, all: &[ConversationRow]) -> Html {
    let inviter = invitation.inviter();
    let id = inviter.public_key.account_id().to_string();
    let body = json!({ "whom": invitation.to_string() });
    html! { @if !all.iter().any(|it| it.account_id == id && it.is_accepted()) {
        div #invited .banner.row {
            p role="status" { (t!("ui-invited", who = inviter.username)) }
            button data-post="begin" data-body=(body) { (t!("ui-open")) }
            button data-post="decline" { (t!("ui-close")) }
        }
    } }
}
