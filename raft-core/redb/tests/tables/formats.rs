//! Golden bytes. Snapshots and descriptions must be read forever: never edit their records.

use std::fmt::Write as _;

use raft_core::command::codec::Json;
use raft_core::state_machine::OnDiskStateMachine as _;
use raft_core::{Answer, Context, Position};
use raft_core_redb::{MachineError, RedbMachine, Store, Timers};
use redb::{ReadableDatabase as _, ReadableTable as _, TableDefinition, TableHandle as _};

use super::bank::Bank;
use super::member::{apply, assert_names, image};

const PAYMENTS: [(&str, i64); 2] = [("b", -1), ("a\0", 300)];

const IMAGE: &str = "74616201 00000001 0000000000000002 0000000000000008 00000002 \
    0000000000000002 00000005 026100d804 00000003 016201 \
    0000000000000002 00000004 01016201 00000006 02026100d804";

const SCHEMA: &str = "version 1
Reply 1
  -: u64
State 1
  -: struct Bank
    balances: map
      -: struct
        -: string
        -: i64
    journal: map
      -: struct
        -: u64
        -: struct
          -: string
          -: i64
";

/// Table, key and value. Another layout needs another key than `head 1`.
const FILE: &str = "\
0 61010000=026100d804f509d162
0 6200=0162019097a7ef
1 0000000000000001=0101620165d1e5ea
1 0000000000000002=02026100d8043cdd7b1e
about 686561642031=0208020001
about 736368656d61=
records 01=02
";

fn golden() -> Vec<u8> {
    hex::decode(IMAGE.replace(' ', "")).unwrap()
}

#[test]
fn image_description_and_file_are_pinned_byte_for_byte() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = Store::<Bank>::new().directory(directory.path());
    apply(&mut store, &PAYMENTS).unwrap();
    assert_eq!(hex::encode(image(&mut store)), hex::encode(golden()));
    drop(store);
    let database = redb::Database::open(directory.path().join("tables.redb")).unwrap();
    let (open, mut listing) = (database.begin_read().unwrap(), String::new());
    for table in open.list_tables().unwrap() {
        let rows = open.open_table(TableDefinition::<&[u8], &[u8]>::new(table.name())).unwrap();
        for (key, value) in rows.iter().unwrap().map(Result::unwrap) {
            // Only the executable that has written the seal trusts it.
            if key.value() == b"seal" {
                continue;
            }
            let mut value = value.value();
            if key.value() == b"schema" {
                assert_eq!(raft_core::command::codec::decode(value), Ok(SCHEMA));
                value = &[];
            }
            let [key, value] = [key.value(), value].map(hex::encode);
            writeln!(listing, "{} {key}={value}", table.name()).unwrap();
        }
    }
    assert_eq!(listing, FILE);
}

#[test]
fn the_pinned_image_is_read_and_a_garbled_one_changes_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let (mut store, golden) = (Store::<Bank>::new().directory(directory.path()), golden());
    store.restore(&mut &*golden, &[]).unwrap();
    let read = store.reader().read(|bank| bank.balances.get(&"a\0".into())).unwrap();
    assert_eq!(read, Answer { position: Position { term: 2, index: 8 }, value: Some(300) });
    for length in 0..golden.len() {
        assert!(store.restore(&mut &golden[..length], &[]).is_err(), "{length} bytes");
    }
    let longer = [&*golden, &[0]].concat();
    assert_names(store.restore(&mut &*longer, &[]).unwrap_err(), "continues");
    for (at, byte, part) in [
        (3, 3, "newer raft-core-redb"),
        (7, 2, "version 2"),
        (24, 0xff, "decode_state"),
        (36, 0xff, "end of file"),
        (41, 0xff, "cannot be decoded"),
        (72, 1, "two stored keys"),
    ] {
        let mut garbled = golden.clone();
        garbled[at] = byte;
        assert_names(store.restore(&mut &*garbled, &[]).unwrap_err(), part);
    }
    assert_eq!(image(&mut store), golden);
}

#[derive(serde::Serialize, serde::Deserialize)]
struct Alarms {
    due: Timers<Json<u8>>,
}

impl RedbMachine for Alarms {
    type Command = u8;
    type Reply = ();

    fn apply(&mut self, key: u8, _: &Context) -> Result<(), MachineError> {
        self.due.set(Json(key), 300)
    }
}

#[test]
fn timers_and_json_are_pinned_byte_for_byte() {
    let golden = "74616201 00000001 0000000000000002 0000000000000007 00000002 \
        0000000000000001 00000004 0137ac02 0000000000000001 00000004 ac020137";
    let golden = hex::decode(golden.replace(' ', "")).unwrap();
    let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [mut written, mut restored] =
        directories.each_ref().map(|it| Store::<Alarms>::new().directory(it.path()));
    apply(&mut written, &[7_u8]).unwrap();
    assert_eq!(image(&mut written), golden);
    restored.restore(&mut &*golden, &[]).unwrap();
    let read = restored.reader().read(|it| Ok([it.due.get(&Json(7))?, it.due.next()?]));
    assert_eq!(read.unwrap().value, [Some(300); 2]);
}
