//! The image of raft-core-redb's tables, in strict mode if `kind` is odd. Each part is a table,
//! whose parts are its rows.

use std::cmp::Reverse;

use prost::Message as _;
use raft_core::Context;
use raft_core::state_machine::OnDiskStateMachine as _;
use raft_core_redb::{MachineError, RedbMachine, Store, Table};
use raft_core_wire::codec;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::input::{Input, seed};

#[derive(Serialize, Deserialize)]
struct Tables {
    plain: Table<(String, Option<i64>), String>,
    ranked: Table<Rank, String>,
}

/// Key whose `Ord` is not the order of its serialized form.
#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Rank(Reverse<u32>);

impl RedbMachine for Tables {
    type Command = u32;
    type Reply = bool;

    fn apply(&mut self, rank: u32, _: &Context) -> Result<bool, MachineError> {
        self.ranked.insert(&Rank(Reverse(rank)), &String::new())
    }
}

/// A refused image changes nothing. The rows of an accepted one are in order, are found by their
/// keys, and survive another transfer.
pub(crate) fn run(bytes: &[u8]) -> bool {
    let directory = tempfile::tempdir().expect("there is room for temporary files");
    let mut store = Store::<Tables>::new().directory(directory.path());
    let (image, before) = (build(&Input::read(bytes)), export(&mut store));
    if store.restore(&mut image.as_slice(), &[]).is_err() {
        assert!(export(&mut store) == before, "a refused image has an effect");
        return false;
    }
    let is_strict = image.starts_with(b"tab\x02");
    let read = store.reader().read(|it| check(&it.plain, true).and(check(&it.ranked, is_strict)));
    assert!(read.is_ok(), "accepted rows cannot be read: {:?}", read.err());
    let once = (export(&mut store), store.internal().state_checksums());
    store.restore(&mut once.0.as_slice(), &[]).expect("an image of a state is accepted");
    let again = (export(&mut store), store.internal().state_checksums());
    assert!(again == once, "an image changes on its way");
    true
}

fn check<K: Ord + Serialize + DeserializeOwned>(
    table: &Table<K, String>,
    is_ordered: bool,
) -> Result<(), MachineError> {
    let rows = table.iter().collect::<Result<Vec<_>, _>>()?;
    assert!(!is_ordered || rows.is_sorted_by(|a, b| a.0 < b.0), "keys are out of order");
    for (key, value) in rows {
        assert_eq!(table.get(&key)?, Some(value));
    }
    Ok(())
}

fn export(store: &mut Store<Tables>) -> Vec<u8> {
    let mut image = Vec::new();
    store.snapshot().and_then(|write| write(&mut image)).expect("a state has an image");
    image
}

fn build(input: &Input) -> Vec<u8> {
    let mut image = b"tab".to_vec();
    image.push(1 + (input.kind % 2) as u8);
    image.extend(Tables::VERSION.to_be_bytes());
    image.extend([1, 9].map(u64::to_be_bytes).concat());
    image.extend((input.parts.len() as u32).to_be_bytes());
    for rows in input.parts.iter().map(|part| Input::read(part).parts) {
        image.extend((rows.len() as u64).to_be_bytes());
        for row in rows {
            image.extend((row.len() as u32).to_be_bytes());
            image.extend(row);
        }
    }
    input.damaged(image)
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    fn row(key: impl Serialize) -> Vec<u8> {
        codec::encode(&(key, "value")).expect("a row is encodable")
    }
    let plain = [("a", None), ("a", Some(-300_i64)), ("a\0ñ", Some(1))];
    let tables = [seed(0, plain.map(row)), seed(0, [300_u32, 2, 1].map(row))];
    vec![Input::of(0, &tables).encode_to_vec(), Input::of(1, &tables).damageable(b't')]
}
