//! The only place at which a remote browser can try the password.

use std::sync::Arc;

use axum::extract::State;
use axum::{Extension, Json};
use serde::Deserialize;
use serde_json::{Value, json};
use telegraph_interface::text::language::phrase;
use telegraph_interface::view::online::Online;
use telegraph_proto::rest::Secret;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::password::Password;
use telegraph_sdk::profile::vault::Vault;

use crate::app::App;
use crate::browsers::{Browsers, hash};
use crate::entry;
use crate::failure::{Failure, Outcome};
use crate::visitor::Visitor;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Form {
    password: Secret,
}

/// Answers the right password with a credential, and the bearer of a link also with a key.
pub(super) async fn unlock(
    State(app): State<Arc<App>>,
    Extension(visitor): Extension<Visitor>,
    Json(form): Json<Form>,
) -> Outcome<Json<Value>> {
    let (password, browsers) = (Password::new(&form.password.0)?, &visitor.all.browsers);
    let busy = |_| Failure::of(phrase!("error-browser-wait", seconds = 1));
    let _turn = visitor.shared.attempt.try_acquire().map_err(busy)?;
    browsers.run(&visitor.id, Browsers::begin_attempt).await.map_err(Failure)?;
    let checked = Box::pin(check(&app, &password)).await;
    if checked.is_err() {
        browsers.run(&visitor.id, Browsers::revoke_if_exhausted).await.map_err(Failure)?;
    }
    let (online, vault) = checked?;
    let key = browsers.run(&visitor.id, Browsers::accept_attempt).await.map_err(Failure)?;
    let id = key.as_deref().map_or_else(|| visitor.id.clone(), hash);
    let credential = visitor.all.unlock(&id, online, vault).map_err(Failure)?;
    Ok(Json(json!({ "key": key, "credential": credential })))
}

/// Checks the password, and goes online with it if necessary. This never opens the local page.
async fn check(app: &App, password: &Password) -> Result<(Arc<Online>, Vault), ClientError> {
    let options = app.options.lock().await;
    if app.current().online.is_none() {
        Box::pin(entry::start(app, &options, password, true)).await?;
    }
    let online = app.current().online.ok_or(ClientError::Stopped)?;
    // The vault is read first, so a password that is changed meanwhile ends the new credential.
    let vault = online.client.profile().vault()?.ok_or(ClientError::NoAccount)?;
    online.client.check_password(password).await?;
    Ok((online, vault))
}
