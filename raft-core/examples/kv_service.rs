//! A small replicated key-value service over HTTP, with its state on disk.
//!
//! It has three members, each a separate process. Every member serves reads and writes.
//! Run it in a clone of the repository:
//!
//! ```text
//! cargo build -p raft-core --example kv_service
//! kv=target/debug/examples/kv_service
//! members=1=127.0.0.1:7001,2=127.0.0.1:7002,3=127.0.0.1:7003
//! $kv --id 1 --data kv/1 --http 127.0.0.1:8001 --members $members --plaintext &
//! $kv --id 2 --data kv/2 --http 127.0.0.1:8002 --members $members --plaintext &
//! $kv --id 3 --data kv/3 --http 127.0.0.1:8003 --members $members --plaintext &
//!
//! curl -i -X PUT -d green 127.0.0.1:8001/kv/colour      # 201; durable on at least two disks
//! curl -i 127.0.0.1:8002/kv/colour                      # linearizable, on any member
//! curl -i '127.0.0.1:8003/kv/colour?max_age_ms=1000'    # at most one second old
//! curl -i '127.0.0.1:8003/kv/colour?local=true'         # local state, not confirmed by others
//! curl 127.0.0.1:8001/status                            # the leader, and the length of the log
//! ```
//!
//! Kill a member, preferably the leader. The others continue, and the member catches up after its
//! restart:
//!
//! ```text
//! kill -9 %1
//! curl -i -X PUT -d blue 127.0.0.1:8002/kv/colour
//! $kv --id 1 --data kv/1 --http 127.0.0.1:8001 --members $members --plaintext &
//! curl -i 127.0.0.1:8001/kv/colour
//! ```
//!
//! Add a fourth member. Only the leader can add it, so send the request to the member that `status`
//! reports as leader:
//!
//! ```text
//! cluster=$(curl -s 127.0.0.1:8001/status | sed 's/.*"cluster":"\([0-9a-f]*\)".*/\1/')
//! $kv --id 4 --data kv/4 --http 127.0.0.1:8004 --members $members,4=127.0.0.1:7004 \
//!     --join $cluster --plaintext &
//! curl -i -X PUT -d 127.0.0.1:7004 127.0.0.1:8002/members/4   # 204; or 421 and the leader
//! curl -i 127.0.0.1:8004/kv/colour
//! ```
//!
//! A change whose reply was lost can be repeated safely under the same `Idempotency-Key`:
//!
//! ```text
//! curl -i -X DELETE -H 'Idempotency-Key: 1' 127.0.0.1:8001/kv/colour   # 204: the key existed
//! curl -i -X DELETE -H 'Idempotency-Key: 1' 127.0.0.1:8002/kv/colour   # 204, and not 404
//! ```
//!
//! `raft-core-client` can also query keys, and propose many changes in one command.
//!
//! Exit code 4 means that the process must not be restarted, because it runs from a copy of its
//! data. Configure the supervisor accordingly (`RestartPreventExitStatus=4` in a systemd unit).
//!
//! All members must be up once to form the cluster; afterwards, two of three suffice. In
//! production, replace `--plaintext` by `--ca`, `--cert`, `--key` and `--server-name`.
//!
//! The files: `command.rs` defines the replicated commands, `store.rs` the state machine,
//! `recent.rs` its changes that are not on disk yet, `callers.rs` the connection limits, `http.rs`
//! the HTTP interface, and `settings.rs` the command line.

#![allow(clippy::print_stdout, reason = "what it listens at is its output")]
#![allow(clippy::print_stderr, reason = "why it ends is for whoever started it")]

mod kv_service {
    pub(crate) mod callers;
    pub(crate) mod command;
    pub(crate) mod http;
    pub(crate) mod recent;
    pub(crate) mod settings;
    pub(crate) mod store;
    pub(crate) mod system;
}

use std::env;
use std::io::IsTerminal as _;
use std::time::Duration;

use anyhow::Context as _;
use clap::Parser as _;
use mimalloc::MiMalloc;
use raft_core::error::{BootstrapError, StartError, StopReason};
use tokio::sync::oneshot;
use tokio::time::timeout;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::fmt;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::util::SubscriberInitExt as _;

use kv_service::callers::Callers;
use kv_service::http::{Service, routes};
use kv_service::settings::Settings;
use kv_service::store::Store;

/// Memory allocated by one thread is often freed by another, which is slow with the system's
/// allocator.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// Exit code for errors that a restart cannot fix. The supervisor must not restart the node.
const FINAL: i32 = 4;

/// Maximum time for requests in progress to finish when the program stops.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum time for the node to stop afterwards. Both fit into a supervisor's usual 30 seconds.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(20);

#[tokio::main]
async fn main() {
    let Err(error) = run().await else { return };
    eprintln!("Error: {error:#}");
    let refused = error.downcast_ref::<StartError>().is_some_and(StartError::is_final);
    let ended = error.downcast_ref::<StopReason>().is_some_and(StopReason::is_final);
    // Returning would drop the runtime, which waits for threads that hang on the disk.
    std::process::exit(if refused || ended { FINAL } else { 1 });
}

async fn run() -> anyhow::Result<()> {
    let filter = env::var("RUST_LOG").unwrap_or_else(|_| "info".to_owned());
    let filter: Targets = filter.parse().context("RUST_LOG")?;
    let colours = std::io::stderr().is_terminal();
    let written = fmt::layer().with_writer(std::io::stderr).with_ansi(colours);
    tracing_subscriber::registry().with(written).with(filter).init();
    let settings = Settings::parse();
    let builder = settings.node()?;
    // Opening the store writes to the disk. If the disk is full, `prepare` frees the space for it.
    builder.prepare()?;
    let (store, reader) = Store::open(&settings.store()?).context("the store")?;
    let node = builder.start_on_disk(store).await?;

    // Install the signal handlers before the program reports that it serves.
    let (mut interrupted, mut terminated) = kv_service::system::stop_signals()?;
    let listener = Callers::listen(settings.http).context("--http")?;
    println!("serving http://{}", listener.local_addr()?);
    let service = Service { node: node.clone(), reader };
    let (stop, stopped) = oneshot::channel::<()>();
    let stopped = async { drop(stopped.await) };
    let serving = axum::serve(listener, routes(service)).with_graceful_shutdown(stopped);
    let mut server = tokio::spawn(serving.into_future());
    // If there is no cluster yet, this waits for all members; otherwise it continues immediately.
    // It ends when the node does.
    let running = async {
        match node.bootstrap().await {
            Ok(()) => Err::<(), _>(anyhow::Error::from(node.stopped().await)),
            Err(BootstrapError::Stopped(reason)) => Err(reason.into()),
            Err(error) => Err(error.into()),
        }
    };

    tokio::select! {
        failed = running => return failed,
        ended = &mut server => anyhow::bail!("the HTTP server ended by itself: {ended:?}"),
        _ = interrupted.recv() => {}
        _ = terminated.recv() => {}
    }
    // Stop the server first, because its requests need the node to finish. Requests that take too
    // long are aborted.
    drop(stop);
    if timeout(DRAIN_TIMEOUT, &mut server).await.is_err() {
        server.abort();
    }
    node.shutdown_within(SHUTDOWN_TIMEOUT).await?;
    Ok(())
}
