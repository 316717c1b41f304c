//! The HTTP interface. It has no TLS and no accounts, so keep it on loopback.

use std::path::PathBuf;
use std::time::Duration;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::{Json, Router, routing};
use raft_core::command::{Handle, KeyedRequest};
use raft_core::error::{CommandError, ProposeError};
use raft_core::{Node, ReadLevel};
use raft_core_host::embedded::Running;

use crate::ledger::{self, Outcome, Posting};
use crate::store::{Command, Store};

const TIMEOUT: Duration = Duration::from_secs(5);

type Failure = (StatusCode, String);
type Answer<T> = Result<Json<T>, Failure>;

#[derive(Clone)]
pub struct App {
    pub db: PathBuf,
    pub running: Running<Node>,
}

pub fn routes(app: App) -> Router {
    Router::new()
        .route("/postings", routing::post(post))
        .route("/balances/{account}", routing::get(balance))
        .route("/readyz", routing::get(ready))
        .route("/metrics", routing::get(async |app: State<App>| app.running.metrics()))
        .with_state(app)
}

async fn post(State(app): State<App>, Json(posting): Json<Posting>) -> Answer<Outcome> {
    let content = format!("{} {}", posting.amount, posting.account);
    let request = KeyedRequest::new(posting.reference.as_str(), content);
    let handle = Handle::<Store>::new(app.running.node().clone());

    match handle.propose_request(request, &Command::Post(posting), TIMEOUT).await {
        Ok(answer) => Ok(Json(answer.value)),
        Err(
            error @ CommandError::Propose(
                ProposeError::KeyReused { .. } | ProposeError::TooLarge { .. },
            ),
        ) => Err((StatusCode::UNPROCESSABLE_ENTITY, error.to_string())),
        Err(error) if error.may_have_happened() => {
            Err((StatusCode::GATEWAY_TIMEOUT, error.to_string()))
        }
        Err(error) => Err(unavailable(error)),
    }
}

async fn balance(State(app): State<App>, Path(account): Path<String>) -> Answer<i64> {
    let node = app.running.node();
    node.wait_for_read(ReadLevel::Linearizable, TIMEOUT).await.map_err(unavailable)?;

    let read = move || ledger::balance(&ledger::open(&app.db)?, &account);
    tokio::task::spawn_blocking(read).await.map_err(unavailable)?.map(Json).map_err(unavailable)
}

async fn ready(State(app): State<App>) -> Result<(), Failure> {
    let readiness = app.running.node().readiness();
    if readiness.is_ready() { Ok(()) } else { Err(unavailable(readiness)) }
}

fn unavailable(why: impl ToString) -> Failure {
    (StatusCode::SERVICE_UNAVAILABLE, why.to_string())
}
