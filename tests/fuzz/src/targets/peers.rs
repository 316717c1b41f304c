//! Frames between peers, pages of an export, the message store's log, and sealed keys.

use peer_messaging::fuzzing::{self, MemoryStore};
use peer_messaging::{AccountKey, MessageId};
use prost::Message as _;
use prost::encoding::{bytes as bytes_field, uint64};
use sha2::{Digest as _, Sha256};
use telegraph_proto::peer::content::Kind;
use telegraph_proto::peer::{
    ContactRequest, Content, DeliverReply, Envelope, FileOffer, FileStatus, MarkReadRequest,
    Profile, Reaction, ReadReceipt, Receipt, Span, Timer,
};
use telegraph_proto::verifier;

use crate::input::{Input, seed};
use crate::people::{ALICE, BOB, DEVICE};

const MAX_STEPS: usize = 8;

/// Content of the file that [`offer`] describes.
pub(super) const FILE: &[u8] = b"the file.";

pub(crate) fn envelope_run(bytes: &[u8]) -> bool {
    fuzzing::envelope(bytes, &BOB.id, &ALICE.id)
}

/// Each part is a step with a `kind`: an envelope, a page of an export, read receipts, or the reply
/// to a new message. The store can read all that it has accepted, and the client can show it.
pub(crate) fn store_run(bytes: &[u8]) -> bool {
    let (store, mut is_stored) = (MemoryStore::default(), false);
    for (number, part) in (100..).zip(Input::read(bytes).parts.iter().take(MAX_STEPS)) {
        let step = Input::read(part);
        is_stored |= match step.kind % 4 {
            0 => store.deliver(&step.part(0), &BOB.public_key, &ALICE.id),
            1 => store.import(&step.part(0)),
            3 => DeliverReply::decode(step.part(0)).is_ok_and(|reply| {
                let id = MessageId::from_slice(&id(number)).expect("it is of version 7");
                fuzzing::deliver_reply(&store, (ALICE.id, &BOB.public_key), id, &reply)
            }),
            _ => MarkReadRequest::decode(step.part(0))
                .is_ok_and(|request| store.mark_read(&request.receipts, &BOB.public_key)),
        };
    }
    store.messages().iter().for_each(telegraph_interface::fuzzing::show);
    is_stored
}

pub(crate) fn log_run(bytes: &[u8]) -> bool {
    fuzzing::log_record(bytes)
}

pub(crate) fn log_seeds() -> Vec<Vec<u8>> {
    vec![b"\x01\x03key\x05value\x08\x04gone\x29\x00\x00".to_vec()]
}

/// Opens an account's sealed key, as a manager returns it. Only its frame can be reached: the rest
/// is behind a key that no manager has.
pub(crate) fn key_run(bytes: &[u8]) -> bool {
    assert!(bytes.ends_with(verifier::sealed_key(bytes)));
    verifier::admits(bytes, 1, "proof");
    AccountKey::open_by_password(verifier::sealed_key(bytes), &[7; 32]).is_ok()
        || telegraph_interface::fuzzing::password_change(bytes)
}

pub(crate) fn key_seeds() -> Vec<Vec<u8>> {
    let sealed = AccountKey::generate().and_then(|key| key.seal_by_password(&[7; 32]));
    let sealed = sealed.expect("there is randomness");
    let key = "A".repeat(96);
    let change = serde_json::json!({
        "begun_unix_ms": 1,
        "vault": {
            "version": 1, "sequence": 2, "data_key_by_password": key, "data_key_by_account": key,
            "sealed_by_password": key, "sealed_by_recovery_code": key, "token": key,
        },
    });
    vec![verifier::with_verifier("proof", &sealed), sealed, change.to_string().into_bytes()]
}

pub(super) fn id(number: u64) -> Vec<u8> {
    [&[1, 2, 3, 4, 5, 6, 0x70, 0, 0x80][..], &number.to_be_bytes()[1..]].concat()
}

