//! Tests for the formats: golden files, and data of older and newer programs.

use prost::Message as _;
use telegraph_proto::account::{AccountId, DeviceId};
use telegraph_proto::peer::content::Kind;
use telegraph_proto::peer::{
    ContactRequest, Content, DeliverReply, Envelope, FileStatus, MarkReadRequest, Profile,
    Reaction, ReadReceipt, Receipt, Timer, TypingRequest,
};

use crate::model::content::{self, Attachment, FileOffer, NewMessage, Span, Style, of_kind};
use crate::model::envelope::{self, Checked, PROTOCOL_VERSION, Sender};
use crate::model::message::MessageKind;
use crate::store::delivery::inbox::InboxLimits;
use crate::store::rows::table::{Table, WritableRows};
use crate::store::upgrade::CONTENTS;
use crate::tests::harness::{Person, STORE_KEY, TestDirectory, contacts, text};
use crate::tests::malformed_input::caller_as;
use crate::tests::search::found;
use crate::{AccountKey, DeliveryStage, MessageId, MessageQuota};

/// Id that the golden contents refer to.
pub(super) const ID: [u8; 16] = [0x77; 16];
const BOLD: Span = Span { start: 1, end: 3, style: Style::Bold as i32 };

pub(super) fn golden(name: &str) -> Vec<u8> {
    let mut lines = include_str!("../../golden/wire.txt").lines();
    hex::decode(lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')).unwrap()).unwrap()
}

fn picture() -> FileOffer {
    FileOffer {
        name: "cat.png".into(),
        size_bytes: 1000,
        media_type: "image/png".into(),
        sha256: vec![1; 32],
        width: 640,
        height: 480,
    }
}

pub(super) fn every_kind() -> [(&'static str, Content); 11] {
    let reaction = Reaction { message_id: ID.into(), is_own_message: true, emoji: "👍".into() };
    [
        ("text", text("hola")),
        ("formatted-reply", Content { in_reply_to: ID.into(), spans: vec![BOLD], ..text("hola") }),
        (
            "forwarded-disappearing",
            Content { is_forwarded: true, expires_after_seconds: 3600, ..text("hola") },
        ),
        ("picture", of_kind(Kind::File(picture()))),
        ("contact-request", of_kind(Kind::ContactRequest(ContactRequest {}))),
        ("timer", of_kind(Kind::Timer(Timer { seconds: 60, revision: 7 }))),
        ("edit", Content { kind: Some(Kind::EditOf(ID.into())), ..text("hola") }),
        ("deletion", of_kind(Kind::DeletionOf(ID.into()))),
        ("reaction", of_kind(Kind::Reaction(reaction))),
        (
            "file-status",
            of_kind(Kind::FileStatus(FileStatus {
                message_id: ID.into(),
                is_own_message: true,
                decision: 2,
            })),
        ),
        ("profile", of_kind(Kind::Profile(Profile { display_name: "Ana".into() }))),
    ]
}

#[test]
fn every_content_and_receipt_has_the_bytes_of_the_golden_file() {
    for (name, content) in every_kind() {
        assert_eq!(content.encode_to_vec(), golden(name), "{name}");
        assert_eq!(content::parse(&golden(name)), Ok(Some(content)), "{name}");
    }
    let account = |byte| AccountId::from_slice(&[byte; 32]).unwrap();
    let sender = Sender { account_id: account(1), device_id: DeviceId::new([2; 16]) };
    let id = MessageId::from_slice(&ID).unwrap();
    let envelope =
        envelope::compose(&sender, &account(3), id, (2, &envelope::link(id)), 9, &text("hola"));
    assert_eq!(envelope.encode_to_vec(), golden("envelope"));
    let receipts = vec![Receipt { outcome: 1, ..Receipt::default() }];
    assert_eq!(
        DeliverReply { receipts, is_request: true }.encode_to_vec(),
        golden("delivery-receipt")
    );
    let protocol_version = PROTOCOL_VERSION;
    let receipts = vec![ReadReceipt { message_id: ID.into(), read_unix_ms: 9 }];
    assert_eq!(
        MarkReadRequest { protocol_version, receipts }.encode_to_vec(),
        golden("read-receipt")
    );
    assert_eq!(TypingRequest { protocol_version }.encode_to_vec(), golden("typing"));
}

#[tokio::test]
async fn formatting_reply_forward_offer_and_display_name_arrive() {
    let (alice, bob) = contacts().await;
    let question = bob.deliver(&alice, "a picture?").await;
    alice.messenger().set_display_name("Alice L.".into()).await.unwrap();
    let answer = NewMessage {
        text: "here".into(),
        spans: vec![BOLD],
        in_reply_to: Some(question.id),
        is_forwarded: true,
        attachment: Some(Attachment::File(picture())),
    };
    let id = alice.messenger().compose(&bob.name, answer).await.unwrap();
    alice.reaches(id, DeliveryStage::Delivered).await;
    let it = bob.message(id).await;
    assert_eq!(
        (it.kind, it.spans, it.is_forwarded),
        (MessageKind::File(picture()), vec![BOLD], true)
    );
    assert_eq!(it.in_reply_to, Some((question.id, Some(question.number))));
    assert_eq!(bob.conversation(&alice).await.display_name.as_deref(), Some("Alice L."));
    assert_eq!(found(&bob, "cat.png").await, ["here"]);
}

#[tokio::test]
async fn what_a_newer_program_sends_is_kept_whole_and_shown_as_unknown() {
    let (alice, mut bob) = contacts().await;
    let mut newer = caller_as(alice.key.clone(), &bob).await;
    let sent = [("newer-field", 1), ("newer-version", 2)].map(|(name, sequence)| Envelope {
        content: golden(name),
        ..newer.envelope(&bob.key.account_id(), sequence)
    });
    newer.deliver(sent.to_vec()).await.unwrap();
    let kinds: Vec<_> = bob.history(None).await.into_iter().map(|it| it.kind).collect();
    assert_eq!(kinds, [MessageKind::Text, MessageKind::Unknown]);
    bob.show_all().await;
    bob.stop().await;
    for (envelope, row) in sent.iter().zip(1..) {
        let stored = bob.open_store().read_now(|view| view.message_row(row)).unwrap().unwrap();
        assert_eq!(stored.envelope, envelope.encode_to_vec());
    }
}

#[tokio::test]
async fn what_was_unknown_comes_to_life_after_the_update() {
    let (mut alice, mut bob) = contacts().await;
    let first = alice.deliver(&bob, "hello").await;
    bob.stop().await;
    let second = alice.send(&bob, "from the future").await;
    alice.messenger().react(first.number, "👋").await.unwrap();
    alice.stop().await;

    // An older program receives both, understands neither, and shows two placeholders.
    let (key, own) = (alice.key.public_key(), bob.key.account_id());
    let batch = alice.open_store().read_now(|view| view.next_batch(1, 0)).unwrap().into_iter();
    let checked =
        batch.map(|it| envelope::check(it.entry.envelope, &key.account_id(), &own).unwrap());
    let unknown: Vec<_> = checked.map(|it| Checked { content: None, ..it }).collect();
    let none = MessageQuota::default();
    let limits = InboxLimits { per_sender: 9, per_stranger: none, all_strangers: none };
    let older = bob.open_store();
    let receive = older.write(move |view| {
        view.store_incoming((&key, ""), &unknown, limits, 1)?;
        view.mark_shown(&[2, 3], 2, true)?;
        view.rows.remove(Table::Meta, CONTENTS)?;
        Ok((view.message(3)?.map(|it| it.kind), view.peers_to_reach()?))
    });
    assert_eq!(receive.await.unwrap(), (Some(MessageKind::Unknown), vec![]));
    drop(older);

    bob.start().await;
    assert_eq!(bob.received().await, ["hello", "from the future"]);
    assert_eq!(bob.message(first.id).await.their_reaction.as_deref(), Some("👋"));
    assert_eq!(bob.conversation(&alice).await.unread, 2);
    alice.start().await;
    bob.show_all().await;
    alice.reaches(second, DeliveryStage::Read).await;
}

/// Gives a person the account and the rows that a program of format 1 has written.
async fn restore(person: &mut Person, dump: &'static str) {
    let fields = |line: &'static str| {
        let mut fields = line.split(' ');
        let name = fields.next().unwrap();
        let mut bytes = || hex::decode(fields.next().unwrap_or_default()).unwrap();
        (name, bytes(), bytes())
    };
    let (_, key, device) = fields(dump.lines().next().unwrap());
    person.key = AccountKey::open_by_password(&key, &STORE_KEY).unwrap();
    person.device = DeviceId::from_slice(&device).unwrap();
    person.directory.register(person);
    // The stored addresses have the first number, and are replaced only by a later one.
    person.directory.set_address(&person.name, ([127, 0, 0, 1], 9).into());
    let store = person.open_store();
    let fill = store.write(move |view| {
        for (name, key, value) in dump.lines().skip(1).map(fields) {
            match Table::ALL.into_iter().find(|table| table.name() == name) {
                Some(table) if table.is_sealed() => {
                    view.rows.put(table, &key, &view.sealer.open(table, &key, &value)?)?
                }
                Some(table) => view.rows.put(table, &key, &value)?,
                None => assert!(Table::RETIRED.contains(&name)),
            }
        }
        Ok(())
    });
    fill.await.unwrap();
}

#[tokio::test]
async fn stores_of_format_1_go_on_where_they_stopped() {
    let directory = TestDirectory::new();
    let (mut alice, mut bob) = (Person::new(&directory, "alice"), Person::new(&directory, "bob"));
    restore(&mut alice, include_str!("../../golden/store-1-alice.txt")).await;
    restore(&mut bob, include_str!("../../golden/store-1-bob.txt")).await;
    alice.start().await;
    bob.start().await;
    bob.deliver(&alice, "new").await;
    assert_eq!(alice.received().await, ["hello alice", "first pending", "second pending", "new"]);
    let history = alice.history(None).await;
    assert!(history.iter().all(|message| !message.has_gap));
    alice.reaches(history[1].id, DeliveryStage::Read).await;
    assert_eq!(alice.stage(history[2].id).await, DeliveryStage::Delivered);
    assert_eq!((bob.conversation(&alice).await.unread, bob.messenger().pending()), (1, 0));
    assert_eq!(found(&bob, "never").await, ["never shown"]);
}
