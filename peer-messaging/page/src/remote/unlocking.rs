//! Ways of a remote browser to its credential: unlocking, pairing, and creating the account.

use std::sync::Arc;

use axum::extract::State;
use axum::{Extension, Json};
use maud::Html;
use serde::Deserialize;
use serde_json::{Value, json};
use telegraph_interface::CommandError;
use telegraph_interface::commands::invitation::{explain, parse};
use telegraph_proto::account::Username;
use telegraph_proto::rest::Secret;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::profile::Profile;
use telegraph_sdk::password::Password;

use crate::app::App;
use crate::browsers::hash;
use crate::browsers::record::Enrolment;
use crate::failure::{Failure, Outcome};
use crate::remote::attempt::{self, Refusal};
use crate::visitor::Visitor;
use crate::{entry, view};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Form {
    password: Secret,
    /// Name for the account, if the link creates one.
    username: Option<String>,
}

/// Answers a valid link with its form.
pub(super) async fn form(State(app): State<Arc<App>>, visitor: Extension<Visitor>) -> Html {
    match visitor.browser.enrolment.is_some() && !Profile::has_account(&app.profile) {
        true => view::remote::enrolment(&visitor.browser.username),
        false => view::remote::pairing(),
    }
}

/// Answers the right password with a credential, and the bearer of a link also with a key.
pub(super) async fn unlock(
    State(app): State<Arc<App>>,
    Extension(visitor): Extension<Visitor>,
    Json(form): Json<Form>,
) -> Outcome<Json<Value>> {
    let password = Password::new(&form.password.0)?;
    let check = Box::pin(async {
        if let Some(enrolment) = &visitor.browser.enrolment
            && app.current().online.is_none()
        {
            register(&app, &visitor, enrolment, form).await?;
        }
        attempt::check(&app, &visitor, &password).await
    });
    let (access, key) = attempt::count(&app, &visitor, check).await?;
    let id = key.as_deref().map_or_else(|| visitor.id.clone(), hash);
    let credential = visitor.all.unlock(&id, access.online, access.vault).map_err(Failure)?;
    Ok(Json(json!({ "key": key, "credential": credential })))
}

/// Creates the account, or finishes what an interrupted attempt with this link has begun.
async fn register(
    app: &App,
    visitor: &Visitor,
    enrolment: &Enrolment,
    form: Form,
) -> Result<(), Refusal> {
    let link = parse(&enrolment.invitation.0).map_err(Refusal::Unused)?;
    let username = match Profile::settings_of(&app.profile).and_then(|it| it.username) {
        Some(begun) => begun,
        None => {
            let chosen = form.check_new().map_err(|it| Refusal::Unused(it.into()))?;
            record_beginning(visitor, &chosen, true).await.map_err(Refusal::Unused)?;
            chosen
        }
    };
    let outcome = entry::register_remotely(app, username.to_string(), form.password, &link).await;
    if !Profile::has_account(&app.profile) {
        record_beginning(visitor, &username, false).await.map_err(Refusal::Unchecked)?;
    }
    match outcome {
        // The caller goes on to check the password of the account that exists.
        Ok(()) | Err(ClientError::ProfileTaken(_)) => Ok(()),
        Err(ClientError::WrongPassword) => Err(Refusal::Wrong),
        Err(error) => Err(Refusal::Unchecked(explain(&link, &error))),
    }
}

async fn record_beginning(
    visitor: &Visitor,
    username: &Username,
    has_begun: bool,
) -> Result<(), CommandError> {
    let username = username.to_string();
    let saving = visitor.all.browsers.run(&visitor.id, move |browsers, id| {
        browsers.update(id, |link| {
            link.username = username;
            link.enrolment.iter_mut().for_each(|it| it.has_begun = has_begun);
        })
    });
    saving.await
}

impl Form {
    /// Returns the username, if it and the password are fit for a new account.
    fn check_new(&self) -> Result<Username, ClientError> {
        Password::new(&self.password.0)?.check_new()?;
        Ok(raft_core_base::input::name(self.username.as_deref().unwrap_or_default()).parse()?)
    }
}
