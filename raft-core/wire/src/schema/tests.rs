#![allow(dead_code, reason = "many types are only traced")]

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU64;
use std::time::{Duration, SystemTime};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::compare::{Effect, compare};
use super::trace::{layout_of, trace};
use super::*;
use crate::codec;

macro_rules! types {
    ($($item:item)*) => { $(#[derive(Serialize, Deserialize)] $item)* };
}

fn types<C: DeserializeOwned + 'static>(version: u32) -> Types {
    Types::new::<C, (), _>(version, |_, bytes| codec::decode(bytes))
}

fn schema<C: DeserializeOwned + 'static>() -> Schema {
    let schema = types::<C>(1).describe(None);
    assert_eq!(Schema::parse(schema.to_string().as_bytes()).as_ref(), Some(&schema));
    schema
}

fn gaps<T: DeserializeOwned>(is_cautious: bool) -> Vec<String> {
    trace::<T>(is_cautious).gaps("T".into()).into_iter().map(|(path, _)| path).collect()
}

/// Returns the gravest difference.
fn edit<Old: DeserializeOwned, New: DeserializeOwned>() -> Option<(Effect, String)> {
    compare(&layout_of::<Old>(), &layout_of::<New>(), "T").into_iter().rev().max_by_key(|it| it.0)
}

#[track_caller]
fn misread<Old: DeserializeOwned, New: DeserializeOwned>(what: &str) {
    assert_eq!(edit::<Old, New>(), Some((Effect::Misread, what.to_owned())));
}

types! {
    enum Tree<T> { Pair(Box<Tree<T>>, Box<Tree<T>>, T), Many { all: Vec<Tree<T>> }, Leaf(T) }
    struct Two<A, B> { first: A, second: B }
    struct Swapped { second: u64, first: u64 }
    struct Id(u64);
    enum Sum { Add { amount: u64 }, Sub { amount: u64 } }
    enum Longer { Add { amount: u64 }, Sub { amount: u64 }, Clear }
    enum Turned { Sub { amount: u64 }, Add { amount: u64 } }
    enum Noted { Add { amount: u64, note: String }, Sub { amount: u64 } }
}

/// Accepts an address if `MODE` is 0, rejects all text if it is 1, and panics otherwise.
#[derive(Deserialize, PartialEq, Eq, PartialOrd, Ord)]
#[serde(try_from = "String")]
struct Picky<const MODE: u8>;

impl<const MODE: u8> TryFrom<String> for Picky<MODE> {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        assert!(MODE < 2, "invalid text");
        if MODE == 0 && text.contains('@') { Ok(Picky) } else { Err(text) }
    }
}

#[test]
fn the_stored_form_of_a_description_is_pinned() {
    types! {
        struct All {
            #[serde(rename = "a: b", alias = "old")]
            tree: Tree<u8>,
            #[serde(skip)]
            skipped: u8,
            map: HashMap<String, Option<[i16; 3]>>,
        }
    }
    let text = "version 1
Command 1
  -: struct All
    a%3a%%20%b|old: enum Tree#1
      Pair: struct
        -: see Tree#1
        -: see Tree#1
        -: u8
      Many: struct
        all: list
          -: see Tree#1
      Leaf: u8
    map: map
      -: struct
        -: string
        -: option
          -: array3
            -: i16
Reply 1
  -: struct
";
    let own = schema::<All>();
    assert_eq!(own.to_string(), text);
    for at in 0..text.len() {
        for damaged in [text[..at].to_owned(), format!("{}{}", &text[..at], &text[at + 1..])] {
            let Some(read) = Schema::parse(damaged.as_bytes()) else { continue };
            let _ = (own.reads(&read), read.reads(&own), read.check_command(1, &Tree::Leaf(1)));
            let _ = (read.rejects(1, &[0, 2, 1, 2, 1, 1, 0]), read.unchecked());
        }
    }
}

