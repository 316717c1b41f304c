//! Tables against `BTreeSet`.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, RangeBounds as _};

use raft_core::Context;
use raft_core::testing::Random;
use raft_core_redb::{MachineError, RedbMachine, Store, Table};
use serde::{Deserialize, Serialize};

use super::member::{apply, image};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Key {
    Unit,
    Signed(i8, i64),
    Wide(i128, u128),
    Narrow(i16, i32, u16),
    Text { text: String, then: u64 },
    List(Vec<Option<u8>>, bool),
    Map(BTreeMap<char, ()>, [u8; 2]),
    Nested(Box<Key>),
}

fn key(random: &mut Random) -> Key {
    let numbers = [i64::MIN, -257, -1, 0, 1, 2, 127, 128, 255, 256, i64::MAX];
    let [a, b, c] = [(); 3].map(|()| numbers[random.below(11) as usize]);
    let letters = ['\0', '\u{1}', '\u{2}', 'a', 'é', '😀'];
    let text: String = (0..random.below(3)).map(|_| letters[random.below(6) as usize]).collect();
    match random.below(9) {
        0 => Key::Unit,
        1 => Key::Signed(a as i8, b),
        2 => Key::Wide(a.into(), b as u128),
        3 => Key::Narrow(a as i16, b as i32, c as u16),
        4 => Key::List(text.bytes().map(|byte| byte.checked_sub(1)).collect(), a < 0),
        5 => Key::Map(text.chars().map(|letter| (letter, ())).collect(), [a as u8, b as u8]),
        6 => Key::Nested(Box::new(key(random))),
        _ => Key::Text { text, then: a as u64 },
    }
}

#[derive(Serialize, Deserialize)]
struct Sets(Table<Key, ()>, Table<Key, ()>);

impl RedbMachine for Sets {
    /// Keys for the first table, which then changes places with the second.
    type Command = Vec<Key>;
    type Reply = ();

    fn apply(&mut self, keys: Vec<Key>, _: &Context) -> Result<(), MachineError> {
        let mut model = BTreeSet::new();
        for key in keys {
            assert_eq!(self.0.insert(&key, &())?, model.insert(key));
        }
        compare(&self.0, &model)?;
        std::mem::swap(&mut self.0, &mut self.1);
        Ok(())
    }
}

/// Reads random ranges, also empty and inverted ones, from both ends in turn.
fn compare(table: &Table<Key, ()>, model: &BTreeSet<Key>) -> Result<(), MachineError> {
    assert!(table.iter().map(|row| row.unwrap().0).eq(model.iter().cloned()));
    let mut random = Random::new(2);
    for _ in 0..60 {
        let [from, to] = [(); 2].map(|()| match random.below(5) {
            0 => Bound::Unbounded,
            1 | 2 => Bound::Included(key(&mut random)),
            _ => Bound::Excluded(key(&mut random)),
        });
        let range = (from, to);
        let mut wanted = model.iter().filter(|key| range.contains(*key));
        let mut rows = table.range(range.clone());
        for _ in 0..wanted.clone().count() + 3 {
            let (row, key) = match random.below(2) {
                0 => (rows.next(), wanted.next()),
                _ => (rows.next_back(), wanted.next_back()),
            };
            assert_eq!(row.transpose()?.map(|row| row.0).as_ref(), key, "in {range:?}");
        }
    }
    Ok(())
}

#[test]
fn keys_sort_as_their_derived_order_in_commands_in_reads_and_after_a_snapshot() {
    use raft_core::state_machine::OnDiskStateMachine as _;
    let (directory, mut random) = (tempfile::tempdir().unwrap(), Random::new(1));
    let keys: Vec<Key> = (0..1000).map(|_| key(&mut random)).collect();
    let mut store = Store::<Sets>::new().directory(directory.path());
    apply(&mut store, &[&keys]).unwrap();
    let (model, image) = (BTreeSet::from_iter(keys), image(&mut store));
    for _ in 0..2 {
        let read = store.reader().read(|sets| compare(&sets.1, &model).and(sets.0.is_empty()));
        assert!(read.unwrap().value);
        store.restore(&mut &*image, &[]).unwrap();
    }
}
