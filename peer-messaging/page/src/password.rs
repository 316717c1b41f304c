//! Change of the password in an open page, local or remote.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use serde::Deserialize;
use telegraph_interface::text::language::{phrase, t};
use telegraph_proto::rest::Secret;
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::password::Password;

use crate::app::{App, Open};
use crate::entry;
use crate::failure::{Failure, Outcome};

/// The page shows the last two fields only after the refusal `error-key-shared`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NewPassword {
    pub(super) old: Secret,
    pub(super) new: Secret,
    /// Recovery code, for a new key.
    code: Option<Secret>,
    #[serde(default)]
    keep_key: bool,
}

/// Answers the local page with a notice.
pub(super) async fn change_locally(
    State(app): State<Arc<App>>,
    Open(online): Open,
    Json(form): Json<NewPassword>,
) -> Outcome<String> {
    Box::pin(change(app, &online.client, form, None)).await?;
    Ok(t!("password-changed"))
}

/// Changes the password, and the key if another device may have it. `browser` is the name of the
/// remote browser that asks.
pub(super) async fn change(
    app: Arc<App>,
    client: &Client,
    form: NewPassword,
    browser: Option<String>,
) -> Outcome {
    let old = Password::new(&form.old.0)?;
    let new = Password::new(&form.new.0)?;
    let changed = match form.keep_key {
        true => Box::pin(client.change_password_keeping_key(&old, &new)).await,
        false => Box::pin(client.change_password(&old, &new)).await,
    };
    let is_key_shared = changed.as_ref().is_err_and(ClientError::is_key_shared);
    let Some(code) = form.code.filter(|it| is_key_shared && !it.0.is_empty()) else {
        return changed.map_err(Failure::from);
    };
    if app.is_hosted {
        return Err(Failure::of(phrase!("error-key-in-use")));
    }

    let username = client.whoami().await?.username.ok_or(ClientError::NoAccount)?;
    let password = form.new;
    // The page loses its client on the way, and may drop this request. The change has to go on.
    let replacing =
        async move { entry::replace_key(&app, username, password, code, browser).await };
    tokio::spawn(replacing).await.unwrap_or(Err(ClientError::Stopped)).map_err(Failure::from)
}