pub(super) fn envelope(sequence: u64, kind: Option<Kind>) -> Vec<u8> {
    let content = Content {
        text: "a señal https://example.org/a".into(),
        in_reply_to: id(1),
        spans: vec![Span { start: 2, end: 8, style: 1 }],
        expires_after_seconds: (sequence == 2).into(),
        kind,
        ..Content::default()
    };
    let envelope = Envelope {
        message_id: id(sequence),
        from_account_id: BOB.id.as_bytes().to_vec(),
        from_device_id: DEVICE.to_vec(),
        to_account_id: ALICE.id.as_bytes().to_vec(),
        sequence,
        previous: vec![0; 32],
        composed_unix_ms: 1_700_000_000_000,
        content: content.encode_to_vec(),
    };
    envelope.encode_to_vec()
}

pub(super) fn offer() -> Kind {
    let (name, media_type) = ("a.png".into(), "image/png".into());
    Kind::File(FileOffer {
        name,
        size_bytes: FILE.len() as u64,
        media_type,
        sha256: Sha256::digest(FILE).to_vec(),
        width: 2,
        height: 2,
    })
}

pub(crate) fn envelope_seeds() -> Vec<Vec<u8>> {
    let kinds = [
        Kind::ContactRequest(ContactRequest {}),
        offer(),
        Kind::Timer(Timer { seconds: 60, revision: 1 }),
        Kind::EditOf(id(1)),
        Kind::DeletionOf(id(1)),
        Kind::Reaction(Reaction { message_id: id(1), is_own_message: true, emoji: "👍".into() }),
        Kind::Profile(Profile { display_name: "Bob".into() }),
        Kind::FileStatus(FileStatus { message_id: id(1), is_own_message: true, decision: 2 }),
    ];
    [None].into_iter().chain(kinds.map(Some)).map(|kind| envelope(2, kind)).collect()
}

/// Encodes a message of the store's own, whose types are private.
fn record(strings: &[(u32, &[u8])], numbers: &[(u32, u64)]) -> Vec<u8> {
    let mut encoded = Vec::new();
    strings.iter().for_each(|(tag, it)| bytes_field::encode(*tag, &it.to_vec(), &mut encoded));
    numbers.iter().for_each(|(tag, it)| uint64::encode(*tag, it, &mut encoded));
    encoded
}

/// Returns a page of an export with a contact and one message.
fn export_page(is_outgoing: bool) -> Vec<u8> {
    let state = record(&[(1, b"Bobby"), (2, b"Bob")], &[(10, 60), (12, 1), (14, 1), (29, 1)]);
    let (account, key) = (BOB.id.as_bytes(), BOB.public_key.as_bytes());
    let contact = record(&[(1, account), (2, key), (3, b"bob"), (15, &state)], &[(10, 1)]);
    let sent = envelope(1, Some(offer()));
    let row = record(&[(3, &sent), (13, b"+")], &[(2, is_outgoing.into()), (4, 5), (9, 0)]);
    let device = record(&[(3, &[0; 32])], &[(2, 1)]);
    let message = record(&[(2, account), (3, &row), (4, &device)], &[(1, 1), (5, 1)]);
    record(&[(1, &contact), (2, &message)], &[])
}

pub(crate) fn store_seeds() -> Vec<Vec<u8>> {
    let receipts = vec![ReadReceipt { message_id: id(1), read_unix_ms: 9 }];
    let read = MarkReadRequest { protocol_version: 2, receipts }.encode_to_vec();
    let mut seeds = vec![seed(0, [seed(1, [export_page(true)]), seed(2, [read])])];
    for outcome in 1..=5 {
        let (detail, received_hash) = ("why".into(), vec![1; 32]);
        let receipts = vec![Receipt { outcome, detail, received_up_to: 4, received_hash }];
        let reply = DeliverReply { receipts, is_request: false }.encode_to_vec();
        seeds.push(seed(0, [seed(1, [export_page(true)]), seed(3, [reply])]));
    }
    for second in envelope_seeds() {
        for first in [seed(0, [envelope(1, None)]), seed(1, [export_page(false)])] {
            seeds.push(seed(0, [first, seed(0, [&second])]));
        }
    }
    seeds
}
