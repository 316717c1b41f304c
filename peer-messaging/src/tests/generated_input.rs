//! Tests with generated envelopes. All pass the parser, and a hundred batches also take the whole
//! way, through TLS into the store. With `DELIVER_EVERY=1`, all do.

use prost::Message as _;
use telegraph_proto::peer::receipt::Outcome;
use telegraph_proto::peer::{DeliverRequest, Envelope, KnockRequest, MarkReadRequest};

use crate::model::conversation::{Page, Scope};
use crate::model::envelope::{self, PROTOCOL_VERSION};
use crate::tests::contents::{ID, every_kind, golden};
use crate::tests::harness::{Person, contacts, draw, numbers, seed};
use crate::tests::malformed_input::caller_as;
use crate::tests::search::found;

const BATCH: u64 = 20;

fn mutate(seed: &mut u64, bytes: &mut Vec<u8>, others: &[Vec<u8>]) {
    let at = draw(seed, bytes.len() as u64 + 1) as usize;
    match draw(seed, 6) {
        0 if at < bytes.len() => bytes[at] ^= 1 << draw(seed, 8),
        1 if at < bytes.len() => bytes[at] = draw(seed, 256) as u8,
        2 => bytes.truncate(at),
        3 => drop(bytes.splice(at..at, vec![0xff; draw(seed, 11) as usize])),
        // Two encodings in a row are one with the fields of both.
        _ => bytes.extend(&others[draw(seed, others.len() as u64) as usize]),
    }
}

/// Returns an id of a batch. Its messages refer to each other, and some are repeated.
fn id(seed: &mut u64, batch: u64) -> Vec<u8> {
    [&ID[..8], &(batch * BATCH + draw(seed, BATCH)).to_be_bytes()].concat()
}

fn generate(seed: &mut u64, batch: u64, mut envelope: Envelope, contents: &[Vec<u8>]) -> Vec<u8> {
    let mut content = contents[draw(seed, contents.len() as u64) as usize].clone();
    if let Some(at) = content.iter().position(|byte| *byte == ID[0]) {
        content[at..at + ID.len()].copy_from_slice(&id(seed, batch));
    }
    for _ in 0..draw(seed, 3) {
        mutate(seed, &mut content, contents);
    }
    (envelope.message_id, envelope.content) = (id(seed, batch), content);
    envelope.from_device_id[..8].copy_from_slice(&batch.to_be_bytes());
    let mut bytes = envelope.encode_to_vec();
    if draw(seed, 8) == 0 {
        mutate(seed, &mut bytes, contents);
    }
    bytes
}

#[tokio::test]
async fn generated_envelopes_are_taken_or_refused_and_the_store_stays_sound() {
    try_envelopes(20_000).await;
}

#[tokio::test]
#[ignore = "a large count: .ci/run large-counts"]
async fn a_million_generated_envelopes_are_taken_or_refused_and_the_store_stays_sound() {
    try_envelopes(1_000_000).await;
}

async fn try_envelopes(inputs: u64) {
    let every: u64 =
        std::env::var("DELIVER_EVERY").map_or(inputs / BATCH / 100, |it| it.parse().unwrap());
    let (mut seed, (alice, mut bob)) = (seed(), contacts().await);
    bob.restart(|config| config.unread_per_sender = u64::MAX).await;
    let (stranger, own) = (Person::new(&bob.directory, "mallory"), bob.key.account_id());
    let mut callers = Vec::new();
    for person in [&stranger, &alice] {
        let caller = caller_as(person.key.clone(), &bob).await;
        callers.push((caller.envelope(&own, 1), caller.client, person.key.account_id()));
    }
    let mut contents = every_kind().map(|(name, _)| golden(name)).to_vec();
    contents.push(golden("newer-version"));
    let mut valid = 0;
    for batch in 0..inputs / BATCH {
        let (template, client, from) = &mut callers[draw(&mut seed, 4).min(1) as usize];
        let next = |sequence| {
            generate(&mut seed, batch, Envelope { sequence, ..template.clone() }, &contents)
        };
        let envelopes: Vec<_> = (1..=BATCH).map(next).collect();
        let fits: Vec<_> =
            envelopes.iter().map(|it| envelope::check(it.clone(), from, &own).is_ok()).collect();
        valid += fits.iter().filter(|fits| **fits).count() as u64;
        if batch % every != 0 {
            continue;
        }
        match client.deliver(DeliverRequest { protocol_version: PROTOCOL_VERSION, envelopes }).await
        {
            Ok(reply) => {
                let mut answers = reply.get_ref().receipts.iter().zip(fits);
                assert!(answers.all(|(it, fits)| fits || it.outcome() != Outcome::Delivered));
            }
            Err(status) => assert_eq!(status.code(), tonic::Code::InvalidArgument),
        }
        let address = Some(alice.address_statement(([127, 0, 0, 1], 9).into(), 0));
        let knock = KnockRequest {
            protocol_version: PROTOCOL_VERSION,
            address,
            has_accepted: true,
            testimony: Vec::new(),
        };
        let (mut knock, mut read) = (knock.encode_to_vec(), golden("read-receipt"));
        mutate(&mut seed, &mut knock, &contents);
        mutate(&mut seed, &mut read, &contents);
        let knock = client.knock(KnockRequest::decode(&*knock).unwrap_or_default()).await.err();
        let read =
            client.mark_read(MarkReadRequest::decode(&*read).unwrap_or_default()).await.err();
        let typed = [tonic::Code::InvalidArgument, tonic::Code::FailedPrecondition];
        assert!(knock.iter().chain(&read).all(|status| typed.contains(&status.code())));
    }
    assert!((inputs / 4..inputs * 3 / 4).contains(&valid), "{valid} are valid");

    assert!(bob.conversation(&stranger).await.request_messages <= 3);
    let mut from = 0;
    while let page = bob.messenger().page(&Scope::All, Page::From(from), 1000).await.unwrap()
        && let Some(last) = page.last()
    {
        bob.messenger().mark_shown(numbers(&page)).await.unwrap();
        from = last.number + 1;
    }
    assert_eq!(bob.messenger().count_unread(&Scope::All).await.unwrap(), (0, None));
    assert_eq!(found(&bob, "hola").await.len(), 50);
    alice.deliver(&bob, "still there?").await;
}
