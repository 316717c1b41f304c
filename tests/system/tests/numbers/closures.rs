//! The service of `sqlite.rs` on a `Database`. Each write is a closure that reads the end of the
//! list, so that the members' writes conflict, run again and take turns.

mod node;
mod table;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use clap::Parser;
use raft_core::Position;
use raft_core_sqlite::operator::{self, Running, Settings};
use raft_core_sqlite::{Database, Error, Service, Transaction};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

use crate::node::{describe, hurry};
use crate::table::{
    APPEND, Command, Failure, PAD, Query, Reply, SCHEMA, check_integrity, last, padding, problem,
};

const NUMBERS: Service = Service::new("numbers", &[SCHEMA]).configure(hurry);

const TIMEOUT: Duration = Duration::from_secs(1);

const NEXT_PLACE: &str = "SELECT coalesce(max(rowid), 0) + 1 FROM numbers";

/// The place is read before the insert, so it is wrong unless the transaction is serializable.
fn add(tx: &Transaction<'_>, number: i64) -> Result<Reply, Error> {
    let place = tx.query_row(NEXT_PLACE, [], |row| row.get(0))?;
    tx.execute(APPEND, [number])?;
    tx.execute(PAD, padding(place, number))?;
    Ok(Reply::Place(place))
}

async fn append(db: State<Database>, Json(command): Json<Command>) -> Result<Json<Value>, Failure> {
    let Command::Append(number) = command;
    let key = number.to_string();
    let db = db.with_timeout(TIMEOUT);
    let reply = db.write_once(key.as_str(), &key, move |tx| add(tx, number)).await;

    // A closure's caller learns no position. Only the operator's test looks at that.
    let position = Position::default().to_string();
    Ok(Json(json!({ "value": reply.map_err(failure)?, "position": position })))
}

async fn query(db: State<Database>, Json(query): Json<Query>) -> Result<Json<Value>, Failure> {
    let Query::Last(count) = query;
    let rows = db.with_timeout(TIMEOUT).read(move |db| last(db, count)).await;
    Ok(Json(json!({ "value": rows.map_err(failure)? })))
}

async fn integrity(db: State<Database>) -> Result<Json<Vec<String>>, Failure> {
    db.with_timeout(TIMEOUT).read(check_integrity).await.map(Json).map_err(failure)
}

/// Gives status 500 to an error that no fault explains.
fn failure(error: Error) -> Failure {
    let status = match &error {
        Error::UnreadableRow(_) => StatusCode::INTERNAL_SERVER_ERROR,
        _ if error.may_have_happened() => StatusCode::GATEWAY_TIMEOUT,
        _ if error.is_unavailable() => StatusCode::SERVICE_UNAVAILABLE,
        // On a busy machine, a turn or a read may not end within so short a timeout.
        Error::Limit(_) => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    };
    problem(status, &error.to_string(), error.may_have_happened())
}

#[derive(Parser)]
enum Cli {
    /// Serve the list until SIGTERM.
    Serve {
        #[arg(long)]
        db: PathBuf,
        #[arg(long)]
        http: SocketAddr,
        #[command(flatten)]
        cluster: Settings,
    },
    #[command(flatten)]
    Cluster(operator::Command),
}

async fn serve(running: Running<Database>, http: SocketAddr) -> std::io::Result<()> {
    let routes = Router::new()
        .route("/v1/commands", post(append))
        .route("/v1/queries", post(query))
        .route("/integrity", get(integrity))
        .route("/node", get(async |db: State<Database>| describe(db.node())))
        .with_state(running.node().clone());

    let mut terminate = signal(SignalKind::terminate())?;
    let until = running.until(async move { terminate.recv().await });
    axum::serve(TcpListener::bind(http).await?, routes).with_graceful_shutdown(until).await
}

#[tokio::main]
async fn main() -> ExitCode {
    let (db, http, cluster) = match NUMBERS.parse() {
        Cli::Serve { db, http, cluster } => (db, http, cluster),
        Cli::Cluster(command) => return Box::pin(NUMBERS.run(command)).await,
    };
    tracing_subscriber::fmt().with_env_filter("warn,raft_core=info").with_ansi(false).init();
    Box::pin(NUMBERS.serve(cluster, db, |running| serve(running, http))).await
}
