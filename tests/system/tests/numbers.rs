//! The hosted service that the nemesis tests: a list of numbers in a table, or in memory if
//! `NEMESIS_STATE` is `memory`. With `NEMESIS_CHANGED_APPLY`, it appends each number twice.
//!
//! `build-release.sh` also builds this file against earlier releases, so it uses only what 0.1.1
//! offers.

#[path = "numbers/node.rs"]
mod node;

use std::collections::HashMap;
use std::process::ExitCode;

use raft_core::query::Queries;
use raft_core::{Context, StateMachine};
use raft_core_host::Host;
use raft_core_host::axum::Router;
use raft_core_host::axum::routing::get;
use raft_core_redb::{MachineError, RedbMachine, RedbQueries, Table};
use serde::{Deserialize, Serialize};

use crate::node::{describe, hurry};

#[derive(Serialize, Deserialize)]
struct Numbers {
    /// By their places, which count from 1.
    list: Table<u64, u64>,
}

#[derive(Serialize, Deserialize)]
enum Command {
    Append(u64),
    Squares,
}

#[derive(Serialize, Deserialize)]
enum Reply {
    Place(u64),
    /// Each process encodes it in another order.
    Squares(HashMap<u64, u64>),
}

#[derive(Serialize, Deserialize)]
enum Query {
    /// So many numbers from the end of the list, with their places.
    Last(u64),
}

fn copies() -> usize {
    if std::env::var_os("NEMESIS_CHANGED_APPLY").is_some() { 2 } else { 1 }
}

fn squares() -> Reply {
    Reply::Squares((0..30).map(|it| (it, it * it)).collect())
}

impl RedbMachine for Numbers {
    type Command = Command;
    type Reply = Reply;

    fn apply(&mut self, command: Command, _: &Context) -> Result<Reply, MachineError> {
        let Command::Append(number) = command else { return Ok(squares()) };
        for _ in 0..copies() {
            self.list.insert(&(self.list.len()? + 1), &number)?;
        }
        Ok(Reply::Place(self.list.len()?))
    }
}

impl RedbQueries for Numbers {
    type Query = Query;
    type Found = Vec<(u64, u64)>;

    fn query(&self, Query::Last(count): Query) -> Result<Self::Found, MachineError> {
        self.list.range(self.list.len()?.saturating_sub(count) + 1..).collect()
    }
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct NumbersInMemory {
    list: Vec<u64>,
}

impl StateMachine for NumbersInMemory {
    type Command = Command;
    type Reply = Reply;

    fn apply(&mut self, command: Command, _: &Context) -> Reply {
        let Command::Append(number) = command else { return squares() };
        self.list.extend(vec![number; copies()]);
        Reply::Place(self.list.len() as u64)
    }
}

impl Queries for NumbersInMemory {
    type Query = Query;
    type Found = Vec<(u64, u64)>;

    fn query(&self, Query::Last(count): Query) -> Self::Found {
        let earlier = self.list.len().saturating_sub(count as usize);
        (1..).zip(self.list.iter().copied()).skip(earlier).collect()
    }
}

fn main() -> ExitCode {
    if std::env::var("NEMESIS_STATE").is_ok_and(|it| it == "memory") {
        return Host::memory::<NumbersInMemory>("numbers")
            .configure(|builder, _| builder.configure(hurry))
            .routes(|node, _| {
                Router::new().route("/node", get(async move || describe(node.node())))
            })
            .run();
    }
    Host::tables::<Numbers>("numbers")
        .configure(|builder, _| builder.configure(hurry))
        .routes(|node, _| Router::new().route("/node", get(async move || describe(node.node()))))
        .run()
}
