//! Tests with a real relay between people who cannot call each other.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use telegraph_circuit::{Client, Pass};
use telegraph_relay::{Relay, RelayConfig, RelayKey};
use telegraph_test_support::until_some;
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpListener;

use crate::file::FileAction;
use crate::reach::{Access, Obstacle, Path};
use crate::tests::harness::{Person, TIMEOUT, TestDirectory, draw, next, seed, without_timer};
use crate::transport::connection::HEAD_START;
use crate::transport::tls::Identity;
use crate::{DeliveryStage, Event};

struct Site {
    relay: Relay,
    key: RelayKey,
    directory: Arc<TestDirectory>,
}

impl Site {
    fn new() -> Self {
        Self::with(|_| ())
    }

    fn with(change: fn(&mut RelayConfig)) -> Self {
        let key = RelayKey::generate().unwrap();
        let mut config = RelayConfig::at(([127, 0, 0, 1], 0).into());
        change(&mut config);
        Self { relay: Relay::bind(config, &key).unwrap(), key, directory: TestDirectory::new() }
    }

    fn access(&self, of: &Person, expires_unix_ms: u64) -> Access {
        let pass = self.key.issue(&Pass::new(of.key.account_id(), of.device, 1, expires_unix_ms));
        let addresses = vec![self.relay.local_addr().to_string()];
        Access::new(addresses, self.key.public_key().as_bytes(), pass).unwrap()
    }

    /// Gives a running messenger its pass, and waits for its line.
    async fn admit(&self, person: &Person) {
        person.messenger().set_relays(Some(self.access(person, u64::MAX))).unwrap();
        if !person.config.hidden {
            let home = async || person.messenger().homes().pop().filter(|it| it.is_connected);
            until_some("a line", home).await;
        }
    }

    async fn unreachable(&self, name: &str) -> Person {
        let mut person = Person::new(&self.directory, name);
        self.start(&mut person).await;
        person
    }

    async fn start(&self, person: &mut Person) {
        person.start_unreachable().await;
        self.admit(person).await;
    }

    /// Returns all that passes through circuits from now on, as the relay sees it.
    fn record(&self) -> Arc<Mutex<Vec<u8>>> {
        let seen = Arc::new(Mutex::new(Vec::new()));
        let shared = seen.clone();
        self.relay.intercept(move |bytes| {
            shared.lock().unwrap().extend_from_slice(bytes);
            true
        });
        seen
    }
}

#[tokio::test]
async fn texts_receipts_and_files_pass_a_relay_that_reads_none_of_them() {
    let site = Site::new();
    let seen = site.record();
    let (alice, bob) = (site.unreachable("alice").await, site.unreachable("bob").await);
    alice.deliver(&bob, "a canary").await;
    bob.deliver(&alice, "another canary").await;
    alice.hand_over_file(&bob).await;
    assert_eq!([alice.path(&bob), bob.path(&alice)], [Some(Path::Relayed); 2]);
    let seen = seen.lock().unwrap();
    let has = |part: &[u8]| seen.windows(part.len()).any(|it| it == part);
    assert!(seen.len() > 600_000 && has(b"\x00\x03\x02h2"), "the inner handshake is in the clear");
    assert!(!has(b"canary"));
}

#[tokio::test]
async fn neither_an_address_that_answers_in_time_nor_an_announcement_opens_a_circuit() {
    let site = Site::new();
    let (mut alice, bob) = (site.unreachable("alice").await, site.unreachable("bob").await);
    let mut carol = Person::wary(&site.directory, "carol").await;
    site.admit(&carol).await;
    let (seen, began) = (site.record(), Instant::now());
    bob.deliver(&carol, "directly").await;
    assert!(seen.lock().unwrap().is_empty() || began.elapsed() >= HEAD_START);
    carol.stop().await;

    let site = Site { directory: site.directory, ..Site::new() };
    alice.messenger().set_relays(None).unwrap();
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    bob.publish_address(silent.local_addr().unwrap());
    alice.messenger().accept("bob").await.unwrap();
    let _acceptance = silent.accept().await.unwrap();
    alice.stop().await;
    site.admit(&bob).await;
    let seen = site.record();
    site.start(&mut alice).await;
    let _ = silent.accept().await.unwrap().0.read_to_end(&mut Vec::new()).await;
    assert!(seen.lock().unwrap().is_empty());
}

