//! The way to a version 2.

use std::collections::BTreeMap;
use std::net::TcpListener;
use std::path::Path;

use raft_core::command::codec::{self, Undecodable};
use raft_core::error::{CommandError, ProposeError};
use raft_core::membership::Member;
use raft_core::offline::restore::{Restore, restore};
use raft_core::state_machine::OnDiskStateMachine as _;
use raft_core::{Context, Node};
use raft_core_redb::{MachineError, RedbMachine, RedbNode, Store, Stored, Table};
use serde::{Deserialize, Serialize};
use telegraph_test_support::{retry, until};

use super::bank::{Bank, Payment, payment};
use super::member::{TIMEOUT, UNUSED, assert_names, refusal, start};

/// One table has moved, one has other keys and values, and one is new. Commands have a note.
#[derive(Serialize, Deserialize)]
struct Second<const CONVERTS: bool = true> {
    notes: Table<u64, String>,
    journal: Table<u64, Payment>,
    balances: Table<(u8, String), Option<i64>>,
}

impl<const CONVERTS: bool> RedbMachine for Second<CONVERTS> {
    type Command = (Payment, Option<String>);
    type Reply = u64;

    const VERSION: u32 = 2;

    fn apply(&mut self, (payment, note): Self::Command, _: &Context) -> Result<u64, MachineError> {
        let (key, number) = ((0, payment.0.clone()), self.journal.len()? + 1);
        let balance = self.balances.remove(&key)?.flatten().unwrap_or(0) + payment.1;
        if balance != 0 {
            self.balances.insert(&key, &Some(balance))?;
        }
        note.map(|note| self.notes.insert(&number, &note)).transpose()?;
        self.journal.insert(&number, &payment).map(|_| number)
    }

    fn version_of((_, note): &Self::Command) -> u32 {
        // A mistake: version 1 has no place even for a missing note.
        if note.is_some() { 2 } else { 1 }
    }

    fn next_wake_up(&self) -> Result<Option<(u64, Self::Command)>, MachineError> {
        Ok(Some((0, (payment(0), None))))
    }

    fn decode_command(version: u32, bytes: &[u8]) -> Result<Self::Command, Undecodable> {
        if version == 1 { Ok((codec::decode(bytes)?, None)) } else { codec::decode(bytes) }
    }

    fn decode_state(_: u32, stored: &mut Stored<'_>) -> Result<Self, MachineError> {
        if !CONVERTS {
            return stored.tables();
        }
        let (Bank { balances: old, journal }, mut balances) =
            (stored.tables()?, stored.empty_table());
        for row in old.iter() {
            let (account, balance) = row?;
            balances.insert(&(0, account), &Some(balance))?;
        }
        Ok(Second { notes: stored.empty_table(), journal, balances })
    }
}

fn noted(number: u64) -> (Payment, Option<String>) {
    (payment(number), Some("note".into()))
}

async fn assert_holds(node: &RedbNode<Second>, payments: u64, notes: u64) {
    let mut balances = BTreeMap::new();
    (1..=payments).map(payment).for_each(|(to, sum)| *balances.entry(to).or_insert(0) += sum);
    let balances = balances.into_iter().filter(|it| it.1 != 0).map(|it| ((0, it.0), Some(it.1)));
    let audit = move |bank: &Second| {
        assert!(bank.journal.iter().map(|row| row.unwrap().1).eq((1..=payments).map(payment)));
        assert!(bank.balances.iter().map(Result::unwrap).eq(balances));
        bank.notes.len()
    };
    assert_eq!(node.read(TIMEOUT, audit).await.unwrap().value, notes);
}

#[tokio::test]
async fn version_2_converts_the_tables_and_can_be_rolled_back_until_it_writes() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path();
    let old = start::<Bank>(path).await;
    for number in 1..=10 {
        old.propose(&payment(number), TIMEOUT).await.unwrap();
        if number == 6 {
            old.node().take_snapshot().await.unwrap();
        }
    }
    old.shutdown().await.unwrap();
    assert_names(refusal::<Second<false>>(path).await, "convert version 1 in decode_state");

    let new = start::<Second>(path).await;
    assert_holds(&new, 10, 0).await;
    assert_names(new.encode(&(payment(11), None)).unwrap_err(), "correct version_of");
    new.shutdown().await.unwrap();
    let old = start::<Bank>(path).await;
    assert_eq!(old.read(TIMEOUT, Bank::audit).await.unwrap().value, 10);
    old.shutdown().await.unwrap();

    for number in 11..=13 {
        let new = start::<Second>(path).await;
        assert_holds(&new, number - 1, number - 11).await;
        let command = noted(number);
        retry(&["version 2 yet"], || new.propose(&command, TIMEOUT)).await.unwrap();
        if number == 12 {
            new.node().take_snapshot().await.unwrap();
        }
        new.shutdown().await.unwrap();
        assert_names(refusal::<Bank>(path).await, "version 2");
    }
}

