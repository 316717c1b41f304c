//! Commands, replies and states of the typed tier, for a state machine with the usual containers.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use raft_core::{Context, StateMachine};
use raft_core_wire::codec::{self, Json};
use raft_core_wire::schema::{Checksum, StoredForm};
use raft_core_wire::typed_reply::TypedReply;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Map(BTreeMap<String, Vec<u8>>);

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Command {
    Set(String, Vec<u8>),
    Remove { keys: Vec<String>, limit: Option<i64>, mark: char },
    Replace(Map),
}

/// A value of any depth.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Tree {
    Leaf(i64),
    Note(Json<BTreeMap<String, i64>>),
    List(Vec<Tree>),
    Named(BTreeMap<String, Tree>),
}

static CHECKSUM: LazyLock<Checksum> = LazyLock::new(Checksum::for_type::<Tree>);
static FORM: LazyLock<StoredForm> = LazyLock::new(StoredForm::of::<Tree>);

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

pub(crate) fn run(bytes: &[u8]) -> bool {
    read_reply(bytes) | read_tree(bytes)
}

/// Any bytes have a checksum. What a leader accepts within its limits is the same without them,
/// and `dump` writes nothing but JSON for it.
fn read_tree(bytes: &[u8]) -> bool {
    let _ = CHECKSUM.of(bytes);
    let mut json = Vec::new();
    let dumped = FORM.write_json(&mut &*bytes, &mut json);
    let Some(Ok(tree)) = codec::within_limits(|| codec::decode::<Tree>(bytes)) else {
        return false;
    };
    assert!(dumped.is_err() || serde_json::from_slice::<IgnoredAny>(&json).is_ok());
    assert_eq!(codec::decode::<Tree>(bytes).as_ref(), Ok(&tree));
    let encoded = codec::encode(&tree).expect("a decoded tree is encodable");
    assert_eq!(codec::decode::<Tree>(&encoded), Ok(tree));
    true
}

/// A reply is a byte and then the encoding of commands and states, so this reads all three.
fn read_reply(bytes: &[u8]) -> bool {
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
    let replies = commands.map(|command| TypedReply::Reply(command).encode().to_vec());
    let deep = (0..12).fold(tree(), |inner, _| Tree::List(vec![inner]));
    let trees = [tree(), deep].map(|it| codec::encode(&it).expect("a tree is encodable"));
    replies.into_iter().chain(trees).collect()
}

pub(crate) fn tree() -> Tree {
    let note = Tree::Note(Json([("a".into(), 1)].into()));
    Tree::List(vec![Tree::Leaf(-5), Tree::Named([("ñ".into(), note)].into())])
}
