//! A box office in several builds. The first one sells a seat even to an empty name.

use std::path::Path;

use raft_core::command::codec;
use raft_core::error::{ChangedReply, StartError};
use raft_core::membership::Member;
use raft_core::offline::restore::Restore;
use raft_core::{Context, Node, Position, StateMachine};
use raft_core_redb::{MachineError, RedbMachine, RedbNode, Store, Stored, Table};
use serde::{Deserialize, Serialize};

use super::member::{TIMEOUT, UNUSED, alone, fresh_key, start};

pub(super) const SOLD: [&str; 4] = ["a", "", "b", "c"];

pub(super) const BUGGY: u8 = 0;
/// Refuses every empty name.
pub(super) const FIXED: u8 = 1;
/// Refuses it in commands of version 2.
pub(super) const GATED: u8 = 2;
/// Also stores other names than before, which no reply shows.
pub(super) const SHOUTING: u8 = 3;

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Reply {
    Seat(u64),
    Invalid,
}

fn holder(build: u8, name: String, context: &Context) -> Option<String> {
    let checks = if build == GATED { context.version >= 2 } else { build != BUGGY };
    if checks && name.is_empty() {
        return None;
    }
    Some(if build == SHOUTING { name.to_uppercase() } else { name })
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct InMemory<const BUILD: u8, const VERSION: u32 = 1>(pub(super) Vec<String>);

impl<const BUILD: u8, const VERSION: u32> StateMachine for InMemory<BUILD, VERSION> {
    type Command = String;
    type Reply = Reply;

    const VERSION: u32 = VERSION;

    fn apply(&mut self, name: String, context: &Context) -> Reply {
        let Some(name) = holder(BUILD, name, context) else { return Reply::Invalid };
        self.0.push(name);
        Reply::Seat(self.0.len() as u64 - 1)
    }
}

#[derive(Serialize, Deserialize)]
pub(super) struct Office<const BUILD: u8, const VERSION: u32 = 1> {
    holders: Table<u64, String>,
}

impl<const BUILD: u8, const VERSION: u32> RedbMachine for Office<BUILD, VERSION> {
    type Command = String;
    type Reply = Reply;

    const VERSION: u32 = VERSION;

    fn apply(&mut self, name: String, context: &Context) -> Result<Reply, MachineError> {
        let Some(name) = holder(BUILD, name, context) else { return Ok(Reply::Invalid) };
        let seat = self.holders.len()?;
        self.holders.insert(&seat, &name)?;
        Ok(Reply::Seat(seat))
    }
}

/// A name that cannot be read back if it is empty.
#[derive(Clone, Serialize, Deserialize)]
#[serde(try_from = "String")]
struct Name(String);

impl TryFrom<String> for Name {
    type Error = &'static str;

    fn try_from(name: String) -> Result<Name, &'static str> {
        if name.is_empty() { Err("an empty name") } else { Ok(Name(name)) }
    }
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Unreadable(Vec<Name>);

impl StateMachine for Unreadable {
    type Command = String;
    type Reply = ();

    fn apply(&mut self, name: String, _: &Context) {
        self.0.push(Name(name));
    }
}

/// The first build after its move from memory to tables.
#[derive(Serialize, Deserialize)]
pub(super) struct Moved {
    holders: Table<u64, Name>,
}

impl RedbMachine for Moved {
    type Command = String;
    type Reply = Reply;

    const VERSION: u32 = 2;
    const BEGAN_IN_MEMORY: bool = true;

    fn decode_state(_: u32, stored: &mut Stored<'_>) -> Result<Moved, MachineError> {
        let InMemory::<BUGGY>(names) = stored.state()?;
        Ok(Moved { holders: stored.table_from((0..).zip(names.into_iter().map(Name)))? })
    }

    fn apply(&mut self, name: String, _: &Context) -> Result<Reply, MachineError> {
        let seat = self.holders.len()?;
        self.holders.insert(&seat, &Name(name))?;
        Ok(Reply::Seat(seat))
    }
}

/// Returns the positions of the sales.
pub(super) async fn sell(node: &Node, names: &[&str]) -> Vec<Position> {
    let mut positions = Vec::new();
    for name in names {
        let sale = node.propose_once(fresh_key(), codec::encode(name).unwrap(), TIMEOUT);
        positions.push(sale.await.unwrap().position);
    }
    positions
}

pub(super) async fn holders<const BUILD: u8, const VERSION: u32>(
    node: &RedbNode<Office<BUILD, VERSION>>,
) -> Vec<String> {
    let all = node.read(TIMEOUT, |it| it.holders.range(0..).map(|row| Ok(row?.1)).collect());
    all.await.unwrap().value
}

/// Returns a node that has got the fix by a clean restart. Its log no longer leads to its tables.
pub(super) async fn fixed_after_sales(directory: &Path) -> RedbNode<Office<FIXED>> {
    let old = start::<Office<BUGGY>>(directory).await;
    sell(old.node(), &SOLD).await;
    old.shutdown().await.unwrap();
    start(directory).await
}

#[track_caller]
pub(super) fn change_in<T>(started: Result<T, StartError>) -> ChangedReply {
    match started.map(drop) {
        Err(StartError::ChangedReply(change)) => change,
        other => panic!("the start was not refused for a reply: {other:?}"),
    }
}

pub(super) async fn refused<M: RedbMachine>(directory: &Path) -> ChangedReply {
    change_in(Store::<M>::new().start(alone(directory)).await)
}

pub(super) fn as_only_member(data_dir: &Path) -> Restore {
    let members = vec![Member::new(1, UNUSED)];
    Restore { data_dir: data_dir.into(), node_id: 1, members, attempt: 0 }
}
