//! The write buffer against a `BTreeMap`, and against tables without a buffer.

use std::cell::Cell;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::ops::{Bound, RangeBounds as _};
use std::path::Path;

use raft_core::Context;
use raft_core::state_machine::OnDiskStateMachine as _;
use raft_core::testing::Random;
use raft_core_redb::{MachineError, RedbMachine, Store, Table};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::member::{apply, image};

const KEYS: u64 = 150;

thread_local!(static COMPARISONS: Cell<u64> = const { Cell::new(0) });

/// A key that sorts against its bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Falling(u64);

impl Ord for Falling {
    fn cmp(&self, other: &Falling) -> Ordering {
        COMPARISONS.set(COMPARISONS.get() + 1);
        other.0.cmp(&self.0)
    }
}

impl PartialOrd for Falling {
    fn partial_cmp(&self, other: &Falling) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[derive(Serialize, Deserialize)]
struct Maps {
    rising: Table<u64, u64>,
    falling: Table<Falling, u64>,
}

/// Sets or removes a run of keys in both tables.
#[derive(Serialize, Deserialize)]
struct Change {
    keys: std::ops::Range<u64>,
    value: Option<u64>,
    is_undone: bool,
}

impl RedbMachine for Maps {
    type Command = Change;
    /// All that the command has seen.
    type Reply = Vec<Option<u64>>;

    // This gives strict mode without a node.
    const BEGAN_IN_MEMORY: bool = true;

    fn apply(&mut self, change: Change, _: &Context) -> Result<Self::Reply, MachineError> {
        let mut seen = Vec::new();
        for key in change.keys {
            seen.extend(match change.value {
                Some(value) => {
                    [self.rising.insert(&key, &value)?, self.falling.insert(&Falling(key), &value)?]
                        .map(|is_new| Some(is_new.into()))
                }
                None => [self.rising.remove(&key)?, self.falling.remove(&Falling(key))?],
            });
        }
        seen.extend([self.falling.first()?.map(|(_, value)| value), Some(self.rising.len()?)]);
        if change.is_undone { self.rising.refuse("the test wants it") } else { Ok(seen) }
    }
}

fn open(directory: &Path, buffer_bytes: usize) -> Store<Maps> {
    let store = Store::new().directory(directory).write_buffer_bytes(buffer_bytes);
    store.records().unwrap();
    store
}

fn compare<K: Ord + Copy + Debug + Serialize + DeserializeOwned>(
    table: &Table<K, u64>,
    key: fn(u64) -> K,
    model: &BTreeMap<u64, u64>,
    random: &mut Random,
) -> Result<(), MachineError> {
    let model = BTreeMap::from_iter(model.iter().map(|(number, value)| (key(*number), *value)));
    assert_eq!(table.len()?, model.len() as u64);
    let [from, to] = [(); 2].map(|()| {
        let at = key(random.below(KEYS));
        assert_eq!(table.get(&at).unwrap().as_ref(), model.get(&at));
        [Bound::Unbounded, Bound::Included(at), Bound::Excluded(at)][random.below(3) as usize]
    });
    let mut wanted = model.into_iter().filter(|(key, _)| (from, to).contains(key));
    let mut rows = table.range((from, to));
    loop {
        let (row, expected) = match random.below(2) {
            0 => (rows.next(), wanted.next()),
            _ => (rows.next_back(), wanted.next_back()),
        };
        assert_eq!(row.transpose()?, expected, "from {from:?} to {to:?}");
        if expected.is_none() {
            return Ok(());
        }
    }
}

fn change(random: &mut Random, model: &mut BTreeMap<u64, u64>) -> Change {
    let first = random.below(KEYS);
    let keys = first..first + [1, 1, 1, 2, 3, 20][random.below(6) as usize];
    let value = (random.below(2) == 0).then(|| random.below(1 << 40));
    let is_undone = random.below(6) == 0;
    for key in keys.clone().filter(|_| !is_undone) {
        model.remove(&key);
        model.extend(value.map(|value| (key, value)));
    }
    Change { keys, value, is_undone }
}

#[test]
fn buffers_of_all_sizes_give_the_same_rows_replies_checksums_and_images() {
    let batches = std::env::var("BATCHES").map_or(150, |count| count.parse().unwrap());
    for size in [1, 6 << 10, 40 << 10, 1 << 20] {
        let [here, there] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let mut buffered = open(here.path(), size);
        let mut plain = open(there.path(), 0);
        let mut random = Random::new(size as u64);
        let mut model = BTreeMap::new();
        let mut snapshots = Vec::new();
        for _ in 0..batches {
            let before = model.clone();
            let batch =
                Vec::from_iter((0..random.below(4)).map(|_| change(&mut random, &mut model)));
            // A reader keeps its view across a commit.
            let read = buffered.reader().read(|maps| {
                assert_eq!(apply(&mut buffered, &batch)?, apply(&mut plain, &batch)?);
                compare(&maps.rising, u64::from, &before, &mut random)?;
                compare(&maps.falling, Falling, &before, &mut random)
            });
            read.unwrap();
            assert_eq!(buffered.internal().state_checksums(), plain.internal().state_checksums());
            assert_eq!(buffered.records().unwrap(), plain.records().unwrap());
            match random.below(40) {
                0 | 1 => snapshots.push((buffered.snapshot().unwrap(), image(&mut plain))),
                2 => buffered.restore(&mut &*image(&mut plain), &[]).unwrap(),
                3 => {
                    for (write, expected) in snapshots.drain(..) {
                        let mut written = Vec::new();
                        write(&mut written).unwrap();
                        assert_eq!(written, expected);
                    }
                    drop(buffered);
                    buffered = open(here.path(), size);
                }
                _ => {}
            }
        }
        assert_eq!(image(&mut buffered), image(&mut plain));
    }
}

fn set(store: &mut Store<Maps>, keys: std::ops::Range<u64>, value: Option<u64>) {
    apply(store, &[Change { keys, value, is_undone: false }]).unwrap();
}

#[test]
fn removed_rows_do_not_slow_the_search_for_the_first() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = open(directory.path(), 16 << 20);
    set(&mut store, 0..1000, Some(1));
    image(&mut store);
    set(&mut store, 1..1000, None);
    COMPARISONS.set(0);
    assert_eq!(store.reader().read(|it| it.falling.first()).unwrap().value, Some((Falling(0), 1)));
    assert!(COMPARISONS.get() < 50, "{}", COMPARISONS.get());
}