#[tokio::test]
async fn a_replaced_key_gets_nothing_although_it_answers_at_the_relay() {
    let site = Site::new();
    let (alice, bob) = (site.unreachable("alice").await, site.unreachable("bob").await);
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    bob.publish_address(silent.local_addr().unwrap());
    // This pins the key without a connection.
    alice.messenger().ignore("bob").await.unwrap();
    let _successor = Person::new(&site.directory, "bob");
    let mut events = alice.messenger().events();
    alice.send(&bob, "for the name").await;
    next(&mut events, |it| matches!(it, Event::ContactHeld { .. }).then_some(())).await;
    assert!(bob.received().await.is_empty());
}

#[tokio::test]
async fn a_direct_path_takes_over_from_a_circuit_in_both_directions() {
    let site = Site::new();
    let (alice, bob) = (site.unreachable("alice").await, site.unreachable("bob").await);
    alice.deliver(&bob, "relayed").await;
    bob.deliver(&alice, "relayed").await;
    bob.publish_address(bob.messenger().local_addr());
    for (from, to) in [(&alice, &bob), (&bob, &alice)] {
        let is_direct = async || {
            from.deliver(to, "and now?").await;
            from.path(to).filter(|it| *it == Path::Direct)
        };
        Box::pin(until_some("a direct path", is_direct)).await;
    }
}

#[tokio::test]
async fn a_download_leaves_its_circuit_for_a_direct_path() {
    const LENGTH: usize = 8 << 20;
    let site = Site::with(|config| config.account_bytes_per_second = 256 << 10);
    let seen = site.record();
    let (alice, bob) = (site.unreachable("alice").await, site.unreachable("bob").await);
    bob.deliver(&alice, "hello").await;
    let id = alice.offer(&bob, LENGTH).await;
    bob.act(id, FileAction::Start).await;
    let relayed = || seen.lock().unwrap().len();
    until_some("a chunk", async || (relayed() > 300_000).then_some(())).await;
    alice.publish_address(alice.messenger().local_addr());
    bob.has_file(id, LENGTH).await;
    assert!(relayed() < LENGTH);
}

#[tokio::test]
async fn an_announcement_at_a_silent_address_delays_no_message() {
    let site = Site::new();
    let (mut alice, bob) = (site.unreachable("alice").await, site.unreachable("bob").await);
    bob.messenger().accept("alice").await.unwrap();
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    bob.publish_address(silent.local_addr().unwrap());
    alice.deliver(&bob, "hello").await;
    alice.stop().await;
    alice.config.connect_timeout = 100 * TIMEOUT;
    site.start(&mut alice).await;
    alice.deliver(&bob, "past the silence").await;
}

#[tokio::test]
async fn an_acceptance_through_a_relay_releases_what_was_over_the_quota() {
    let site = Site::new();
    let [mut alice, mut bob] = ["alice", "bob"].map(|name| Person::new(&site.directory, name));
    without_timer(&mut alice.config);
    bob.config.accept_all = false;
    site.start(&mut alice).await;
    site.start(&mut bob).await;
    alice.send_all(&bob, (0..3).map(|it| it.to_string())).await;
    let fourth = alice.send(&bob, "3").await;
    alice.tries(fourth, 1).await;
    bob.messenger().accept("alice").await.unwrap();
    assert_eq!(bob.receives(4).await, ["0", "1", "2", "3"]);
}

