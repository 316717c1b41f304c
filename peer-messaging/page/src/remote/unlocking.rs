//! The only place at which a remote browser can try the password.

use std::sync::Arc;

use axum::extract::State;
use axum::{Extension, Json};
use serde::Deserialize;
use serde_json::{Value, json};
use telegraph_interface::opening::open_profile;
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
    let mut is_guess = true;
    let checked = Box::pin(check(&app, &password, &mut is_guess)).await;
    if checked.is_err() {
        let settle =
            if is_guess { Browsers::revoke_if_exhausted } else { Browsers::refund_attempt };
        browsers.run(&visitor.id, settle).await.map_err(Failure)?;
    }
    let (online, vault) = checked?;
    let key = browsers.run(&visitor.id, Browsers::accept_attempt).await.map_err(Failure)?;
    let id = key.as_deref().map_or_else(|| visitor.id.clone(), hash);
    let credential = visitor.all.unlock(&id, online, vault).map_err(Failure)?;
    Ok(Json(json!({ "key": key, "credential": credential })))
}

/// Checks the password, and goes online with it if necessary. This never opens the local page.
/// Clears `is_guess` if the password was not tested, or if it has opened the profile.
async fn check(
    app: &App,
    password: &Password,
    is_guess: &mut bool,
) -> Result<(Arc<Online>, Vault), ClientError> {
    let options = app.options.lock().await;
    if app.current().online.is_none() {
        let client = open_profile(options.clone()).await.inspect_err(|_| *is_guess = false)?;
        match client.unlock(password).await {
            Ok(()) => *is_guess = false,
            // Finishing a registration yields a recovery code, which only the host shows.
            Err(error @ ClientError::Unconfirmed(_)) => {
                *is_guess = false;
                return Err(error);
            }
            // After the end of a session, the managers may know a newer password.
            Err(ClientError::WrongPassword) => {}
            Err(error) => return Err(error),
        }
        Box::pin(entry::start(app, client, password, true)).await?;
    }
    let online = app.current().online.ok_or(ClientError::Stopped)?;
    // The vault is read first, so a password that is changed meanwhile ends the new credential.
    let vault = online.client.profile().vault()?.ok_or(ClientError::NoAccount)?;
    online.client.check_password(password).await?;
    Ok((online, vault))
}
