//! Tests for a full disk, and for recovery when there is space again. A limit on the length of
//! files takes the place of a full disk.

use std::path::PathBuf;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use telegraph_test_support::{assert_one_passes, this_test_program, until_some, wrapped};
use tokio::time::timeout;

use crate::tests::crash::texts_in;
use crate::tests::harness::{
    Person, STORE_KEY, TIMEOUT, TestDirectory, only_alice_online, without_timer,
};
use crate::{ComposeError, DeliveryStage, Store, StoreError, StoreHealth};

/// Environment variable that is set in a child process. Only the files of the child have a limit.
const CHILD: &str = "PEER_MESSAGING_TEST_FULL";

/// Runs one of the tests below in a separate process. The trap makes it ignore the signal SIGXFSZ,
/// which would otherwise end the process instead of refusing the write.
fn in_a_child(test: &str) {
    let mut child = this_test_program();
    child.args([test, "--exact", "--ignored", "--nocapture"]).env(CHILD, "1");
    assert_one_passes(wrapped(&["sh", "-c", "trap '' XFSZ; exec \"$0\" \"$@\""], &child));
}

/// Limits the length of all files to `bytes`. `None` removes the limit.
fn limit(bytes: Option<u64>) {
    let maximum = getrlimit(Resource::Fsize).maximum;
    setrlimit(Resource::Fsize, Rlimit { current: bytes.or(maximum), maximum }).unwrap();
}

#[test]
fn a_store_goes_on_by_itself_when_there_is_room_again() {
    in_a_child("tests::full::a_child_without_room");
}

#[tokio::test]
#[ignore = "only as a child of another test"]
async fn a_child_without_room() {
    std::env::var_os(CHILD).expect("another test starts this one");
    let (mut alice, bob) = only_alice_online().await;
    let path = store_of(&alice);
    let mut health = alice.messenger().store_health();
    limit(Some(length_of(&alice)));
    let mut accepted = fill(&alice, &bob, None).await;
    wait_for_health(&mut health, |health| {
        matches!(health, StoreHealth::Waiting(StoreError::Full(_)))
    })
    .await;
    // Existing data can be read, nothing new is accepted, and the file remains locked.
    let alice_now = &alice;
    let readable = until_some("the history can be read", async || {
        Some(alice_now.messenger().history(None, 10_000).await.ok()?.len())
    })
    .await;
    assert_eq!(readable, accepted.len());
    for _ in 0..3 {
        let refused = alice.messenger().compose(&bob.name, "more".into()).await;
        assert!(matches!(refused, Err(ComposeError::Store(StoreError::Full(_)))), "{refused:?}");
        assert!(matches!(Store::open(&path, STORE_KEY), Err(StoreError::InUse)));
    }
    limit(None);
    wait_for_health(&mut health, |health| matches!(health, StoreHealth::Healthy)).await;
    alice.send(&bob, "there is room").await;
    accepted.push("there is room".into());
    alice.stop().await;
    assert_eq!(texts_in(&path).unwrap(), accepted);
}

#[test]
fn messages_come_in_by_themselves_when_there_is_room_again() {
    in_a_child("tests::full::a_child_that_receives_without_room");
}

#[tokio::test]
#[ignore = "only as a child of another test"]
async fn a_child_that_receives_without_room() {
    std::env::var_os(CHILD).expect("another test starts this one");
    let directory = TestDirectory::new();
    let mut alice = Person::new(&directory, "alice");
    // The timer is disabled. Only the announcement of bob, who can write again, triggers the next
    // attempt.
    without_timer(&mut alice.config);
    alice.start().await;
    let (bob, carol) = (Person::online(&directory, "bob").await, Person::new(&directory, "carol"));
    for (from, to) in [(&alice, &bob), (&bob, &alice)] {
        from.deliver(to, "we know each other").await;
    }
    // The file of bob is longer than that of alice, so the limit affects only bob.
    fill(&bob, &carol, Some(100)).await;
    limit(Some(length_of(&bob)));
    fill(&bob, &carol, None).await;
    let mut health = bob.messenger().store_health();
    wait_for_health(&mut health, |health| matches!(health, StoreHealth::Waiting(_))).await;
    let ids = [alice.send(&bob, "one").await, alice.send(&bob, "two").await];
    alice.tries(ids[0], 1).await;
    assert_eq!(bob.received().await, ["we know each other"]);
    limit(None);
    alice.reaches(ids[1], DeliveryStage::Delivered).await;
    assert_eq!(bob.received().await, ["we know each other", "one", "two"]);
}

#[test]
fn a_store_that_is_damaged_is_given_up_with_the_reason() {
    in_a_child("tests::full::a_child_with_a_damaged_store");
}

#[tokio::test]
#[ignore = "only as a child of another test"]
async fn a_child_with_a_damaged_store() {
    std::env::var_os(CHILD).expect("another test starts this one");
    let (mut alice, bob) = only_alice_online().await;
    alice.send(&bob, "while it was well").await;
    let file = std::fs::OpenOptions::new().write(true).open(store_of(&alice)).unwrap();
    std::os::unix::fs::FileExt::write_all_at(&file, &[7; 8192], 0).unwrap();
    limit(Some(1));
    fill(&alice, &bob, None).await;
    limit(None);
    let mut health = alice.messenger().store_health();
    wait_for_health(&mut health, |health| {
        matches!(health, StoreHealth::Failed(StoreError::Disk(_)))
    })
    .await;
    let refused = alice.messenger().compose(&bob.name, "more".into()).await;
    assert!(matches!(refused, Err(ComposeError::Store(StoreError::Disk(_)))), "{refused:?}");
    alice.stop().await;
}

/// Sends long messages until `count` are accepted, or until there is no more space if `count` is
/// `None`. Returns their texts.
async fn fill(from: &Person, to: &Person, count: Option<usize>) -> Vec<String> {
    let mut accepted = Vec::new();
    while count.is_none_or(|count| accepted.len() < count) {
        let text = format!("{} {}", accepted.len(), "x".repeat(8000));
        match from.messenger().compose(&to.name, text.as_str().into()).await {
            Ok(_) => accepted.push(text),
            Err(ComposeError::Store(StoreError::Full(_))) if count.is_none() => break,
            Err(error) => panic!("{error:?}"),
        }
        assert!(accepted.len() < 5000, "the limit does nothing");
    }
    accepted
}

fn store_of(person: &Person) -> PathBuf {
    person.files.path().join("messages.redb")
}

fn length_of(person: &Person) -> u64 {
    std::fs::metadata(store_of(person)).unwrap().len()
}

async fn wait_for_health(
    health: &mut tokio::sync::watch::Receiver<StoreHealth>,
    what: impl FnMut(&StoreHealth) -> bool,
) {
    timeout(TIMEOUT, health.wait_for(what)).await.expect("it is told").unwrap();
}