thread_local!(static DECODED: Cell<u64> = const { Cell::new(0) });

/// A value that counts how often it is decoded.
#[derive(Serialize, Deserialize)]
#[serde(from = "String")]
struct Counted(String);

impl From<String> for Counted {
    fn from(text: String) -> Counted {
        DECODED.set(DECODED.get() + u64::from(text == "stored"));
        Counted(text)
    }
}

#[derive(Serialize, Deserialize)]
struct Toggles(Table<u8, Counted>);

impl RedbMachine for Toggles {
    type Command = u8;
    type Reply = bool;

    fn apply(&mut self, key: u8, _: &Context) -> Result<bool, MachineError> {
        Ok(self.0.remove(&key)?.is_none() && self.0.insert(&key, &Counted("stored".into()))?)
    }
}

#[test]
#[cfg_attr(windows, ignore = "the file is locked")]
fn only_a_start_after_a_clean_stop_decodes_no_row() {
    let [stopped, killed] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let open = |directory: &Path, decoded: u64| {
        DECODED.set(0);
        let store = Store::<Toggles>::new().directory(directory);
        store.records().unwrap();
        assert_eq!(DECODED.get(), decoded);
        store
    };
    apply(&mut open(stopped.path(), 0), &[1_u8, 2, 3, 2]).unwrap();
    let mut store = open(stopped.path(), 0);
    std::fs::copy(stopped.path().join("tables.redb"), killed.path().join("tables.redb")).unwrap();
    assert_eq!(
        open(killed.path(), 2).internal().state_checksums(),
        store.internal().state_checksums()
    );
}
