//! Writes the files that only a call of the library makes, so that each release has a program that
//! records them. The types are those of the example `seats`, which restores the import.

use std::error::Error;

use raft_core::testing::assert_replay;
use raft_core::{Context, StateMachine};
use serde::{Deserialize, Serialize};

#[derive(Clone, Default, Serialize, Deserialize)]
struct Seats {
    holders: Vec<String>,
}

#[derive(Serialize, Deserialize)]
enum Command {
    Buy { name: String },
}

#[derive(Serialize, Deserialize)]
enum Reply {
    Seat(usize),
    SoldOut,
    Invalid,
}

impl StateMachine for Seats {
    type Command = Command;
    type Reply = Reply;

    fn apply(&mut self, Command::Buy { name }: Command, _: &Context) -> Reply {
        self.holders.push(name);
        Reply::Seat(self.holders.len() - 1)
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let names = ["alice", "bob"].map(String::from);
    match arguments.as_slice() {
        [action, file] if action == "import" => {
            raft_core::import::state(Seats { holders: names.into() }, file)?;
        }
        [action, file] if action == "replay" => {
            assert_replay::<Seats>(file, &names.map(|name| Command::Buy { name }));
        }
        _ => return Err("usage: library_files import|replay FILE".into()),
    }
    Ok(())
}
