//! A ledger in SQLite, with its own runtime, command line, log, signals and HTTP server.

#![allow(clippy::print_stderr, reason = "a program reports its failure there")]

mod ledger;
mod machine;
mod web;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use raft_core_host::embedded::{Error, Operator, OperatorCommand, Settings};
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};

type Store = raft_core_sqlite::Store<machine::Ledger>;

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
    /// Copy the database of a node to a plain one.
    Export { db: PathBuf, plain: PathBuf },
    /// Inspect, change, back up and restore the cluster.
    #[command(subcommand)]
    Cluster(OperatorCommand),
}

async fn run() -> anyhow::Result<ExitCode> {
    let operator = Operator::new("ledger")
        .invoked_as("sqlite_ledger cluster")
        .with_protocol::<Store>()
        .with_trial(async |node, scratch| Ok(Store::start(node, scratch.join("db")).await?));

    match operator.parse() {
        Command::Cluster(command) => return Ok(operator.run(command).await),
        // The first migration creates only what is missing, so it may run on the old data too.
        Command::Import { db, backup } => drop(Store::import(db, 0, backup)?),
        Command::Export { db, plain } => drop(Store::export(db, plain)?),
        Command::Serve { db, http, cluster } => {
            let listener = TcpListener::bind(http).await?;
            let running = operator.start(cluster, |it| Store::start(it, db)).await?;

            let mut terminate = signal(SignalKind::terminate())?;
            axum::serve(listener, web::routes(running.clone()))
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
        eprintln!("sqlite_ledger: {error}");
        error.downcast_ref().map_or(ExitCode::FAILURE, Error::exit_code)
    })
}