#[test]
fn a_wake_up_that_its_version_would_misread_is_left_out() {
    let directory = tempfile::tempdir().unwrap();
    assert!(Store::<Second>::new().directory(directory.path()).next_wake_up().unwrap().is_none());
}

/// Starts a member on a socket that outlives it, so that no other program takes its port.
async fn member<M: RedbMachine>(root: &Path, sockets: &[TcpListener], id: usize) -> RedbNode<M> {
    let address = |socket: &TcpListener| socket.local_addr().unwrap().to_string();
    let members = (1..).zip(sockets).map(|(id, socket)| Member::new(id, address(socket)));
    let builder = Node::builder(id as u64).members(members).data_dir(root.join(id.to_string()));
    let builder = builder.listener(sockets[id - 1].try_clone().unwrap()).allow_plaintext();
    Store::new().start(builder.configure(|config| config.keep_entries = 0)).await.unwrap()
}

async fn pay(node: &RedbNode<Bank>, numbers: std::ops::RangeInclusive<u64>) {
    for number in numbers {
        node.propose_once(&*number.to_string(), &payment(number), TIMEOUT).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn members_are_upgraded_one_by_one_and_the_first_converts_a_snapshot_of_the_others() {
    let directory = tempfile::tempdir().unwrap();
    let sockets = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let old = |id| member::<Bank>(directory.path(), &sockets, id);
    let new = |id| member::<Second>(directory.path(), &sockets, id);
    let (one, two, three) = (old(1).await, old(2).await, old(3).await);
    tokio::try_join!(one.bootstrap(), two.bootstrap(), three.bootstrap()).unwrap();
    pay(&three, 1..=3).await;
    one.shutdown().await.unwrap();
    pay(&three, 4..=9).await;
    for node in [&two, &three] {
        node.read(TIMEOUT, Bank::audit).await.unwrap();
        node.node().take_snapshot().await.unwrap();
        let oldest = async || node.node().subscribe(Some(one.node().applied())).next().await;
        until("a purged log", async || oldest().await.is_err()).await;
    }

    let one = new(1).await;
    assert_holds(&one, 9, 0).await;
    until("an installed snapshot", async || one.node().status().snapshot.is_some()).await;
    until("a refusal", async || {
        let early = one.propose(&noted(10), TIMEOUT).await.unwrap_err();
        matches!(early, CommandError::Propose(ProposeError::VersionNotReadable { .. }))
    })
    .await;
    two.shutdown().await.unwrap();
    pay(&three, 10..=12).await;
    let two = new(2).await;
    three.shutdown().await.unwrap();
    let three = new(3).await;
    let command = noted(13);
    retry(&["version 2 yet"], || one.propose_once("13", &command, TIMEOUT)).await.unwrap();
    for node in [&one, &two, &three] {
        assert_holds(node, 13, 1).await;
    }
    tokio::join!(one.node().halt(), two.node().halt(), three.node().halt());
}

#[tokio::test]
async fn a_backup_by_version_2_ends_no_rollback_and_version_1_can_restore_it() {
    let directory = tempfile::tempdir().unwrap();
    let [path, file, restored] = ["node", "backup", "new"].map(|name| directory.path().join(name));
    let old = start::<Bank>(&path).await;
    old.propose(&payment(1), TIMEOUT).await.unwrap();
    old.node().take_snapshot().await.unwrap();
    old.propose(&payment(2), TIMEOUT).await.unwrap();
    old.shutdown().await.unwrap();
    let new = start::<Second>(&path).await;
    new.node().begin_backup(TIMEOUT).await.unwrap().save(&file).await.unwrap();
    let stored = new.node().stored_versions().unwrap();
    assert_eq!((stored.build, stored.commands, stored.snapshot), (2, 1, Some(1)));
    new.shutdown().await.unwrap();
    let members = vec![Member::new(1, UNUSED)];
    restore(&file, &Restore { data_dir: restored.clone(), node_id: 1, members, attempt: 0 })
        .unwrap();
    for path in [&path, &restored] {
        let old = start::<Bank>(path).await;
        assert_eq!(old.read(TIMEOUT, Bank::audit).await.unwrap().value, 2);
        old.shutdown().await.unwrap();
    }

    let new = start::<Second>(&path).await;
    assert_holds(&new, 2, 0).await;
    new.node().take_snapshot().await.unwrap();
    assert_eq!(new.node().stored_versions().unwrap().snapshot, Some(2));
    new.shutdown().await.unwrap();
    assert_names(refusal::<Bank>(&path).await, "version 2");
}
