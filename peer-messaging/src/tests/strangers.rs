//! Tests for messages from strangers: quotas, acceptance and blocking.

use std::sync::atomic::{AtomicU64, Ordering};

use telegraph_proto::account::{AccountId, DeviceId};
use telegraph_test_support::until_some;

use crate::model::conversation::{ContactStanding, Conversation, Page, Scope, Subject};
use crate::model::envelope::{self, Checked, Sender};
use crate::model::message::MessageId;
use crate::store::delivery::inbox::InboxLimits;
use crate::tests::harness::{
    Person, STORE_KEY, TIMEOUT, TestDirectory, contacts, text, without_timer,
};
use crate::tests::malformed_input::caller;
use crate::{
    AccountKey, ComposeError, Cursor, DeliveryStage, Event, MessageQuota, Messenger,
    MessengerError, Store,
};

const TEXT: &str = "buy now";

fn message(from: &AccountKey, number: u64) -> Checked {
    let (own, device_id) = (AccountId::from_slice(&[1; 32]).unwrap(), DeviceId::new([9; 16]));
    let sender = Sender { account_id: from.account_id(), device_id };
    let link = (number, [].as_slice());
    let sealed = envelope::compose(&sender, &own, MessageId::generate(), link, 1, &text(TEXT));
    envelope::check(prost::Message::encode_to_vec(&sealed), &sender.account_id, &own).unwrap()
}

/// Next sequence number. Each number is used only once.
static NUMBERS: AtomicU64 = AtomicU64::new(1);

/// Offers `count` messages to the store. Returns how many it keeps.
async fn count_stored(
    store: &Store,
    from: &AccountKey,
    network: &'static str,
    count: u64,
) -> usize {
    let bytes = u64::try_from(message(from, 1).encoded.len()).unwrap();
    let limits = InboxLimits {
        per_sender: 100,
        per_stranger: MessageQuota { messages: 100, bytes: 2 * bytes },
        all_strangers: MessageQuota { messages: 16, bytes: 100 * bytes },
    };
    let key = from.public_key();
    let first = NUMBERS.fetch_add(count, Ordering::Relaxed);
    let messages = (first..first + count).map(|number| message(from, number));
    let messages: Vec<Checked> = messages.collect();
    let write = store.write(move |view| view.store_incoming((&key, network), &messages, limits, 1));
    write.await.unwrap().stored
}

#[tokio::test]
async fn keys_without_end_do_not_take_the_room_of_other_networks() {
    let files = tempfile::tempdir().unwrap();
    let store = Store::open(&files.path().join("messages.redb"), STORE_KEY).unwrap();
    let keys: Vec<AccountKey> = (0..9).map(|_| AccountKey::generate().unwrap()).collect();
    let mut stored = Vec::new();
    for key in &keys[..4] {
        stored.push(count_stored(&store, key, "192.0.2.0/24", 3).await);
    }
    assert_eq!(stored, [2, 2, 0, 0], "two a key by their bytes, a quarter of all for a network");
    let contacts = store.read(|view| Ok(view.newest_peers(100, |_| true)?.len())).await.unwrap();
    assert_eq!(contacts, 2, "who finds no room leaves no name either");
    assert_eq!(count_stored(&store, &keys[4], "198.51.100.0/24", 1).await, 1);
    // A stranger who changes the network still counts for the first one.
    assert_eq!(count_stored(&store, &keys[4], "192.0.2.0/24", 1).await, 1);
    assert_eq!(count_stored(&store, &keys[0], "203.0.113.0/24", 1).await, 0);
    // The messages of an accepted person no longer count, and this person can send more.
    let account = keys[0].account_id();
    let accept = store.write(move |view| {
        let mut peer = view.peer_of(&account)?.unwrap();
        view.make_known(&mut peer)?;
        view.put_peer(&peer)
    });
    accept.await.unwrap();
    assert_eq!(count_stored(&store, &keys[0], "192.0.2.0/24", 50).await, 50);
    assert_eq!(count_stored(&store, &keys[5], "192.0.2.0/24", 3).await, 2);
    assert_eq!(count_stored(&store, &keys[6], "192.0.2.0/24", 3).await, 0);
}

