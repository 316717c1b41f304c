//! A key-value service on `raft-core-host`, written as a user would write it. This program runs
//! itself with the first argument [`IN_MEMORY`] or [`ON_TABLES`] to be one of its members.

use std::collections::BTreeMap;
use std::process::ExitCode;

use raft_core::query::Queries;
use raft_core::{Context, StateMachine};
use raft_core_host::axum::Router;
use raft_core_host::axum::http::StatusCode;
use raft_core_host::axum::routing::{get, post};
use raft_core_host::{Host, HostBuilder, Service};
use raft_core_redb::{MachineError, RedbMachine, RedbQueries, Table};
use serde::{Deserialize, Serialize};
use serde_json::json;

/// Name of the service, which its certificates contain.
pub(crate) const NAME: &str = "pairs";

pub(crate) const IN_MEMORY: &str = "member-in-memory";
pub(crate) const ON_TABLES: &str = "member-on-tables";

/// Number of rows that wait in the queue.
const QUEUE_ROWS: u64 = 1000;

#[derive(Serialize, Deserialize)]
pub(crate) enum Command {
    Put {
        key: String,
        value: String,
    },
    PutAll(Vec<(String, String)>),
    /// Appends a row to the queue, and removes the first one if the queue is full.
    Enqueue(String),
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Reply {
    Stored,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Query {
    /// Adds up the lengths of all values, which reads every row.
    TotalBytes,
    Get(String),
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Found {
    TotalBytes(usize),
    Value(Option<String>),
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct InMemory {
    pairs: BTreeMap<String, String>,
}

#[derive(Serialize, Deserialize)]
struct OnTables {
    pairs: Table<String, String>,
    queue: Table<u64, String>,
}

impl StateMachine for InMemory {
    type Command = Command;
    type Reply = Reply;

    fn apply(&mut self, command: Command, _: &Context) -> Reply {
        match command {
            Command::Put { key, value } => drop(self.pairs.insert(key, value)),
            Command::PutAll(pairs) => self.pairs.extend(pairs),
            // The queue is measured only on tables.
            Command::Enqueue(_) => {}
        }
        Reply::Stored
    }
}

impl Queries for InMemory {
    type Query = Query;
    type Found = Found;

    fn query(&self, query: Query) -> Found {
        match query {
            Query::TotalBytes => Found::TotalBytes(self.pairs.values().map(String::len).sum()),
            Query::Get(key) => Found::Value(self.pairs.get(&key).cloned()),
        }
    }
}

impl RedbMachine for OnTables {
    type Command = Command;
    type Reply = Reply;

    fn apply(&mut self, command: Command, _: &Context) -> Result<Reply, MachineError> {
        let mut put = |(key, value)| self.pairs.insert(&key, &value).map(drop);
        match command {
            Command::Put { key, value } => put((key, value))?,
            Command::PutAll(pairs) => pairs.into_iter().try_for_each(put)?,
            Command::Enqueue(value) => {
                let first = self.queue.first()?.map_or(0, |(number, _)| number);
                let rows = self.queue.len()?;
                self.queue.insert(&(first + rows), &value)?;
                if rows >= QUEUE_ROWS {
                    self.queue.remove(&first)?;
                }
            }
        }
        Ok(Reply::Stored)
    }
}

impl RedbQueries for OnTables {
    type Query = Query;
    type Found = Found;

    fn query(&self, query: Query) -> Result<Found, MachineError> {
        match query {
            Query::TotalBytes => {
                let lengths = self.pairs.iter().map(|row| Ok(row?.1.len()));
                lengths.sum::<Result<_, _>>().map(Found::TotalBytes)
            }
            Query::Get(key) => self.pairs.get(&key).map(Found::Value),
        }
    }
}

/// Runs a member if the arguments of the process ask for one.
pub(crate) fn run_if_asked() -> Option<ExitCode> {
    match std::env::args_os().nth(1)?.to_str()? {
        IN_MEMORY => Some(run(Host::memory::<InMemory>(NAME))),
        ON_TABLES => Some(run(Host::tables::<OnTables>(NAME))),
        _ => None,
    }
}

fn run<S: Service>(host: HostBuilder<S>) -> ExitCode {
    let with_status = host.public_routes(|node, _| {
        let member = node.node().clone();
        let snapshot = move || async move {
            let taken = member.take_snapshot().await;
            taken.map(drop).map_err(|error| (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))
        };
        let status = move || {
            let it = node.node().status();
            let (id, applied) = (it.node_id, it.applied.index);
            let status =
                json!({"id": id, "leader": it.leader, "term": it.term, "applied": applied});
            std::future::ready(status.to_string())
        };
        Router::new().route("/status", get(status)).route("/snapshot", post(snapshot))
    });
    with_status.run_with(std::env::args_os().skip(2))
}
