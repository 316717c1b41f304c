//! Sells the seats of a stadium, in the order of their numbers.

use raft_core::query::Queries;
use raft_core::{Context, StateMachine};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const SEATS: usize = 100_000;
const NAME_BYTES: usize = 100;

#[derive(Clone, Default, Serialize, Deserialize)]
struct Seats {
    holders: Vec<String>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
enum Command {
    Buy { name: String },
}

#[derive(Serialize, Deserialize, JsonSchema)]
enum Reply {
    Seat(usize),
    SoldOut,
    Invalid,
}

#[derive(Serialize, Deserialize, JsonSchema)]
enum Query {
    Holders { from: usize },
}

impl StateMachine for Seats {
    type Command = Command;
    type Reply = Reply;

    fn apply(&mut self, command: Command, _: &Context) -> Reply {
        match command {
            Command::Buy { name } if name.len() > NAME_BYTES => Reply::Invalid,
            Command::Buy { .. } if self.holders.len() == SEATS => Reply::SoldOut,
            Command::Buy { name } => {
                self.holders.push(name);
                Reply::Seat(self.holders.len() - 1)
            }
        }
    }
}

impl Queries for Seats {
    type Query = Query;
    type Found = Vec<String>;

    fn query(&self, Query::Holders { from }: Query) -> Vec<String> {
        self.holders.iter().skip(from).take(1000).cloned().collect()
    }
}

fn main() -> std::process::ExitCode {
    raft_core_host::Host::memory::<Seats>("seats").schemas().run()
}
