//! A ledger in SQLite, with its own runtime, command line, log, signals and HTTP server.

mod ledger;
mod store;
#[cfg(test)]
mod tests;
mod web;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use raft_core_host::embedded::{Error, Operator, OperatorCommand, Settings};
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

use crate::store::Store;
use crate::web::App;

#[derive(Parser)]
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
    /// Turn a database from before replication into a backup.
    Import { db: PathBuf, backup: PathBuf },
    /// Inspect, change, back up and restore the cluster.
    #[command(subcommand)]
    Cluster(OperatorCommand),
}

async fn run() -> anyhow::Result<ExitCode> {
    let operator = Operator::new("ledger").invoked_as("ledger cluster").with_protocol::<Store>();
    // `backups --try-restore` loads a backup into a temporary database.
    let operator = operator.with_trial(async |node, scratch| {
        let store = Store::open(&scratch.join("ledger.db"))?;
        Ok(node.start_on_disk(store).await?)
    });
    match operator.parse() {
        Command::Cluster(command) => return Ok(operator.run(command).await),
        Command::Import { db, backup } => {
            raft_core::import::store(Store::open(&db)?, backup)?;
        }
        Command::Serve { db, http, cluster } => {
            let listener = TcpListener::bind(http).await?;
            let store = Store::open(&db)?;
            let running = operator.start(cluster, |it| it.start_on_disk(store)).await?;

            let mut terminate = signal(SignalKind::terminate())?;
            axum::serve(listener, web::routes(App { db, running: running.clone() }))
                .with_graceful_shutdown(running.until(async move { terminate.recv().await }))
                .await?;
            running.stop().await?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

#[tokio::main]
async fn main() -> ExitCode {
    tracing_subscriber::fmt().with_writer(std::io::stderr).log_internal_errors(false).init();
    run().await.unwrap_or_else(|error| {
        eprintln!("ledger: {error}");
        error.downcast_ref().map_or(ExitCode::FAILURE, Error::exit_code)
    })
}
