//! Way back into the page for a browser whose credential has ended with an earlier process.
//!
//! A browser that has seen the open page keeps a key. That key opens nothing: it only permits to
//! try the password, which the other users of this machine thus cannot.

use std::sync::Arc;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Json, Router};
use raft_core_base::disk::RealDisk;
use serde::Deserialize;
use serde_json::json;
use sha2::{Digest, Sha256};
use telegraph_proto::rest::Secret;
use telegraph_sdk::internal::profile::Profile;
use telegraph_sdk::password::Password;

use crate::app::{App, Open};
use crate::failure::Outcome;
use crate::{entry, view};

const KEY_FILE: &str = "page-key";
const KEY_BYTES: usize = 16;

#[derive(Deserialize)]
struct Visit {
    key: Secret,
    password: Option<Secret>,
}

pub(super) fn router(app: Arc<App>) -> Router {
    Router::new().route("/return", post(visit)).with_state(app)
}

/// Answers with the key, or with nothing if the page has another address each time.
pub(super) async fn key(State(app): State<Arc<App>>, Open(_): Open) -> String {
    let create = || {
        let mut bytes = [0; KEY_BYTES];
        getrandom::fill(&mut bytes).ok().filter(|()| has_lasting_address(&app))?;
        let (file, key) = (app.profile.join(KEY_FILE), hex::encode(bytes));
        raft_core_base::disk::replace(&RealDisk, &file, key.as_bytes()).ok().map(|()| key)
    };
    stored_key(&app).or_else(create).unwrap_or_default()
}

/// Answers with the form for the password, and to the right password with a link.
async fn visit(State(app): State<Arc<App>>, Json(visit): Json<Visit>) -> Outcome<Response> {
    // The time that comparing hashes takes reveals nothing of the key.
    let is_known = stored_key(&app).map(Sha256::digest) == Some(Sha256::digest(&visit.key.0));
    let owner = Profile::settings_of(&app.profile).and_then(|it| it.username);
    let Some(owner) = owner.filter(|_| is_known) else {
        return Ok(StatusCode::UNAUTHORIZED.into_response());
    };
    let Some(password) = visit.password else {
        return Ok(view::returning(&app.current(), owner.as_str()).into_response());
    };
    Box::pin(entry::unlock(&app, &Password::new(&password.0)?)).await?;
    Ok(Json(json!({ "link": *app.link.borrow() })).into_response())
}

fn has_lasting_address(app: &App) -> bool {
    app.settings.port != Some(0)
}

fn stored_key(app: &App) -> Option<String> {
    let key = std::fs::read_to_string(app.profile.join(KEY_FILE)).ok();
    key.filter(|it| it.len() == 2 * KEY_BYTES && has_lasting_address(app))
}
