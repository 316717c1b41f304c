//! The service of `numbers.rs` on SQLite. The host has no gateway for that, so this program answers
//! the same requests itself, without TLS. A number is its own idempotency key.
//!
//! `build-release.sh` also builds this file against earlier releases, so it uses only what 0.2.0
//! offers.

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
use raft_core::command::KeyedRequest;
use raft_core::error::{CommandError, ProposeError};
use raft_core::{Context, NodeBuilder};
use raft_core_host::embedded::{Operator, OperatorCommand, Settings};
use raft_core_sqlite::{Error, SqliteMachine, SqliteNode, Store};
use rusqlite::Transaction;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

use crate::node::{describe, hurry};
use crate::table::{
    APPEND, Command, Failure, PAD, Query, Reply, SCHEMA, check_integrity, last, padding, problem,
};

const TIMEOUT: Duration = Duration::from_secs(1);

struct Numbers;

impl SqliteMachine for Numbers {
    type Command = Command;
    type Reply = Reply;

    const MIGRATIONS: &[&str] = &[SCHEMA];

    fn apply(db: &Transaction, command: Command, _: &Context) -> rusqlite::Result<Reply> {
        let Command::Append(number) = command;
        let place = db.prepare_cached(APPEND)?.insert([number])?;
        db.prepare_cached(PAD)?.execute(padding(place, number))?;
        Ok(Reply::Place(place))
    }
}

type Member = State<SqliteNode<Numbers>>;

async fn append(member: Member, Json(command): Json<Command>) -> Result<Json<Value>, Failure> {
    let Command::Append(number) = command;
    let key = number.to_string();
    let request = KeyedRequest::new(key.as_str(), key.as_str());

    let answer = Box::pin(member.propose_request(request, command, TIMEOUT)).await;
    let answer = answer.map_err(failure)?;
    Ok(Json(json!({ "value": answer.value, "position": answer.position.to_string() })))
}

async fn query(member: Member, Json(query): Json<Query>) -> Result<Json<Value>, Failure> {
    let Query::Last(count) = query;
    let answer = member.read(TIMEOUT, move |db| last(db, count)).await.map_err(failure)?;
    Ok(Json(json!({ "value": answer.value })))
}

async fn integrity(member: Member) -> Result<Json<Vec<String>>, Failure> {
    let answer = member.read(TIMEOUT, check_integrity).await.map_err(failure)?;
    Ok(Json(answer.value))
}

/// Gives status 500 to an error that no fault explains.
fn failure(error: Error) -> Failure {
    let (status, may_have_happened) = match &error {
        Error::Command(CommandError::Propose(ProposeError::KeyReused { .. })) => {
            (StatusCode::INTERNAL_SERVER_ERROR, false)
        }
        Error::Command(CommandError::Propose(error)) => {
            (StatusCode::GATEWAY_TIMEOUT, error.may_have_happened())
        }
        Error::Read(_) | Error::NotMigrated(_) => (StatusCode::SERVICE_UNAVAILABLE, false),
        _ => (StatusCode::INTERNAL_SERVER_ERROR, true),
    };
    problem(status, &error.to_string(), may_have_happened)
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
    Cluster(OperatorCommand),
}

#[tokio::main]
async fn main() -> anyhow::Result<ExitCode> {
    let operator = Operator::new("numbers").with_protocol::<Store<Numbers>>();
    let (db, http, cluster) = match operator.parse() {
        Cli::Serve { db, http, cluster } => (db, http, cluster),
        Cli::Cluster(command) => return Ok(Box::pin(operator.run(command)).await),
    };
    tracing_subscriber::fmt().with_env_filter("warn,raft_core=info").with_ansi(false).init();

    let start = |builder: NodeBuilder| Store::<Numbers>::start(builder.configure(hurry), db);
    let running = Box::pin(operator.start(cluster, start)).await?;
    let routes = Router::new()
        .route("/v1/commands", post(append))
        .route("/v1/queries", post(query))
        .route("/integrity", get(integrity))
        .route("/node", get(async |member: Member| describe(member.node())))
        .with_state(running.node().clone());

    let mut terminate = signal(SignalKind::terminate())?;
    let until = running.until(async move { terminate.recv().await });
    axum::serve(TcpListener::bind(http).await?, routes).with_graceful_shutdown(until).await?;
    Box::pin(running.stop()).await?;
    Ok(ExitCode::SUCCESS)
}
