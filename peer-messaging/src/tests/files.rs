//! Tests for the transfer of files.

use std::fs;
use std::io::Read;
use std::path::PathBuf;

use raft_core_base::disk::sim::{Crash, SimDisk};
use telegraph_proto::peer::FetchRequest;
use telegraph_test_support::until_some;
use tonic::Code;

use crate::model::content::{Attachment, FileOffer, NewMessage};
use crate::model::file::FileAction::{Pause, Remove, Start};
use crate::model::file::TransferState::{
    Complete, Corrupt, Declined, Offered, PausedByPeer, Withdrawn,
};
use crate::model::file::{FileAction, FileError, MAX_FILE_BYTES, TransferState};
use crate::store::engine::blob::CHUNK_BYTES;
use crate::tests::harness::{Person, TIMEOUT, TestDirectory, contacts};
use crate::transport::connection;
use crate::transport::tls::Identity;
use crate::{DeliveryStage, MessageId, MessengerError, SealedFile};

const CHUNK: usize = CHUNK_BYTES as usize;

/// Returns a text in which no two neighbouring chunks are equal.
pub(super) fn content(length: usize) -> Vec<u8> {
    b"a canary of 23 letters ".repeat(length / 23 + 1)[..length].to_vec()
}

impl Person {
    pub(super) async fn offer(&self, to: &Person, length: usize) -> MessageId {
        self.offer_as(to, length, |_| ()).await
    }

    async fn offer_as(&self, to: &Person, length: usize, lie: fn(&mut SealedFile)) -> MessageId {
        let (messenger, id) = (self.messenger().clone(), MessageId::generate());
        let seal = move || messenger.seal_file(content(length).as_slice(), length as u64);
        let mut file = tokio::task::spawn_blocking(seal).await.unwrap().unwrap();
        lie(&mut file);
        let attachment =
            Some(Attachment::File(FileOffer { name: "canary".into(), ..FileOffer::default() }));
        self.messenger()
            .send_file(id, &to.name, NewMessage { attachment, ..NewMessage::default() }, file)
            .await
            .unwrap();
        self.reaches(id, DeliveryStage::Delivered).await;
        id
    }

    pub(super) async fn act(&self, id: MessageId, action: FileAction) {
        self.messenger().act_on_file(self.message(id).await.number, action).await.unwrap();
    }

    async fn sees(&self, id: MessageId, state: TransferState) {
        Box::pin(until_some(&format!("{state:?}"), async || {
            self.message(id).await.transfer.filter(|it| it.state == state)
        }))
        .await;
    }

    pub(super) async fn has_file(&self, id: MessageId, length: usize) {
        self.sees(id, Complete).await;
        let mut bytes = Vec::new();
        self.messenger()
            .open_file(self.message(id).await.number)
            .unwrap()
            .1
            .read_to_end(&mut bytes)
            .unwrap();
        assert!(bytes == content(length));
    }

    fn blobs(&self) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.files.path().join("messages.redb.files"));
        entries.into_iter().flatten().map(|it| it.unwrap().path()).collect()
    }

    pub(super) async fn has_no_blob(&self) {
        until_some("blobs are deleted", async || self.blobs().is_empty().then_some(())).await;
    }

    /// Flips a bit of the only blob.
    fn damage(&self, at: usize) {
        let mut bytes = fs::read(&self.blobs()[0]).unwrap();
        bytes[at] ^= 1;
        fs::write(&self.blobs()[0], bytes).unwrap();
    }
}

#[tokio::test]
async fn a_file_travels_only_once_accepted_lies_sealed_and_goes_with_its_message() {
    let (alice, bob) = contacts().await;
    for length in [0, 1, CHUNK, 9 * CHUNK + 1] {
        let id = alice.offer(&bob, length).await;
        bob.sees(id, Offered).await;
        assert!(bob.blobs().is_empty());
        bob.act(id, Start).await;
        for person in [&bob, &alice] {
            person.has_file(id, length).await;
            assert!(
                !fs::read(&person.blobs()[0])
                    .unwrap()
                    .windows(8)
                    .take(999)
                    .any(|it| it == b"a canary")
            );
        }
        alice.messenger().delete_for_both(alice.message(id).await.number).await.unwrap();
        alice.has_no_blob().await;
        bob.has_no_blob().await;
    }
}

