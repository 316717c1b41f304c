//! Commands, replies and states of the typed tier, for a state machine with the usual containers.

use std::collections::BTreeMap;

use raft_core::{Context, StateMachine};
use raft_core_types::codec;
use raft_core_types::typed_reply::TypedReply;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Map(BTreeMap<String, Vec<u8>>);

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Command {
    Set(String, Vec<u8>),
    Remove { keys: Vec<String>, limit: Option<i64>, mark: char },
    Replace(Map),
}

impl StateMachine for Map {
    type Command = Command;
    type Reply = usize;

    fn apply(&mut self, command: Command, _: &Context) -> usize {
        match command {
            Command::Set(key, value) => drop(self.0.insert(key, value)),
            Command::Remove { keys, .. } => self.0.retain(|key, _| !keys.contains(key)),
            Command::Replace(map) => *self = map,
        }
        self.0.len()
    }
}

/// A reply is a byte and then the encoding of commands and states, so this reads all three.
pub(crate) fn run(bytes: &[u8]) -> bool {
    let Ok(reply) = TypedReply::<Command>::decode(bytes) else { return false };
    if let TypedReply::Reply(command) = &reply {
        let encoded = codec::encode(command).expect("a decoded command is encodable");
        assert_eq!(Map::decode_command(1, &encoded).as_ref(), Ok(command));
    }
    assert_eq!(TypedReply::decode(&reply.encode()), Ok(reply));
    true
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let commands = [
        Command::Set("key".into(), vec![1, 2]),
        Command::Remove { keys: vec!["a".into(), "b".into()], limit: Some(-5), mark: 'ñ' },
        Command::Replace(Map([("a".into(), vec![1])].into())),
    ];
    commands.map(|command| TypedReply::Reply(command).encode().to_vec()).to_vec()
}
