//! Actions for which an unlocked browser has to give the password again.

use std::sync::Arc;

use axum::extract::State;
use axum::{Extension, Json};
use maud::Markup;
use serde::Deserialize;
use telegraph_interface::text::language::t;
use telegraph_interface::view::online::Online;
use telegraph_proto::rest::Secret;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::password::Password;

use crate::app::{App, Open};
use crate::failure::{Failure, Outcome};
use crate::remote::attempt;
use crate::view;
use crate::visitor::Visitor;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NewBrowser {
    browser: String,
    password: Secret,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NewPassword {
    old: Secret,
    new: Secret,
}

/// Answers with a dialog that has a pairing link.
pub(super) async fn pair_browser(
    State(app): State<Arc<App>>,
    visitor: Extension<Visitor>,
    Open(online): Open,
    Json(form): Json<NewBrowser>,
) -> Outcome<Markup> {
    confirm(&app, &visitor, online, &Password::new(&form.password.0)?).await?;
    let pairing = visitor
        .all
        .browsers
        .run(&visitor.id, move |browsers, id| browsers.pair_by(Some(id), &form.browser, None));
    Ok(view::remote::link(&pairing.await.map_err(Failure)?))
}

/// Answers with a notice for the locked page: a new password locks every browser.
pub(super) async fn change_password(
    State(app): State<Arc<App>>,
    visitor: Extension<Visitor>,
    Open(online): Open,
    Json(form): Json<NewPassword>,
) -> Outcome<String> {
    let old = Password::new(&form.old.0)?;
    let new = Password::new(&form.new.0)?;
    confirm(&app, &visitor, online.clone(), &old).await?;
    Box::pin(online.client.change_password(&old, &new)).await?;
    let stored = app.settings.password_file.iter();
    let stored = stored.map(|it| format!(" {}", t!("password-file-outdated", path = it.display())));
    Ok(t!("ui-password-changed") + &String::from_iter(stored))
}

async fn confirm(
    app: &App,
    visitor: &Visitor,
    online: Arc<Online>,
    password: &Password,
) -> Outcome {
    let check = Box::pin(async {
        let access =
            attempt::check_running(online, password).await?.ok_or(ClientError::NotLoggedIn)?;
        // Unlike an unlock, this has lasting effects, which a former password must not have.
        access.online.client.managers().account().await.map_err(ClientError::from)?;
        Ok(access)
    });
    attempt::count(app, visitor, check).await.map(drop)
}