#[tokio::test]
async fn each_side_sees_the_decisions_of_the_other() {
    let (alice, mut bob) = contacts().await;
    let id = alice.offer(&bob, 9).await;
    alice.act(id, Pause).await;
    bob.act(id, Remove).await;
    alice.sees(id, Declined).await;
    bob.act(id, Start).await;
    bob.act(id, Pause).await;
    bob.restart(|_| ()).await;
    alice.act(id, Start).await;
    alice.sees(id, PausedByPeer).await;
    alice.act(id, Remove).await;
    bob.sees(id, Withdrawn).await;
    bob.act(id, Start).await;
    bob.sees(id, Withdrawn).await;
}

#[tokio::test]
async fn a_transfer_resumes_at_the_last_verified_chunk_after_both_have_moved() {
    let (mut alice, mut bob) = contacts().await;
    let id = alice.offer(&bob, 6 * CHUNK).await;
    alice.halt().await;
    bob.act(id, Start).await;
    bob.halt().await;
    // Bob has four chunks, of which the third is torn. Alice can no longer provide the second.
    let store = bob.open_store();
    let key = store.read_now(|view| view.offer(1)).unwrap().unwrap().file.key;
    let mut writer = store.blobs().writer(&key, 6 * CHUNK_BYTES).unwrap();
    content(4 * CHUNK).chunks(CHUNK).for_each(|it| writer.append(it).unwrap());
    drop((writer, store));
    bob.damage(2 * CHUNK + 999);
    alice.damage(CHUNK + 999);
    bob.start().await;
    alice.start().await;
    bob.has_file(id, 6 * CHUNK).await;
    // From the beginning, the damage is found.
    bob.act(id, Remove).await;
    bob.act(id, Start).await;
    bob.sees(id, Corrupt).await;
}

#[tokio::test]
async fn a_file_that_is_not_as_offered_is_not_kept() {
    let (alice, bob) = contacts().await;
    let id = alice.offer_as(&bob, CHUNK + 1, |it| it.sha256[0] ^= 1).await;
    bob.act(id, Start).await;
    alice.sees(id, Corrupt).await;
    bob.has_no_blob().await;
    assert!(matches!(
        bob.messenger().open_file(1),
        Err(MessengerError::File(FileError::NotStored))
    ));
    alice.offer_as(&bob, 1, |it| it.size_bytes = MAX_FILE_BYTES + 1).await;
    assert!(matches!(
        bob.messenger().act_on_file(2, Start).await,
        Err(MessengerError::File(FileError::TooLarge))
    ));
}

#[tokio::test]
async fn only_its_recipient_gets_a_file_and_none_is_taken_from_a_stranger() {
    let (alice, bob) = contacts().await;
    let carol = Person::wary(&alice.directory, "carol").await;
    let id = alice.offer(&carol, 9).await;
    assert!(matches!(
        carol.messenger().act_on_file(1, Start).await,
        Err(MessengerError::File(FileError::NotAContact))
    ));
    for (caller, expected) in [(&bob, Some(Code::NotFound)), (&carol, None)] {
        let (identity, key) = (Identity::new(&caller.key).unwrap(), alice.key.public_key());
        let mut open =
            connection::connect(&identity, &key, alice.messenger().local_addr(), TIMEOUT)
                .await
                .unwrap();
        let reply = open
            .client
            .fetch(FetchRequest { message_id: id.to_vec(), first_chunk: u64::MAX })
            .await;
        assert_eq!(reply.err().map(|it| it.code()), expected);
    }
}

#[tokio::test]
async fn a_hidden_person_sends_and_receives_files_that_survive_a_power_loss() {
    let directory = TestDirectory::new();
    let (mut alice, bob) =
        (Person::new(&directory, "alice"), Person::online(&directory, "bob").await);
    (alice.disk, alice.config.hidden) = (Some(SimDisk::new(1)), true);
    alice.start_quietly().await;
    let (sent, received) = (alice.offer(&bob, 3 * CHUNK).await, bob.offer(&alice, CHUNK + 1).await);
    alice.act(received, Start).await;
    bob.sees(received, Complete).await;
    alice.lose_power(Crash::PowerNothing).await;
    alice.start_quietly().await;
    alice.has_file(received, CHUNK + 1).await;
    alice.messenger().retry_all("bob").await.unwrap();
    bob.act(sent, Start).await;
    bob.has_file(sent, 3 * CHUNK).await;
}

#[test]
fn a_blob_that_is_discarded_while_it_is_written_is_never_complete() {
    let person = Person::new(&TestDirectory::new(), "bob");
    let blobs = person.open_store().blobs().clone();
    let mut writer = blobs.writer(b"key", 1).unwrap();
    blobs.discard(b"key").unwrap();
    writer.append(b"a").unwrap();
    assert!(writer.finish().is_err());
}
