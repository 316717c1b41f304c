//! Tests on a line that is too narrow for a whole batch or chunk within the time limit of a call.

use std::time::Duration;

use telegraph_test_support::until_some;

use crate::DeliveryStage;
use crate::model::file::FileAction;
use crate::tests::harness::{Person, TestDirectory};
use crate::tests::proxy::Proxy;

/// Starts `person` behind a line of `bytes_a_second`.
async fn behind(person: &mut Person, bytes_a_second: u32) -> Proxy {
    let proxy = Proxy::to(person.start_quietly().await).await;
    proxy.limit(bytes_a_second);
    person.publish_address(proxy.address);
    proxy
}

async fn alice_and_bob() -> (Person, Person) {
    let directory = TestDirectory::new();
    let mut alice = Person::new(&directory, "alice");
    alice.config.call_timeout = Duration::from_secs(1);
    alice.start().await;
    (alice, Person::new(&directory, "bob"))
}

#[tokio::test]
async fn a_backlog_goes_out_in_calls_that_the_line_takes_in_time() {
    let (alice, mut bob) = alice_and_bob().await;
    alice.send_all(&bob, (0..50).map(|_| "x".repeat(4000))).await;
    let last = alice.send(&bob, "last").await;
    let _line = behind(&mut bob, 100_000).await;
    alice.reaches(last, DeliveryStage::Delivered).await;
    assert_eq!(bob.received().await.len(), 51);
}

#[tokio::test]
async fn a_download_that_hears_nothing_gives_signs_of_life_and_then_begins_anew() {
    let (mut alice, mut bob) = alice_and_bob().await;
    let line = behind(&mut bob, 250_000).await;
    alice.deliver(&bob, "hello").await;
    let id = bob.offer(&alice, 1 << 20).await;
    alice.restart(|config| config.call_timeout = Duration::from_millis(500)).await;
    alice.act(id, FileAction::Start).await;
    let has_begun = async || alice.message(id).await.transfer.filter(|it| it.done_bytes > 0);
    Box::pin(until_some("a chunk", has_begun)).await;
    line.drop_answers(true);
    let before = line.recorded();
    let anew = async || Some(line.recorded()).filter(|all| all.len() > before.len());
    let after = until_some("a new connection", anew).await;
    assert!(after[..before.len()].concat().len() > before.concat().len());
    line.limit(0);
    line.drop_answers(false);
    line.cut();
    alice.has_file(id, 1 << 20).await;
}
