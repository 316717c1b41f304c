//! A job queue with leases, on disk, with remote workers. `docs/library/tables.md` shows
//! how to run it.
//!
//! A job can be *worked on* twice, but only the holder of its current lease can complete it. There
//! is no TLS here: every program that reaches a member's port can write.

#![allow(clippy::print_stdout, clippy::print_stderr, reason = "it shows what it does")]

mod job_queue {
    pub(crate) mod queue;
}

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result};
use clap::{Parser, Subcommand};
use raft_core::{Node, membership::Member};
use raft_core_client::query::{QueryClient, ReadLevel::Linearizable};
use raft_core_client::{Client, ClientConfig, TypedClient, discovery::Discovery};
use raft_core_redb::{RedbLead, RedbNode, Store};
use tokio::time::sleep;

pub(crate) use job_queue::queue::{Command, Found, Query, Queue, Reply};

const TIMEOUT: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(100);

/// Well below the time that a lease gets after an outage, so that a lost call does not use it up.
const COMPLETE_TIMEOUT: Duration = Duration::from_secs(4);

#[derive(Parser)]
pub(crate) struct Arguments {
    /// Addresses of all members, separated by commas. The first is the preferred leader.
    #[arg(long, env = "QUEUE_MEMBERS", required = true, value_delimiter = ',')]
    members: Vec<SocketAddr>,
    /// Longest round trip between members. A higher value also suits a busy machine.
    #[arg(long, default_value = "150ms", value_parser = humantime::parse_duration)]
    max_round_trip: Duration,
    #[command(subcommand)]
    role: Role,
}

#[derive(Subcommand)]
enum Role {
    /// Runs the member with this place in the list, from 1, and serves /metrics at an address.
    Member { id: u8, directory: PathBuf, metrics: SocketAddr },
    /// Takes one job after the other, and pretends to work on it.
    Worker { lease_ms: u32, work_ms: u64 },
    /// Adds a job, unless one has this name.
    Submit { name: String },
    /// Shows a job, or counts all.
    Show { name: Option<String> },
}

#[tokio::main]
async fn main() -> Result<()> {
    run(Arguments::parse()).await
}

pub(crate) async fn run(Arguments { members, max_round_trip, role }: Arguments) -> Result<()> {
    match role {
        Role::Member { id, directory, metrics } => {
            serve(&members, id, directory, metrics, max_round_trip).await?
        }
        Role::Worker { lease_ms, work_ms } => {
            let queue = persist(|| connect(&members)).await;
            loop {
                persist(|| work(&queue, lease_ms, work_ms)).await;
            }
        }
        Role::Submit { name } => {
            let (commands, _) = connect(&members).await?;
            let reply = commands.propose(&Command::Submit { name }, TIMEOUT).await?.value;
            anyhow::ensure!(matches!(reply, Reply::Accepted), "choose a shorter name");
        }
        Role::Show { name } => {
            let query = name.map_or(Query::Counts, Query::Job);
            let found = connect(&members).await?.1.query(&query, Linearizable, TIMEOUT).await?;
            println!("{:?}", found.value);
        }
    }
    Ok(())
}

async fn serve(
    all: &[SocketAddr],
    id: u8,
    directory: PathBuf,
    metrics: SocketAddr,
    round_trip: Duration,
) -> Result<()> {
    let own = all.get(usize::from(id).wrapping_sub(1)).context("ID must be a place in the list")?;
    let members = (1..).zip(all).map(|(id, address)| Member::new(id, address.to_string()));
    let builder = Node::builder(id.into()).data_dir(directory).listen(*own).members(members);
    let builder =
        builder.allow_plaintext().max_round_trip(round_trip).leader_priority(u8::from(id == 1));
    let queue = Store::<Queue>::new().with_queries().start(builder).await?;

    let (handle, node) = (queue.clone(), queue.node().clone());
    let _task = queue.while_leading(move |lead| {
        let queue = handle.clone();
        async move { persist(|| announce(&queue, &lead)).await }
    });

    let page = axum::routing::get(move || async move { node.metrics() });
    let listener = tokio::net::TcpListener::bind(metrics).await.context("METRICS")?;
    println!("metrics at http://{}/metrics", listener.local_addr()?);
    tokio::spawn(axum::serve(listener, axum::Router::new().route("/metrics", page)).into_future());

    queue.bootstrap().await?;
    tokio::select! {
        reason = queue.node().stopped() => Err(reason.into()),
        _ = tokio::signal::ctrl_c() => Ok(queue.shutdown().await?),
    }
}

/// Passes results to the outside, at least once. A receiver recognises a repeated one by its
/// position, and a deposed leader by its lower token.
async fn announce(queue: &RedbNode<Queue>, lead: &RedbLead<Queue>) -> Result<()> {
    println!("leading with token {}", lead.token());
    loop {
        let first = queue.read(TIMEOUT, |queue| queue.outbox.first()).await?;
        let Some((at, (name, result))) = first.value else {
            queue.subscribe(Some(first.position)).next().await?;
            continue;
        };
        println!("done {name:?} at {at} with {result:?}, token {}", lead.token());
        lead.propose(&Command::Announced { at }, TIMEOUT).await?;
    }
}

pub(crate) type Remote = (TypedClient<Command, Reply>, QueryClient<Query, Found>);

pub(crate) async fn connect(members: &[SocketAddr]) -> Result<Remote> {
    let discovery = Discovery::fixed(members.iter().map(SocketAddr::to_string));
    let config = ClientConfig { discovery, allow_plaintext: true, ..ClientConfig::default() };
    let client = Client::connect(config, TIMEOUT).await?;
    Ok((TypedClient::new(client.clone(), |_| 1), QueryClient::new(client)))
}

async fn work((commands, queries): &Remote, lease_ms: u32, work_ms: u64) -> Result<()> {
    // A query writes nothing, so idle workers do not fill the log.
    let counts = || queries.query(&Query::Counts, Linearizable, TIMEOUT);
    while let Found::Counts { waiting: 0, .. } = counts().await?.value {
        sleep(PAUSE).await;
    }
    let taken = commands.propose(&Command::Take { lease_ms }, TIMEOUT).await?;
    let Reply::Taken { name, lease } = taken.value else { return Ok(()) };
    println!("Took {name:?} under {lease}");
    sleep(Duration::from_millis(work_ms)).await;
    let complete = Command::Complete { name: name.clone(), lease, result: name.to_uppercase() };
    // The lease outlasts an outage, so the result is still wanted after it.
    let reply = persist(|| commands.propose(&complete, COMPLETE_TIMEOUT)).await;
    println!("{:?} {name:?} under {lease}", reply.value);
    Ok(())
}

/// Repeats an attempt until it succeeds.
pub(crate) async fn persist<T, E: ToString, F>(attempt: impl Fn() -> F) -> T
where
    F: Future<Output = Result<T, E>>,
{
    loop {
        match attempt().await {
            Ok(done) => return done,
            Err(error) => eprintln!("trying again: {}", error.to_string()),
        }
        sleep(PAUSE).await;
    }
}
