//! The HTTP interface. It has no TLS and no accounts, so keep it on loopback.

use std::time::Duration;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::{Json, Router, routing};
use raft_core::command::KeyedRequest;
use raft_core_host::embedded::Running;
use raft_core_sqlite::{Error, SqliteNode};

use crate::ledger::{self, Outcome, Posting};
use crate::machine::{Command, Ledger};

const TIMEOUT: Duration = Duration::from_secs(5);

type App = Running<SqliteNode<Ledger>>;
type Failure = (StatusCode, String);

pub(crate) fn routes(app: App) -> Router {
    Router::new()
        .route("/postings", routing::post(post))
        .route("/balances/{account}", routing::get(balance))
        .route("/readyz", routing::get(ready))
        .route("/metrics", routing::get(async |app: State<App>| app.metrics()))
        .with_state(app)
}

async fn post(app: State<App>, Json(posting): Json<Posting>) -> Result<Json<Outcome>, Failure> {
    let content = format!("{} {}", posting.amount, posting.account);
    let request = KeyedRequest::new(posting.reference.as_str(), content);
    let answer = app.node().propose_request(request, Command::Post(posting), TIMEOUT).await;
    Ok(Json(answer.map_err(failure)?.value))
}

async fn balance(app: State<App>, Path(account): Path<String>) -> Result<Json<i64>, Failure> {
    let answer = app.node().read(TIMEOUT, move |db| ledger::balance(db, &account)).await;
    Ok(Json(answer.map_err(failure)?.value))
}

async fn ready(app: State<App>) -> Result<(), Failure> {
    app.node().readiness().map_err(|why| (StatusCode::SERVICE_UNAVAILABLE, why))
}

fn failure(error: Error) -> Failure {
    let status = match error {
        _ if error.may_have_happened() => StatusCode::GATEWAY_TIMEOUT,
        _ if error.is_unavailable() => StatusCode::SERVICE_UNAVAILABLE,
        Error::Rejected { .. } | Error::Command(_) => StatusCode::UNPROCESSABLE_ENTITY,
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    };
    (status, error.to_string())
}
