//! Releases of a hosted program with a timer. The second adds an optional field to a command.

use std::collections::HashMap;
use std::marker::PhantomData;
use std::process::ExitCode;

use raft_core::command::codec::{self, Undecodable, Unencodable};
use raft_core::query::Queries;
use raft_core::{Context, StateMachine};
use raft_core_host::Host;
use raft_core_redb::{MachineError, RedbMachine, RedbQueries, Table};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// Arms or disarms a timer that is due at once. The timer disarms itself.
#[derive(Clone, Default, Serialize, Deserialize)]
struct First {
    armed: bool,
    #[serde(default)]
    labels: HashMap<String, u8>,
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Second<const CONVERTS: bool> {
    armed: bool,
    #[serde(default)]
    labels: HashMap<String, u8>,
    tag: Option<String>,
    /// A mistake: the choice of the version overlooks it.
    overlooked: Option<u8>,
}

trait Release: Clone + Default + Serialize + DeserializeOwned + Send + Sync + 'static {
    const VERSION: u32;

    fn first(&self) -> First;

    fn version(&self) -> u32 {
        1
    }

    fn encode(&self, version: u32) -> Result<Option<Vec<u8>>, Unencodable> {
        (version < Self::VERSION).then(|| codec::encode(&self.first())).transpose()
    }

    fn decode(_version: u32, bytes: &[u8]) -> Result<Self, Undecodable> {
        codec::decode(bytes)
    }
}

impl Release for First {
    const VERSION: u32 = 1;

    fn first(&self) -> First {
        self.clone()
    }
}

impl<const CONVERTS: bool> Release for Second<CONVERTS> {
    const VERSION: u32 = 2;

    fn first(&self) -> First {
        First { armed: self.armed, labels: self.labels.clone() }
    }

    fn version(&self) -> u32 {
        if CONVERTS && self.tag.is_none() { 1 } else { 2 }
    }

    fn decode(version: u32, bytes: &[u8]) -> Result<Self, Undecodable> {
        match version {
            1 => codec::decode(bytes).map(|First { armed, labels }| Second {
                armed,
                labels,
                ..Second::default()
            }),
            _ => codec::decode(bytes),
        }
    }
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct Alarm<S, R> {
    armed: S,
    #[serde(skip)]
    release: PhantomData<R>,
}

/// The items that both traits have.
macro_rules! protocol {
    () => {
        type Command = R;
        type Reply = ();

        const VERSION: u32 = R::VERSION;

        fn version_of(command: &R) -> u32 {
            command.version()
        }

        fn encode_command(version: u32, command: &R) -> Result<Option<Vec<u8>>, Unencodable> {
            command.encode(version)
        }

        fn decode_command(version: u32, bytes: &[u8]) -> Result<R, Undecodable> {
            R::decode(version, bytes)
        }
    };
}

impl<R: Release> StateMachine for Alarm<bool, R> {
    protocol!();

    fn apply(&mut self, command: R, _: &Context) {
        self.armed = command.first().armed;
    }

    fn next_wake_up(&self) -> Option<(u64, R)> {
        self.armed.then(|| (1000, R::default()))
    }
}

impl<R: Release> Queries for Alarm<bool, R> {
    type Query = String;
    type Found = bool;

    fn query(&self, _: String) -> bool {
        self.armed
    }
}

impl<R: Release> RedbMachine for Alarm<Table<(), bool>, R> {
    protocol!();

    fn apply(&mut self, command: R, _: &Context) -> Result<(), MachineError> {
        self.armed.insert(&(), &command.first().armed)?;
        Ok(())
    }

    fn next_wake_up(&self) -> Result<Option<(u64, R)>, MachineError> {
        Ok(self.query(String::new())?.then(|| (1000, R::default())))
    }
}

impl<R: Release> RedbQueries for Alarm<Table<(), bool>, R> {
    type Query = String;
    type Found = bool;

    fn query(&self, _: String) -> Result<bool, MachineError> {
        Ok(self.armed.get(&())? == Some(true))
    }
}

pub(crate) fn run(store: &str, release: &str, arguments: &str) -> ExitCode {
    let run = match (store, release) {
        ("memory", "first") => in_memory::<First>,
        ("memory", "second") => in_memory::<Second<true>>,
        ("memory", _) => in_memory::<Second<false>>,
        (_, "first") => in_tables::<First>,
        _ => in_tables::<Second<true>>,
    };
    run(arguments)
}

fn in_memory<R: Release>(arguments: &str) -> ExitCode {
    Host::memory::<Alarm<bool, R>>("notes").run_with(arguments.split_whitespace())
}

fn in_tables<R: Release>(arguments: &str) -> ExitCode {
    Host::tables::<Alarm<Table<(), bool>, R>>("notes").run_with(arguments.split_whitespace())
}
