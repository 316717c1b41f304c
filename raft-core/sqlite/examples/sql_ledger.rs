//! A replicated ledger that keeps its SQL. Its HTTP interface has no TLS and no accounts, so keep
//! that on loopback.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::{Json, Router, routing};
use raft_core_sqlite::operator::{self, Running, Settings};
use raft_core_sqlite::{Database, Error, Service, sql};
use rusqlite::ffi::SQLITE_CONSTRAINT_UNIQUE;
use tokio::signal::unix::{SignalKind, signal};

const SCHEMA: &str =
    "CREATE TABLE IF NOT EXISTS postings (reference TEXT, account TEXT, amount INTEGER);
     CREATE INDEX IF NOT EXISTS by_account ON postings (account, amount);";
/// A key is forgotten in time, so only this keeps a late repetition from counting twice.
const UNIQUE_REFERENCES: &str = "CREATE UNIQUE INDEX by_reference ON postings (reference)";
const POST: &str = "INSERT INTO postings (reference, account, amount) VALUES (?, ?, ?)";
const BALANCE: &str = "SELECT coalesce(sum(amount), 0) FROM postings WHERE account = ?";
const COVERED: &str =
    "SELECT sum(amount) FROM postings WHERE account = ? GROUP BY account HAVING sum(amount) >= 0";

const LEDGER: Service =
    Service::new("ledger", &[SCHEMA, UNIQUE_REFERENCES]).invoked_as("sql_ledger cluster");

#[derive(clap::Parser)]
enum Command {
    /// Serve the ledger until SIGTERM.
    Serve {
        #[arg(long)]
        db: PathBuf,
        #[arg(long)]
        http: SocketAddr,
        #[command(flatten)]
        cluster: Settings,
    },
    /// Inspect, change, back up and restore the cluster.
    #[command(subcommand)]
    Cluster(operator::Command),
}

#[derive(serde::Deserialize)]
struct Posting {
    /// The caller's name for this posting, under which it may be repeated.
    reference: String,
    account: String,
    amount: i32,
}

type Answer = Result<Json<i64>, (StatusCode, String)>;

async fn post(db: State<Database>, Json(posting): Json<Posting>) -> Answer {
    let Posting { reference, account, amount } = &posting;
    let statements =
        [sql(POST, (reference, account, amount)), sql(COVERED, [account]).expect_rows(1)];
    let outcomes = db.with_key(reference.as_str()).transaction(statements).await;
    outcomes.and_then(|outcomes| outcomes[1].row()).map(Json).map_err(failure)
}

async fn balance(db: State<Database>, Path(account): Path<String>) -> Answer {
    let sum = db.read(move |db| db.query_row(BALANCE, [account], |row| row.get(0))).await;
    sum.map(Json).map_err(failure)
}

fn failure(error: Error) -> (StatusCode, String) {
    let status = match error {
        Error::UnexpectedRows { .. } => return (StatusCode::CONFLICT, "overdrawn".into()),
        _ if error.sqlite_code() == Some(SQLITE_CONSTRAINT_UNIQUE) => {
            return (StatusCode::CONFLICT, "already posted".into());
        }
        _ if error.is_key_reused() => StatusCode::UNPROCESSABLE_ENTITY,
        _ if error.may_have_happened() => StatusCode::GATEWAY_TIMEOUT,
        _ if error.is_unavailable() => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    };
    (status, error.to_string())
}

async fn ready(db: State<Database>) -> Result<(), (StatusCode, String)> {
    db.readiness().map_err(|why| (StatusCode::SERVICE_UNAVAILABLE, why))
}

async fn serve(running: Running<Database>, http: SocketAddr) -> std::io::Result<()> {
    let observed = running.clone();
    let routes = Router::new()
        .route("/postings", routing::post(post))
        .route("/balances/{account}", routing::get(balance))
        .route("/readyz", routing::get(ready))
        .route("/metrics", routing::get(move || async move { observed.metrics() }))
        .with_state(running.node().clone());

    let listener = tokio::net::TcpListener::bind(http).await?;
    let mut terminate = signal(SignalKind::terminate())?;
    let until = running.until(async move { terminate.recv().await });
    axum::serve(listener, routes).with_graceful_shutdown(until).await
}

#[tokio::main]
async fn main() -> ExitCode {
    tracing_subscriber::fmt().with_writer(std::io::stderr).log_internal_errors(false).init();
    match LEDGER.parse() {
        Command::Serve { db, http, cluster } => {
            LEDGER.serve(cluster, db, |running| serve(running, http)).await
        }
        Command::Cluster(command) => LEDGER.run(command).await,
    }
}