#[tokio::test]
async fn a_hidden_person_keeps_no_line_and_is_answered_through_a_circuit() {
    let site = Site::new();
    let (mut alice, bob) = (Person::new(&site.directory, "alice"), site.unreachable("bob").await);
    alice.config.hidden = true;
    alice.start_quietly().await;
    site.admit(&alice).await;
    alice.deliver(&bob, "from nowhere").await;
    bob.deliver(&alice, "an answer").await;
    assert_eq!((alice.messenger().homes(), bob.path(&alice)), (vec![], Some(Path::Relayed)));
}

#[tokio::test]
async fn a_message_that_gets_no_circuit_waits_and_says_why() {
    let site = Site::new();
    let (alice, bob) = (site.unreachable("alice").await, site.unreachable("bob").await);
    assert!(alice.messenger().set_relays(Some(site.access(&bob, u64::MAX))).is_err());
    bob.messenger().block("alice").await.unwrap();
    let (seen, id) = (site.record(), alice.send(&bob, "hello").await);
    alice.meets(Obstacle::NotAtRelay, &bob).await;
    alice.messenger().set_relays(Some(site.access(&alice, 2))).unwrap();
    alice.meets(Obstacle::RelayRefused, &bob).await;
    site.relay.shutdown().await;
    alice.meets(Obstacle::RelayDown, &bob).await;
    alice.messenger().set_relays(None).unwrap();
    alice.meets(Obstacle::NoRelay, &bob).await;
    assert_eq!(alice.stage(id).await, DeliveryStage::Pending);
    assert!(seen.lock().unwrap().is_empty(), "a blocked person's ring is not answered");
}

#[tokio::test]
async fn a_strangers_fifth_circuit_ends_the_first_and_keeps_nobody_out() {
    let site = Site::new();
    let [mut bob, mallory] = ["bob", "mallory"].map(|name| Person::new(&site.directory, name));
    bob.config.handshake_timeout = 100 * TIMEOUT;
    site.start(&mut bob).await;
    let identity = Identity::new(&mallory.key).unwrap();
    let client = Client::new(&identity.shared, site.access(&mallory, u64::MAX)).unwrap();
    let mut held = Vec::new();
    for _ in 0..5 {
        held.push(client.call(&bob.key.account_id()).await.unwrap());
    }
    assert!(tokio::time::timeout(TIMEOUT, held[0].read_u8()).await.unwrap().is_err());
    site.unreachable("alice").await.deliver(&bob, "hello").await;
}

#[tokio::test]
async fn a_relay_that_cuts_and_alters_loses_doubles_and_reorders_nothing() {
    let (site, mut seed) = (Site::new(), seed());
    let mut faults = draw(&mut seed, u64::MAX);
    site.relay.intercept(move |bytes| {
        let fault = draw(&mut faults, 60);
        if fault == 0 && !bytes.is_empty() {
            bytes[draw(&mut faults, bytes.len() as u64) as usize] ^= 1;
        }
        fault != 1
    });
    let mut people = ["alice", "bob"].map(|name| Person::new(&site.directory, name));
    for person in &mut people {
        // An altered length leaves its reader waiting.
        person.config.call_timeout = Duration::from_secs(5);
        site.start(person).await;
    }
    people[1].deliver(&people[0], "hello").await;
    let mut expected = Vec::new();
    for number in 0..40 {
        let [alice, bob] = &people;
        let mut text = number.to_string();
        let id = alice.send(bob, &text).await;
        if draw(&mut seed, 2) == 0 {
            alice.reaches(id, DeliveryStage::Delivered).await;
            assert_eq!(bob.message(id).await.text, text, "delivered only when it is there");
            text.push_str(", edited");
            let number = alice.message(id).await.number;
            alice.messenger().edit(number, text.as_str().into()).await.unwrap();
        }
        expected.push(text);
        if let Some(person) = people.get_mut(draw(&mut seed, 16) as usize) {
            person.halt().await;
            site.start(person).await;
            if draw(&mut seed, 4) == 0 {
                person.publish_address(person.messenger().local_addr());
            }
        }
    }
    expected.push(people[0].deliver(&people[1], "the end").await.text);
    assert_eq!(people[1].received().await, expected);
}
