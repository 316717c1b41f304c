//! A replicated notice board. Every member sends each change to its browsers as a server-sent
//! event, and one member removes the expired notices. Its HTTP interface has no TLS and no
//! accounts, so keep that on loopback.
//!
//! ```sh
//! sql_board serve --dev --db board.db --http 127.0.0.1:8000
//! curl -N localhost:8000/events
//! curl localhost:8000/notices -d 'Lunch is at noon'
//! ```

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::sse::{Event, Sse};
use axum::response::{IntoResponse, Response};
use axum::{Json, Router, routing};
use futures_util::{StreamExt as _, stream};
use raft_core_sqlite::changes::{Change, Changes};
use raft_core_sqlite::operator::{self, Running, Settings};
use raft_core_sqlite::{Database, Error, Service};
use tokio::signal::unix::{SignalKind, signal};

const SCHEMA: &str = "
    CREATE TABLE notices (id INTEGER PRIMARY KEY AUTOINCREMENT, text,
        until DEFAULT (unixepoch() + 3600));
    CREATE INDEX by_expiry ON notices (until)";
const BOARD: Service = Service::new("board", &[SCHEMA]).invoked_as("sql_board cluster");

const NOTICES_MAX: i64 = 100;

#[derive(clap::Parser)]
enum Command {
    /// Serve the board until SIGTERM.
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

#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error("the board is full")]
    Full,
    #[error(transparent)]
    Statement(#[from] rusqlite::Error),
    #[error(transparent)]
    Database(#[from] Error),
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let status = match &self {
            Failure::Full => StatusCode::CONFLICT,
            Failure::Database(error) if error.may_have_happened() => StatusCode::GATEWAY_TIMEOUT,
            Failure::Database(error) if error.is_unavailable() => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::INTERNAL_SERVER_ERROR,
        };
        (status, self.to_string()).into_response()
    }
}

async fn post(db: State<Database>, text: String) -> Result<Json<i64>, Failure> {
    let posting = db.write(move |tx| {
        let count: i64 = tx.query_row("SELECT count(*) FROM notices", [], |row| row.get(0))?;
        if count >= NOTICES_MAX {
            return Err(Failure::Full);
        }
        tx.execute("INSERT INTO notices (text) VALUES (?)", [&text])?;
        Ok(tx.last_insert_rowid())
    });
    posting.await.map(Json)
}

async fn list(db: State<Database>) -> Result<Json<Vec<(i64, String)>>, Failure> {
    let reading = db.read(|db| {
        let mut all = db.prepare_cached("SELECT id, text FROM notices ORDER BY id")?;
        all.query_map([], |row| Ok((row.get(0)?, row.get(1)?)))?.collect()
    });
    Ok(Json(reading.await?))
}

/// A browser reads the list at each event `Reread`, of which the first comes at once.
async fn events(running: State<Running<Database>>) -> impl IntoResponse {
    let reread = || Event::default().event("Reread").data("notices");
    let next = move |mut changes: Changes| async move {
        let event = match changes.next().await? {
            Some(Change::Row { key, kind, .. }) => {
                Event::default().event(format!("{kind:?}")).data(key.get::<i64>(0)?.to_string())
            }
            Some(Change::Reread { .. }) => reread(),
            None => return Ok::<_, Error>(None),
        };
        Ok(Some((event, changes)))
    };
    let changes = stream::try_unfold(running.node().changes(["notices"]), next);

    // An open stream would keep the server from stopping.
    let stop = running.until(terminated());
    Sse::new(stream::iter([Ok(reread())]).chain(changes).take_until(stop))
}

async fn remove_expired(db: Database) {
    let mut interval = tokio::time::interval(Duration::from_secs(10));
    loop {
        interval.tick().await;
        if let Err(error) = db.execute("DELETE FROM notices WHERE until < unixepoch()", ()).await {
            tracing::warn!(%error, "failed to remove the expired notices");
        }
    }
}

async fn terminated() {
    if let Ok(mut terminate) = signal(SignalKind::terminate()) {
        terminate.recv().await;
    }
}

async fn serve(running: Running<Database>, http: SocketAddr) -> std::io::Result<()> {
    let db = running.node().clone();
    let _job = db.while_leading(remove_expired);
    let routes = Router::new()
        .route("/notices", routing::get(list).post(post).with_state(db))
        .route("/events", routing::get(events).with_state(running.clone()));

    let listener = tokio::net::TcpListener::bind(http).await?;
    axum::serve(listener, routes).with_graceful_shutdown(running.until(terminated())).await
}

#[tokio::main]
async fn main() -> ExitCode {
    tracing_subscriber::fmt().with_writer(std::io::stderr).log_internal_errors(false).init();
    match BOARD.parse() {
        Command::Serve { db, http, cluster } => {
            BOARD.serve(cluster, db, |running| serve(running, http)).await
        }
        Command::Cluster(command) => BOARD.run(command).await,
    }
}