#[test]
fn recursive_generic_and_standard_types_are_traced_whole() {
    types! { #[serde(transparent)] struct Nest(Vec<(Nest, Nest)>); }
    type Standard = (NonZeroU64, IpAddr, SocketAddr, Duration, SystemTime, Result<u8, ()>, u8);
    for is_cautious in [false, true] {
        assert_eq!(gaps::<(Tree<Tree<Id>>, Standard, char)>(is_cautious), [""; 0]);
    }
    assert_eq!(schema::<Nest>().unchecked(), []);
    misread::<Two<Tree<u8>, Tree<u8>>, Two<Tree<u8>, Tree<i8>>>("T.second::Leaf: u8 became i8");
}

#[test]
fn a_type_that_rejects_samples_hides_only_later_elements_of_a_tuple() {
    for is_cautious in [false, true] {
        assert_eq!(gaps::<Two<Picky<1>, Two<Picky<2>, u8>>>(is_cautious), [""; 0]);
        assert_eq!(gaps::<BTreeMap<Picky<2>, [Picky<2>; 4]>>(is_cautious), [""; 0]);
        assert_eq!(gaps::<(Result<Picky<1>, u8>, Vec<Picky<2>>, u8)>(is_cautious), [""; 0]);
        assert_eq!(gaps::<Two<(Picky<1>, u8), u8>>(is_cautious), ["T.first.1"]);
        assert_eq!(gaps::<(u8, Box<Picky<2>>, u8)>(is_cautious), ["T.2"]);
    }
    assert_eq!(gaps::<(Two<Picky<0>, NonZeroU64>, u8)>(false), [""; 0]);
    assert_eq!(gaps::<(Box<Picky<0>>, u8)>(true), ["T.1"]);
    misread::<Two<Picky<2>, u64>, Two<Picky<2>, i64>>("T.second: u64 became i64");
}

#[test]
fn parts_that_need_a_self_describing_format_are_named_and_may_be_replaced() {
    types! {
        #[serde(untagged)] enum Untagged { A(u8) }
        #[serde(tag = "t")] enum Tagged { A }
        struct Flat { #[serde(flatten)] inner: Swapped }
        struct All { a: Vec<serde_json::Value>, b: Untagged, c: Tagged, d: Flat, e: u8 }
    }
    let found = schema::<All>().unchecked();
    let paths: Vec<_> = found.iter().map(|part| part.path.as_str()).collect();
    assert_eq!(paths, ["Command.a[]", "Command.b", "Command.c", "Command.d"]);
    assert!(found.iter().all(|part| part.is_self_describing));
    assert_eq!(edit::<Two<Flat, Tagged>, Two<String, Sum>>(), None);
    assert_eq!(edit::<String, Untagged>().unwrap().0, Effect::Narrowed);

    types! { #[serde(tag = "t", content = "c")] enum Adjacent { A(u8) } }
    assert!(codec::decode::<Adjacent>(&codec::encode(&Adjacent::A(1)).unwrap()).is_err());
    assert_eq!(edit::<Adjacent, String>(), None);
}

#[test]
fn edits_that_change_a_meaning_are_named() {
    types! {
        struct Group(u64);
        struct Shifted { second: u64, third: u64 }
        struct Inside { inner: Swapped }
        enum Shorter { Sub { amount: u64 } }
    }
    misread::<Sum, Noted>("T::Add.note: was added");
    misread::<Noted, Sum>("T::Add.note: was removed");
    misread::<Sum, Turned>("T::Add: moved from position 0 to 1");
    misread::<Sum, Shorter>("T::Add: was replaced by Sub");
    misread::<Two<u64, u64>, Swapped>("T.first: moved from position 0 to 1");
    misread::<Two<u64, u64>, Inside>("T.first: moved from position 0 to 1");
    misread::<Two<u64, u64>, Shifted>("T.first: was replaced by second");
    misread::<(Id, Group), (Group, Id)>("T.1: Group became Id");
    misread::<u8, u16>("T: u8 became u16");
    misread::<u64, Option<u64>>("T: u64 became option");
    misread::<[u8; 4], [u8; 5]>("T: array4 became array5");
    misread::<(u8, u8), (u8, u8, u8)>("T: 2 fields became 3");
    misread::<BTreeMap<u8, f32>, BTreeMap<u8, f64>>("T[].1: f32 became f64");
    assert!(schema::<BTreeSet<u64>>().reads(&schema::<Vec<u64>>()).is_err());
    let pairs = schema::<BTreeSet<(u8, u8)>>();
    let refused = schema::<BTreeMap<u8, u8>>().reads(&pairs).unwrap_err();
    assert_eq!(refused.what, "Command: set became map");
    assert_eq!(edit::<Longer, Sum>(), Some((Effect::Narrowed, "T::Clear: was removed".into())));
    assert_eq!(edit::<u64, u32>(), Some((Effect::Narrowed, "T: u64 became u32".into())));
}

#[test]
fn harmless_edits_make_no_difference() {
    types! {
        enum Aliased {
            #[serde(alias = "Add")] Plus(Id),
            Sub { #[serde(alias = "amount")] by: u128 },
        }
        struct Renamed { first: u8, last: u8 }
    }
    assert_eq!(edit::<Sum, Longer>(), None);
    assert_eq!(edit::<Sum, Aliased>(), None);
    assert_eq!(edit::<HashMap<u32, String>, BTreeMap<u64, Vec<u8>>>(), None);
    assert_eq!(edit::<(u8, u8, u8), Two<[u8; 2], Box<u8>>>(), None);
    let renamed = (Effect::Renamed, "T.second: is now read as last".into());
    assert_eq!(edit::<Two<u8, u8>, Renamed>(), Some(renamed));
}

#[test]
fn an_earlier_version_is_compared_with_the_type_that_its_decoder_reads() {
    let old = schema::<Sum>();
    let refused = types::<Noted>(2).describe([&old]).reads(&old).unwrap_err();
    assert_eq!((refused.version, &*refused.what), (1, "Command::Add.note: was added"));
    let right = Types::new::<u8, (), _>(20, |_, bytes| codec::decode::<Sum>(bytes).map(|_| 0));
    assert_eq!(right.describe([&old]).reads(&old), Ok(Comparison::default()));
    assert_eq!(right.describe(None).unchecked()[0].version, 11);
    let wrong = Types::new::<u8, (), _>(20, |_, bytes| codec::decode::<Turned>(bytes).map(|_| 0));
    assert!(wrong.describe([&old]).reads(&old).is_err());
    let own_format = Types::new::<u8, (), _>(2, |_, bytes| serde_json::from_slice(bytes));
    assert_eq!(own_format.describe([&old]).unchecked()[0].version, 1);

    let digests = vec![&*refused.digest.unwrap().leak()].leak();
    let accepting = types::<Noted>(1).accepting(digests).describe(None);
    assert!(accepting.reads(&old).is_ok() && old.reads(&accepting).is_ok());
    assert!(old.reads(&accepting.of_data()).is_err());
    assert!(types::<Turned>(1).accepting(digests).describe(None).reads(&old).is_err());
}

#[test]
fn values_and_payloads_fit_the_layout_of_their_own_type() {
    fn fits<T: Serialize + DeserializeOwned + 'static>(value: T) {
        let schema = schema::<(T, Sum)>();
        let payload = |last: Longer| codec::encode(&(&value, last)).unwrap();
        assert_eq!(schema.check_command(1, &(&value, Sum::Sub { amount: 1 })), Ok(()));
        assert!(schema.check_command(1, &(&value, Turned::Sub { amount: 1 })).is_err());
        assert!(!schema.rejects(1, &payload(Longer::Sub { amount: u64::MAX })));
        assert!(schema.rejects(1, &payload(Longer::Clear)));
    }
    fits((true, 200_u8, i16::MIN, u128::MAX, 1.5_f32, 2.5_f64, 'é', "text".to_owned(), ()));
    fits(("[::1]:80".parse::<SocketAddr>().unwrap(), SystemTime::UNIX_EPOCH, 1..2, [0_u8; 0]));
    fits(BTreeMap::from([((1, 2), Some(vec![200_u8; 200])), ((3, 4), None)]));
    fits(Tree::Many { all: vec![Tree::Leaf(Id(1)), Tree::Many { all: Vec::new() }] });
    let pair = || Two { first: Swapped { second: 1, first: 2 }, second: 3 };
    fits(([pair(), pair()], (pair(),), [pair()]));
}

#[test]
fn a_value_of_another_type_is_refused_unless_its_encoding_is_the_same() {
    fn what<T: DeserializeOwned + 'static>(value: impl Serialize) -> String {
        schema::<T>().check_command(1, &value).err().map(|it| it.what).unwrap_or_default()
    }
    let noted = Noted::Add { amount: 1, note: String::new() };
    assert_eq!(what::<Sum>(noted), "Command::Add.note: is not expected");
    assert_eq!(what::<Noted>(Sum::Add { amount: 1 }), "Command::Add.note: a value is missing");
    assert_eq!(what::<Vec<u64>>(vec![1_i64]), "Command[]: i64 is read as u64");
    let swapped = Swapped { second: 1, first: 2 };
    assert_eq!(what::<Two<u64, u64>>(swapped), "Command.second: is at position 0 instead of 1");
    assert_eq!(what::<Two<Id, Two<Vec<u8>, String>>>((1_u32, "a", "b")), "");
    assert_eq!(what::<BTreeMap<u8, u8>>(vec![[1_u8, 2]]), "");
}
