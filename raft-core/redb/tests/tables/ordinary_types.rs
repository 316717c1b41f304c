//! The table of the guide "Your types": each row as command, reply, state, row and key.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::marker::PhantomData;
use std::net::IpAddr;
use std::panic::catch_unwind;
use std::time::{Duration, SystemTime};

use chrono::{DateTime, FixedOffset, NaiveDate, NaiveDateTime, Utc};
use jiff::{SignedDuration, Timestamp, civil};
use raft_core::command::codec::Json;
use raft_core::testing::{Law, assert_schema};
use raft_core::{Context, StateMachine};
use raft_core_redb::testing::suite;
use raft_core_redb::{MachineError, RedbMachine, Table};
use rust_decimal::Decimal;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;
use time::macros::{date, datetime};
use url::Url;
use uuid::Uuid;

use super::member::{TIMEOUT, assert_names, start, start_in_memory};
use super::process::{child_arguments, start_child};
use super::values::Payment;

/// Declares types that can be keys.
macro_rules! ordered {
    ($($item:item)*) => {$(
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        $item
    )*};
}

ordered! {
    pub(super) struct Price(#[serde(with = "rust_decimal::serde::str")] pub(super) Decimal);

    enum Priority { High = 9, Low = 1, #[serde(skip)] _Local }

    #[serde(rename_all = "camelCase", deny_unknown_fields)]
    struct Renamed { #[serde(default, alias = "old")] some_field: u8, #[serde(skip)] cache: u8 }

    #[serde(tag = "kind")]
    enum Tagged { Card { tip: Option<u64> } }

    #[serde(untagged)]
    enum Untagged { Number(u64), Text(String) }

    struct Flat { #[serde(flatten)] rest: BTreeMap<String, u8> }

    struct Sparse { #[serde(default, skip_serializing_if = "Option::is_none")] note: Option<u8> }

    struct Lopsided { #[serde(skip_serializing)] secret: u8, open: u8 }

    enum Key {
        Plain(i64, String, Option<Vec<u8>>),
        Uuid(Uuid),
        Timestamp(Timestamp, SignedDuration),
        Civil(civil::Date, civil::Time, civil::DateTime),
        Utc(DateTime<Utc>),
        Offset(DateTime<FixedOffset>),
        Naive(NaiveDate, NaiveDateTime),
        Time(time::OffsetDateTime, time::Date),
        Price(Price),
        Url(Url),
        Std(IpAddr, Duration, SystemTime),
        Trees(BTreeMap<u8, BTreeSet<u8>>),
        Custom(Priority, Reverse<u8>),
        Renamed(Renamed),
        Json(Json<(Untagged, Tagged, Flat, Sparse)>),
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Value {
    Key(Key),
    Hashed(HashMap<String, HashSet<u64>>),
    Floats(f32, f64),
    Json(Json<serde_json::Value>),
}

/// Asserts that the guide has a row for a type, and what it says about values and keys.
#[track_caller]
fn assert_listed(name: &str, verdict: &str) {
    let mut rows = include_str!("../../../../docs/library/types.md")
        .lines()
        .filter_map(|it| it.split_once(" |"));
    assert_names(rows.find(|row| row.0.contains(name)).expect(name).1, verdict);
}

fn parsed<T: std::str::FromStr<Err: std::fmt::Debug>>(texts: &str, key: fn(T) -> Key) -> Vec<Key> {
    texts.split(' ').map(|text| key(text.parse().unwrap())).collect()
}

/// Where that is possible, the keys of a type sort otherwise when they are serialized.
fn keys() -> Vec<Key> {
    let times = "2030-01-01T10:00:00Z 2030-01-01T10:00:00.25Z 2030-01-01T11:00:00+05:00";
    let offsets = [datetime!(2030-01-01 10:00 UTC), datetime!(2030-01-01 11:00 +5)];
    let naive = "2030-01-01T10:00:00 +12030-01-01T10:00:00.5";
    let civil = "2030-01-01T10:00:00.5 -000002-01-01T10:00:00 -000001-01-01T10:00:00";
    let json = |number| {
        let flat = Flat { rest: [("a".into(), 1)].into() };
        let parts =
            (Untagged::Number(number), Tagged::Card { tip: None }, flat, Sparse { note: None });
        Key::Json(Json(parts))
    };
    let custom = [(Priority::High, 1), (Priority::Low, 1), (Priority::Low, 2)];
    let rows = [
        ("integers", parsed("-1 300 2", |it| Key::Plain(it, "é\0".into(), Some(vec![0])))),
        ("`uuid::Uuid`", parsed("256 1", |it| Key::Uuid(Uuid::from_u128(it)))),
        ("`Timestamp`", parsed(times, |it: Timestamp| Key::Timestamp(it, it.as_duration()))),
        (
            "`civil::Date`",
            parsed(civil, |it: civil::DateTime| Key::Civil(it.date(), it.time(), it)),
        ),
        ("`DateTime<Utc>`", parsed(times, Key::Utc)),
        ("`DateTime<FixedOffset>`", parsed(times, Key::Offset)),
        ("`NaiveDateTime`", parsed(naive, |it: NaiveDateTime| Key::Naive(it.date(), it))),
        ("`OffsetDateTime`", offsets.map(|it| Key::Time(it, date!(2030 - 01 - 01))).into()),
        ("rust_decimal::serde::str", parsed("9.50 25 100 -3", |it| Key::Price(Price(it)))),
        ("`url::Url`", parsed("https://example.org/ä?a=1 mailto:a@example.org", Key::Url)),
        ("`IpAddr`", parsed("::1 192.0.2.1", |it| Key::Std(it, TIMEOUT, SystemTime::UNIX_EPOCH))),
        ("`BTreeMap`", parsed("200 1", |it| Key::Trees([(it, [it].into())].into()))),
        ("discriminants", custom.map(|(first, then)| Key::Custom(first, Reverse(then))).into()),
        ("`rename_all`", parsed("1 0", |it| Key::Renamed(Renamed { some_field: it, cache: 0 }))),
        ("`Json<T>`", parsed("9 10", json)),
    ];
    rows.iter().for_each(|(name, _)| assert_listed(name, "yes | yes"));
    rows.into_iter().flat_map(|(_, keys)| keys).collect()
}

fn values() -> Vec<Value> {
    let hashed = (0..9).map(|number| (number.to_string(), (0..number).collect())).collect();
    let rows = [("`HashMap`", Value::Hashed(hashed)), ("`f64`", Value::Floats(0.1, f64::INFINITY))];
    rows.iter().for_each(|(name, _)| assert_listed(name, "yes | no"));
    let json = Value::Json(Json(json!({"tags": [null, 1.0715660391465826e-75]})));
    keys().into_iter().map(Value::Key).chain(rows.map(|row| row.1)).chain([json]).collect()
}

#[derive(Clone, Default, Serialize, Deserialize)]
struct List(Vec<Value>);

impl StateMachine for List {
    type Command = Value;
    type Reply = Value;

    fn apply(&mut self, value: Value, _: &Context) -> Value {
        self.0.push(value.clone());
        value
    }
}

#[derive(Serialize, Deserialize)]
struct Tables {
    rows: Table<(Uuid, Duration), Value>,
    keys: Table<(Key, u8), ()>,
}

/// Rows for each key, so that the tree has more than one page.
const COPIES: u8 = 8;

impl RedbMachine for Tables {
    type Command = Value;
    type Reply = Value;

    fn apply(&mut self, value: Value, _: &Context) -> Result<Value, MachineError> {
        let nth = self.rows.len()?;
        let id = (Uuid::from_u64_pair(0, nth / 4 * 200), Duration::from_millis(nth * 300));
        self.rows.insert(&id, &value)?;
        for copy in 0..COPIES {
            if let Value::Key(key) = &value {
                self.keys.insert(&(key.clone(), copy), &())?;
            }
        }
        Ok(value)
    }
}

fn assert_content(tables: &Tables) -> Result<(), MachineError> {
    assert_eq!(Vec::from_iter(tables.rows.iter().map(|row| row.unwrap().1)), values());
    let sorted = Vec::from_iter(BTreeSet::from_iter(keys()));
    for pair in sorted.windows(2) {
        let found = tables.keys.range((pair[0].clone(), COPIES - 1)..=(pair[1].clone(), 0));
        assert_eq!(Vec::from_iter(found.map(|row| row.unwrap().0.0)), pair);
    }
    Ok(())
}

#[tokio::test]
async fn ordinary_types_come_back_as_they_were_and_sort_by_their_order() {
    let [one, other, kept] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    assert_schema::<List>(kept.path().join("list"));
    raft_core_redb::testing::assert_schema::<Tables>(kept.path().join("tables"));
    for round in ["written", "reopened", "from the snapshot"] {
        let list = start_in_memory::<List>(one.path()).await;
        let tables = start::<Tables>(other.path()).await;
        for value in values().into_iter().filter(|_| round == "written") {
            assert_eq!(list.propose(&value, TIMEOUT).await.unwrap().value, value);
            assert_eq!(tables.propose(&value, TIMEOUT).await.unwrap().value, value);
        }
        assert_eq!(list.read(TIMEOUT, |it| it.0.clone()).await.unwrap().value, values());
        tables.read(TIMEOUT, assert_content).await.unwrap();
        assert_eq!(tables.node().status().rebuilds > 0, round == "from the snapshot");
        let unchecked = tables.schema().unwrap().unchecked();
        assert!(unchecked.iter().any(|it| it.path == "State.rows[].1::Json"), "{unchecked:?}");
        for node in [list.node(), tables.node()] {
            node.take_snapshot().await.unwrap();
            node.shutdown().await.unwrap();
        }
        if round == "reopened" {
            std::fs::remove_file(other.path().join("tables.redb")).unwrap();
        }
    }
}

/// A service with `T` deep in its commands, between other fields.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Stateless<T>(PhantomData<T>);

type Takes<T> = Stateless<PhantomData<T>>;

impl<T: Serialize + DeserializeOwned + Send + Sync + 'static> StateMachine for Takes<T> {
    type Command = Result<u8, (DateTime<Utc>, BTreeMap<Uuid, Vec<Option<T>>>, u8)>;
    type Reply = ();

    fn apply(&mut self, _: Self::Command, _: &Context) {}
}

#[test]
fn the_test_kit_names_a_type_that_cannot_be_stored_and_the_remedy() {
    fn refusal<T: Serialize + DeserializeOwned + Send + Sync + 'static>() -> String {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("schema");
        let check = || assert_schema::<Takes<T>>(&file);
        *catch_unwind(check).unwrap_err().downcast().unwrap()
    }
    let place = "Command::Err.1[].1[] needs";
    for (name, message, [part, remedy]) in [
        ("`serde_json::Value`", refusal::<serde_json::Value>(), [place, "`codec::Json`"]),
        ("`tag`", refusal::<Tagged>(), [place, "`codec::Json`"]),
        ("`untagged`", refusal::<Untagged>(), [place, "`codec::Json`"]),
        ("`flatten`", refusal::<Flat>(), [place, "`codec::Json`"]),
        ("plain `Decimal`", refusal::<Decimal>(), [place, "`rust_decimal::serde::str`"]),
        ("`skip_serializing_if`", refusal::<Sparse>(), ["Sparse", "`note` is left out"]),
        ("`skip_serializing`", refusal::<Lopsided>(), ["Lopsided", "by `skip`"]),
        ("before other variants", refusal::<Payment>(), ["`Payment::", "to the end"]),
    ] {
        assert_listed(name, "no | no");
        assert_names(&message, part);
        assert_names(&message, remedy);
    }
}

/// Its commands make only rows that can be stored.
#[derive(Serialize, Deserialize)]
struct Notes(Table<u8, Sparse>);

impl RedbMachine for Notes {
    type Command = u8;
    type Reply = bool;

    fn apply(&mut self, note: u8, _: &Context) -> Result<bool, MachineError> {
        self.0.insert(&note, &Sparse { note: Some(note) })
    }
}

#[tokio::test]
async fn a_node_warns_of_such_types_before_a_value_fails_and_keeps_serving() {
    if let Some(arguments) = child_arguments() {
        tracing_subscriber::fmt().without_time().with_ansi(false).init();
        let [one, other] = ["1", "2"].map(|name| std::path::Path::new(&arguments[0]).join(name));
        let memory = start_in_memory::<Takes<Payment>>(&one).await;
        memory.propose(&Ok(1), TIMEOUT).await.unwrap();
        start::<Notes>(&other).await.propose(&1, TIMEOUT).await.unwrap();
        println!("served");
        return std::future::pending().await;
    }
    let directory = tempfile::tempdir().unwrap();
    let mut child = start_child("a_node_warns_of_such", &[directory.path().to_str().unwrap()]);
    child.says("served", 1).await;
    for part in ["`Payment::Deposit` would be read as another", "Sparse)`, `note` is left out"] {
        assert_names(child.said(" WARN").concat(), part);
    }
    assert_eq!(suite::<Notes>(|_| 1).commands(12).check().unwrap_err().law, Law::Types);
}