#[tokio::test]
async fn a_few_networks_leave_room_for_somebody_from_elsewhere() {
    let files = tempfile::tempdir().unwrap();
    let store = Store::open(&files.path().join("messages.redb"), STORE_KEY).unwrap();
    for network in ["192.0.1.0/24", "192.0.2.0/24", "192.0.3.0/24", "192.0.4.0/24", "192.0.5.0/24"]
    {
        for _ in 0..3 {
            count_stored(&store, &AccountKey::generate().unwrap(), network, 2).await;
        }
    }
    let newcomer = AccountKey::generate().unwrap();
    assert_eq!(count_stored(&store, &newcomer, "198.51.100.0/24", 1).await, 1);
}

/// Returns the standing of `who` with the messenger `of`.
async fn standing(of: &Messenger, who: &Person) -> Option<ContactStanding> {
    let contacts = of.conversations().await.unwrap();
    let is_them = |contact: &&Conversation| contact.with.account_id == who.key.account_id();
    contacts.iter().find(is_them).map(|contact| contact.standing)
}

async fn strangers() -> (Person, Person) {
    let directory = TestDirectory::new();
    (Person::wary(&directory, "alice").await, Person::wary(&directory, "bob").await)
}

#[tokio::test]
async fn a_request_is_shown_on_demand_and_reported_as_read_only_after_an_answer() {
    let (alice, bob) = strangers().await;
    let (id, bobs) = (alice.send(&bob, "hello").await, bob.messenger());
    let waited = alice.messenger().wait_unless_request(id, DeliveryStage::Read, TIMEOUT).await;
    assert_eq!(waited.unwrap(), (DeliveryStage::Delivered, true));

    let request = bob.conversation(&alice).await;
    assert_eq!(
        (request.standing, request.request_messages, request.last_message),
        (ContactStanding::Stranger, 1, None)
    );
    assert_eq!(bobs.unread(&mut Cursor::default(), 10).await.unwrap(), []);
    assert_eq!(bobs.page(&Scope::Contacts, Page::From(0), 10).await.unwrap(), []);
    let updates = bobs.updates(0, 10).await.unwrap();
    assert!(updates.iter().all(|update| matches!(update.subject, Subject::Conversation(_))));

    bob.show_all().await;
    assert_eq!(bobs.waiting_for(), []);
    alice.deliver(&bob, "anybody there?").await;
    assert_eq!(alice.stage(id).await, DeliveryStage::Delivered);
    bob.send(&alice, "who is that?").await;
    alice.reaches(id, DeliveryStage::Read).await;
    assert!(!alice.conversation(&bob).await.awaits_acceptance);
    assert_eq!(standing(bobs, &alice).await, Some(ContactStanding::Known));
}

#[tokio::test]
async fn too_much_from_a_stranger_waits_at_the_sender_until_they_are_accepted() {
    // Of the longest text, only a contact request that precedes it is kept.
    for (bytes, kept) in [(1, 3), (8000, 2), (16_384, 1)] {
        let (alice, bob) = strangers().await;
        alice.send_all(&bob, (0..4).map(|_| "x".repeat(bytes))).await;
        let last = alice.send(&bob, "last").await;
        let waited = alice.messenger().wait_unless_request(last, DeliveryStage::Delivered, TIMEOUT);
        assert_eq!(waited.await.unwrap(), (DeliveryStage::Pending, true));

        // Neither reading nor ignoring makes room, and the sender notices neither.
        bob.show_all().await;
        bob.messenger().ignore("alice").await.unwrap();
        let attempts = alice.message(last).await.attempts.count;
        assert!(alice.tries(last, attempts + 2).await.awaits_acceptance);
        assert_eq!(bob.received().await.len(), kept);
        assert_eq!(bob.conversation(&alice).await.standing, ContactStanding::Ignored);

        bob.messenger().accept("alice").await.unwrap();
        alice.reaches(last, DeliveryStage::Delivered).await;
    }
}

