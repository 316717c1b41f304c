//! Actions for which an unlocked browser has to give the password again.

use std::sync::Arc;

use axum::extract::State;
use axum::{Extension, Json};
use maud::Html;
use serde::Deserialize;
use serde_json::{Value, json};
use telegraph_interface::text::language::{phrase, t};
use telegraph_interface::text::time::parse_duration;
use telegraph_interface::view::online::Online;
use telegraph_proto::rest::Secret;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::password::Password;

use crate::app::{App, Open};
use crate::failure::{Failure, Outcome};
use crate::password::{self, NewPassword};
use crate::remote::attempt;
use crate::routes::{self, Revocation};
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
pub(super) struct OwnSettings {
    display_name: String,
    lock_after: String,
    password: Option<Secret>,
}

/// Answers with a dialog that has a pairing link.
pub(super) async fn pair_browser(
    State(app): State<Arc<App>>,
    visitor: Extension<Visitor>,
    Open(online): Open,
    Json(form): Json<NewBrowser>,
) -> Outcome<Html> {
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
    if online.client.internal().settle_password().await? {
        // The user repeats a change that has taken effect although it was interrupted.
        confirm(&app, &visitor, online, &new).await?;
    } else {
        confirm(&app, &visitor, online.clone(), &old).await?;
        let browser = Some(visitor.browser.name.clone());
        let changed = Box::pin(password::change(app.clone(), &online.client, form, browser)).await;
        changed.map_err(|failure| {
            let is_unsure =
                matches!(failure.0.code(), "error-unavailable" | "error-outcome-unknown");
            if is_unsure { Failure::of(phrase!("error-password-unsure")) } else { failure }
        })?;
    }

    let stored = app.settings.password_file.iter();
    let stored = stored.map(|it| format!(" {}", t!("password-file-outdated", path = it.display())));
    Ok(t!("ui-password-changed") + &String::from_iter(stored))
}

/// Needs the password only for a lock that comes later than before, or never.
pub(super) async fn save_settings(
    State(app): State<Arc<App>>,
    visitor: Extension<Visitor>,
    Open(online): Open,
    Json(new): Json<OwnSettings>,
) -> Outcome<Json<Value>> {
    let seconds =
        parse_duration(&new.lock_after).map_err(|_| Failure::of(phrase!("not-a-duration")))?;
    let before = visitor.lock_after().as_secs();
    if before != 0 && (seconds == 0 || u64::from(seconds) > before) {
        check(&app, &visitor, online.clone(), new.password.as_ref()).await?;
    }

    visitor.record_input();
    let saving = visitor.all.browsers.run(&visitor.id, move |browsers, id| {
        browsers.update(id, |it| it.lock_after_seconds = Some(seconds))
    });
    saving.await.map_err(Failure)?;
    if online.messenger.display_name()? != new.display_name {
        online.messenger.set_display_name(new.display_name).await?;
        app.reload();
    }
    Ok(Json(json!({ "reload": true })))
}

/// Needs the password unless the browser revokes only itself.
pub(super) async fn revoke_browser(
    app: State<Arc<App>>,
    visitor: Extension<Visitor>,
    open: Open,
    form: Json<Revocation>,
) -> Outcome<Json<Value>> {
    if form.with_paired || form.whom != visitor.browser.name {
        check(&app, &visitor, open.0.clone(), form.password.as_ref()).await?;
    }
    routes::revoke_browser(app, open, Some(visitor), form).await
}

/// Checks the password as an unlock does, so that a lost phone can be revoked during an outage.
async fn check(
    app: &App,
    visitor: &Visitor,
    online: Arc<Online>,
    typed: Option<&Secret>,
) -> Outcome {
    let Some(typed) = typed.filter(|it| !it.0.is_empty()) else {
        return Err(Failure::of(phrase!("error-needs-password")));
    };
    let password = Password::new(&typed.0)?;
    let check = Box::pin(async {
        Ok(attempt::check_running(online, &password).await?.ok_or(ClientError::NotLoggedIn)?)
    });
    attempt::count(app, visitor, check).await.map(drop)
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
        access.online.client.internal().confirm_password(password).await?;
        Ok(access)
    });
    attempt::count(app, visitor, check).await.map(drop)
}
