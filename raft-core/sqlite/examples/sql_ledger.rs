//! A replicated ledger that keeps its SQL. Its HTTP interface has no TLS and no accounts, so keep
//! that on loopback.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::{Json, Router, routing};
use raft_core_sqlite::operator::{self, Settings};
use raft_core_sqlite::{Database, Error, Service, sql};
use tokio::signal::unix::{SignalKind, signal};

const SCHEMA: &str =
    "CREATE TABLE IF NOT EXISTS postings (reference TEXT, account TEXT, amount INTEGER);
     CREATE INDEX IF NOT EXISTS by_account ON postings (account, amount);";
const POST: &str = "INSERT INTO postings (reference, account, amount) VALUES (?, ?, ?)";
const BALANCE: &str = "SELECT coalesce(sum(amount), 0) FROM postings WHERE account = ?";
const COVERED: &str =
    "SELECT sum(amount) FROM postings WHERE account = ? GROUP BY account HAVING sum(amount) >= 0";

const LEDGER: Service = Service::new("ledger", &[SCHEMA]).invoked_as("sql_ledger cluster");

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
    match error {
        Error::UnexpectedRows { .. } => (StatusCode::CONFLICT, "overdrawn".into()),
        other => (StatusCode::SERVICE_UNAVAILABLE, other.to_string()),
    }
}

#[tokio::main]
async fn main() -> anyhow::Result<ExitCode> {
    tracing_subscriber::fmt().with_writer(std::io::stderr).log_internal_errors(false).init();
    let (db, http, cluster) = match LEDGER.parse() {
        Command::Serve { db, http, cluster } => (db, http, cluster),
        Command::Cluster(command) => return Ok(LEDGER.run(command).await),
    };

    let listener = tokio::net::TcpListener::bind(http).await?;
    let running = LEDGER.start(cluster, db).await?;
    let ready = async |db: State<Database>| {
        db.readiness().map_err(|why| (StatusCode::SERVICE_UNAVAILABLE, why))
    };
    let routes = Router::new()
        .route("/postings", routing::post(post))
        .route("/balances/{account}", routing::get(balance))
        .route("/readyz", routing::get(ready))
        .with_state(running.node().clone());

    let mut terminate = signal(SignalKind::terminate())?;
    let until = running.until(async move { terminate.recv().await });
    axum::serve(listener, routes).with_graceful_shutdown(until).await?;
    running.stop().await?;
    Ok(ExitCode::SUCCESS)
}