#[tokio::test]
async fn a_bot_accepts_accounts_and_not_bare_keys() {
    let (alice, mut bot) = strangers().await;
    alice.deliver(&bot, "before it accepts all").await;
    bot.restart(|config| config.accept_all = true).await;
    let mut mallory = caller(&bot).await;
    mallory.deliver(vec![mallory.envelope(&bot.key.account_id(), 1)]).await.unwrap();
    let carol = Person::online(&alice.directory, "carol").await;
    for person in [&alice, &carol] {
        person.send_all(&bot, (0..4).map(|n| n.to_string())).await;
        person.deliver(&bot, "beyond the quota").await;
    }
    let all = bot.messenger().conversations().await.unwrap();
    let is_known: Vec<_> = all.iter().map(|it| it.standing == ContactStanding::Known).collect();
    assert_eq!(is_known, [true, true, false]);
}

#[tokio::test]
async fn a_blocked_sender_sees_what_it_sees_of_a_person_who_cannot_be_reached() {
    let mut seen = Vec::new();
    for is_blocked in [true, false] {
        let (mut alice, mut bob) = contacts().await;
        alice.deliver(&bob, "hello").await;
        match is_blocked {
            true => drop(bob.messenger().block("alice").await.unwrap()),
            false => bob.stop().await,
        }
        alice.stop().await;
        without_timer(&mut alice.config);
        alice.start_quietly().await;
        let mut events = alice.messenger().events();
        let id = alice.send(&bob, "still there?").await;
        let mut states = Vec::new();
        for attempt in 1..=3 {
            let it = alice.tries(id, attempt).await;
            states.push((it.stage, it.attempts.count, it.awaits_acceptance));
            alice.messenger().retry(it.number).await.unwrap();
        }
        seen.push((states, std::iter::from_fn(|| events.try_recv()).collect::<Vec<Event>>()));
    }
    assert_eq!(seen[0], seen[1]);
}

#[tokio::test]
async fn blocking_ends_the_connections_of_the_sender() {
    let (alice, bob) = contacts().await;
    let (identity, key) =
        (crate::transport::tls::Identity::new(&alice.key).unwrap(), bob.key.public_key());
    let connect = crate::transport::connection::connect(
        &identity,
        &key,
        bob.messenger().local_addr(),
        TIMEOUT,
    );
    let mut connection = connect.await.unwrap();
    let request =
        telegraph_proto::peer::TypingRequest { protocol_version: envelope::PROTOCOL_VERSION };
    connection.client.typing(request).await.unwrap();
    bob.messenger().block("alice").await.unwrap();
    tokio::time::timeout(TIMEOUT / 2, connection.liveness.ended()).await.unwrap();
}

#[tokio::test]
async fn nothing_comes_from_somebody_blocked_nor_goes_to_them() {
    let directory = TestDirectory::new();
    let mut alice = Person::online(&directory, "alice").await;
    let bob = Person::online(&directory, "bob").await;
    for (from, to) in [(&alice, &bob), (&bob, &alice)] {
        from.deliver(to, "we know each other").await;
    }
    let bobs = bob.messenger();
    let short = alice.key.account_id().short();
    assert_eq!(bobs.block(&short).await.unwrap().username, Some(alice.name.clone()));
    assert_eq!(standing(bobs, &alice).await, Some(ContactStanding::Blocked));
    let refused = bobs.compose(&alice.name, "x".into()).await;
    assert!(matches!(refused, Err(ComposeError::Blocked(_))), "{refused:?}");
    // Blocking applies to the existing connection and to a new one.
    let mut last = alice.send(&bob, "over the old connection").await;
    for text in ["over a new one", "and another"] {
        let asked = directory.lookups.load(Ordering::Relaxed);
        until_some("alice looks bob up, having tried in vain", async || {
            (directory.lookups.load(Ordering::Relaxed) > asked).then_some(())
        })
        .await;
        alice.stop().await;
        alice.start().await;
        last = alice.send(&bob, text).await;
    }
    assert_eq!(bob.received().await.len(), 1);
    bobs.unblock(alice.name.as_str()).await.unwrap();
    alice.reaches(last, DeliveryStage::Delivered).await;
    assert_eq!(bob.received().await.len(), 4);
    assert_eq!(standing(bobs, &alice).await, Some(ContactStanding::Known));
    let nobody = bobs.block("nobody").await;
    assert!(matches!(nobody, Err(MessengerError::UnknownContact(_))), "{nobody:?}");
}
