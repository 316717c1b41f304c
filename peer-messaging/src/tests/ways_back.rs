//! Tests in which only one of two people can be called.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use telegraph_proto::identity::{AddressBody, StatementKind};
use telegraph_test_support::until_some;

use crate::DeliveryStage;
use crate::file::FileAction;
use crate::reach::{Obstacle, Path};
use crate::tests::harness::{CLUSTER, Person, only_alice_online, without_timer};
use crate::tests::keeping::other_device;

/// Address that no messenger dials. It stands for one behind a router.
const NOWHERE: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 9);

impl Person {
    pub(super) async fn start_unreachable(&mut self) {
        self.start_quietly().await;
        self.publish_address(NOWHERE);
    }

    /// Sends a file, and waits until it has arrived and its offer was read.
    pub(super) async fn hand_over_file(&self, to: &Person) {
        let id = self.offer(to, 600_000).await;
        to.act(id, FileAction::Start).await;
        to.has_file(id, 600_000).await;
        to.show_all().await;
        self.reaches(id, DeliveryStage::Read).await;
    }

    pub(super) fn path(&self, with: &Person) -> Option<Path> {
        self.messenger().path(&with.key.account_id())
    }

    pub(super) async fn meets(&self, obstacle: Obstacle, to: &Person) {
        let found = async || self.messenger().obstacle(&to.key.account_id());
        until_some("an obstacle", async || found().await.filter(|it| *it == obstacle)).await;
    }
}

#[tokio::test]
async fn answers_receipts_and_files_take_the_way_back_once_the_other_side_has_called() {
    let (alice, mut bob) = only_alice_online().await;
    let early = alice.send(&bob, "too early").await;
    alice.meets(Obstacle::Away, &bob).await;
    bob.start_unreachable().await;
    alice.meets(Obstacle::NoRelay, &bob).await;
    bob.deliver(&alice, "hello").await;
    alice.reaches(early, DeliveryStage::Delivered).await;
    alice.hand_over_file(&bob).await;
    bob.hand_over_file(&alice).await;
    assert_eq!([alice.path(&bob), bob.path(&alice)], [Some(Path::Direct); 2]);
}

#[tokio::test]
async fn the_way_back_outlives_the_restart_of_either_and_of_both() {
    let (mut alice, mut bob) = only_alice_online().await;
    bob.start_unreachable().await;
    bob.deliver(&alice, "hello").await;
    bob.halt().await;
    bob.start_unreachable().await;
    alice.deliver(&bob, "one").await;
    alice.halt().await;
    alice.start().await;
    alice.deliver(&bob, "two").await;

    alice.halt().await;
    bob.halt().await;
    without_timer(&mut bob.config);
    bob.start_unreachable().await;
    let watched = until_some("bob looks out", async || bob.messenger().ways_back().pop()).await;
    alice.start().await;
    bob.messenger().report_online(&watched);
    alice.deliver(&bob, "three").await;
    assert_eq!(bob.received().await, ["one", "two", "three"]);
}

#[tokio::test]
async fn who_can_be_called_back_gives_the_way_back_up() {
    let (alice, mut bob) = only_alice_online().await;
    alice.messenger().accept("bob").await.unwrap();
    let addresses = [NOWHERE, bob.start_quietly().await].map(|it| it.to_string()).into();
    let body = AddressBody { addresses, ..AddressBody::default() };
    bob.messenger().announce(bob.key.sign(CLUSTER, StatementKind::Address, 1, &body));
    bob.deliver(&alice, "hello").await;
    let stored = || bob.messenger().peer_named(&alice.name).unwrap().unwrap().state;
    until_some("it is forgotten", async || (stored().way_back_unix_ms == 0).then_some(())).await;
    alice.deliver(&bob, "an answer").await;
}

#[tokio::test]
async fn the_way_back_of_a_replaced_device_gets_nothing() {
    let (alice, mut bob) = only_alice_online().await;
    bob.start_unreachable().await;
    bob.deliver(&alice, "hello").await;
    alice.deliver(&bob, "to the first").await;
    let mut new = other_device(&bob);
    new.start_unreachable().await;
    new.deliver(&alice, "moved").await;
    alice.deliver(&new, "to the second").await;
    new.stop().await;
    // The first device connects again, with its old statement.
    bob.stop().await;
    bob.start_quietly().await;
    bob.messenger().announce(bob.address_statement(NOWHERE, 1));
    let id = alice.send(&new, "waits").await;
    assert_eq!(alice.tries(id, 5).await.stage, DeliveryStage::Pending);
    assert_eq!(bob.received().await, ["to the first"]);
}
