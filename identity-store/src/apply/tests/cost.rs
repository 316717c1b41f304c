//! Reads that a command needs. Each may load a page from the disk.

use std::cell::RefCell;

use super::*;
use crate::model::command::{AdminAction, Command};
use crate::tables::key_values::{KeyValues, Pair};
use crate::tables::keys::{self, Range};
use crate::tests::fixtures::{entries, token};

/// A state that records the prefix of each key whose value it returns.
struct Recording(MemoryState, RefCell<Vec<u8>>);

impl KeyValues for Recording {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        Ok(KeyValues::get(&self.0, key)?.inspect(|_| self.1.borrow_mut().push(key[0])))
    }

    fn range(&self, range: &Range, limit: usize) -> Result<Vec<Pair>, StoreError> {
        let pairs = KeyValues::range(&self.0, range, limit)?;
        self.1.borrow_mut().extend(pairs.iter().map(|(key, _)| key[0]));
        Ok(pairs)
    }
}

#[test]
fn a_login_reads_each_session_once_and_no_future_expiry() {
    let alice = Person::named("alice");
    let [first, second, third] = ["1", "2", "3"].map(|token| alice.login("phone", token));
    let entries = entries(&[alice.register(), first, second, third]);
    let mut state = Recording(MemoryState::new(), RefCell::default());
    apply_batch(&mut state.0, &entries[..3]);
    let reply = apply(&entries[3], &CLUSTER, &mut AccountWriter::new(&state)).unwrap();
    assert!(matches!(reply, Reply::SessionCreated { .. }), "{reply:?}");
    let reads = |prefix| state.1.borrow().iter().filter(|read| **read == prefix).count();
    assert_eq!([keys::SESSION, keys::EXPIRY].map(reads), [2, 0]);
}

#[test]
fn only_the_first_invitation_reads_the_others() {
    for open in [1000, 9900_u16] {
        let key = |n: u16| keys::invitation(&[n.to_be_bytes(); 16].concat().try_into().unwrap());
        let stored = (0..open).map(|n| (key(n), (u64::from(n) * 100).to_be_bytes().to_vec()));
        let state = Recording(stored.collect(), RefCell::default());
        let mut accounts = AccountWriter::new(&state);
        let invite = |n| AdminAction::Invite { code_hash: [n; 32], lifetime_ms: 1000 };
        for entry in entries(&Vec::from_iter((100..150).map(invite).map(Command::Administer))) {
            assert_eq!(apply(&entry, &CLUSTER, &mut accounts).unwrap(), Reply::Done);
        }
        assert_eq!(state.1.borrow().len(), usize::from(open));
    }
}

/// A state that records the prefix of each `get` and each scan, even if it finds nothing.
#[derive(Default)]
struct Calls {
    state: MemoryState,
    gets: RefCell<Vec<u8>>,
    scans: RefCell<Vec<u8>>,
}

impl KeyValues for Calls {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        self.gets.borrow_mut().push(key[0]);
        KeyValues::get(&self.state, key)
    }

    fn range(&self, range: &Range, limit: usize) -> Result<Vec<Pair>, StoreError> {
        self.scans.borrow_mut().push(range.from[0]);
        KeyValues::range(&self.state, range, limit)
    }
}

/// Returns the prefixes that a command gets, scans and writes, just after another entry.
fn cost(earlier: &[Command], command: &Command) -> [Vec<u8>; 3] {
    let mut calls = Calls::default();
    apply_batch(&mut calls.state, &entries(earlier));
    let mut accounts = AccountWriter::new(&calls);
    apply(&entry(8, 9000, Bytes::new()), &CLUSTER, &mut accounts).unwrap();
    assert_eq!(calls.scans.take(), [keys::EXPIRY, keys::RECOVERABLE]);
    let reply = apply(&entry(9, 9001, command.encode()), &CLUSTER, &mut accounts).unwrap();
    assert!(!matches!(reply, Reply::Rejected(_)), "{reply:?}");
    let writes = accounts.into_changes().0.keys().map(|key| key[0]).collect();
    [calls.gets.take(), calls.scans.take(), writes]
}

#[test]
fn a_first_login_gets_no_key_twice_and_scans_once() {
    let alice = Person::named("alice");
    let [gets, scans, _] = cost(&[alice.register()], &alice.login("phone", "1"));
    assert_eq!(gets, [keys::ACCOUNT, keys::SESSION, keys::ACCOUNT_SESSION, keys::COUNTS]);
    assert_eq!(scans, [keys::ACCOUNT_SESSION]);
}

#[test]
fn an_address_change_gets_two_keys_and_writes_no_index() {
    let alice = Person::named("alice");
    let statement = alice.address(2, "phone", &["127.0.0.1:9000"]);
    let change = Command::ChangeAddress { statement, token_hash: token("1") };
    let [gets, scans, writes] = cost(&[alice.register(), alice.login("phone", "1")], &change);
    assert_eq!(gets, [keys::ACCOUNT, keys::SESSION]);
    assert!(scans.is_empty(), "{scans:?}");
    assert_eq!(writes, [keys::CLOCK, keys::ACCOUNT]);
}
