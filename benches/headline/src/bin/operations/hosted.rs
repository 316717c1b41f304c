//! This program as a hosted service with many fields in a command, and a cheap `apply`.

use std::process::ExitCode;

use raft_core::query::Queries;
use raft_core::{Context, StateMachine};
use raft_core_host::Host;
use serde::{Deserialize, Serialize};

/// First argument of a host that refuses unknown fields, as it does by default.
pub(crate) const STRICT: &str = "strict-host";
/// First argument of one that does not look for them.
pub(crate) const LENIENT: &str = "lenient-host";

#[derive(Clone, Default, Serialize, Deserialize)]
struct Basket {
    items: Vec<Item>,
}

#[derive(Clone, Serialize, Deserialize)]
struct Item {
    name: String,
    quantity: u32,
    price: u64,
}

#[derive(Serialize, Deserialize)]
enum Command {
    Replace(Vec<Item>),
}

#[derive(Serialize, Deserialize)]
enum Reply {
    Stored,
}

#[derive(Serialize, Deserialize)]
enum Query {
    Count,
}

impl StateMachine for Basket {
    type Command = Command;
    type Reply = Reply;

    fn apply(&mut self, Command::Replace(items): Command, _: &Context) -> Reply {
        self.items = items;
        Reply::Stored
    }
}

impl Queries for Basket {
    type Query = Query;
    type Found = u64;

    fn query(&self, Query::Count: Query) -> u64 {
        self.items.len() as u64
    }
}

/// Runs the host's command that follows the `role` among the arguments of the process.
pub(crate) fn run(role: &str) -> ExitCode {
    let host = Host::memory::<Basket>("basket");
    let host = if role == LENIENT { host.ignore_unknown_fields() } else { host };
    host.run_with(std::env::args_os().skip(2))
}
