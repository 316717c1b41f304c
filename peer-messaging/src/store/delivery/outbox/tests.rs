//! The outbox and the read receipts within one transaction, without a network or a clock.

mod index;

use std::collections::BTreeSet;
use std::sync::Arc;

use raft_core_base::disk::sim::SimDisk;
use telegraph_proto::account::DeviceId;
use telegraph_proto::peer::ReadReceipt;

use super::*;
use crate::AccountKey;
use crate::store::WriteView;
use crate::store::amendment::Amendment;
use crate::store::devices::handover::Sighting;
use crate::store::engine::simulated_file::simulated_files;
use crate::store::engine::{Commit, Engine};
use crate::store::rows::record::with_content;
use crate::store::rows::sealer::Sealer;
use crate::tests::harness::{STORE_KEY, text};

const LIMITS: OutboxLimits = OutboxLimits { per_recipient: 100, total: 100 };
const BOB: u64 = 1;
const CAROL: u64 = 2;

/// Rows of a user who knows [`BOB`] and [`CAROL`].
struct Outbox<'a, 'b, 'c> {
    view: WriteView<'a, 'b, 'c>,
    origin: Origin,
}

fn with_outbox(test: impl FnOnce(&Outbox<'_, '_, '_>, &WriteView<'_, '_, '_>)) {
    let sealer = Arc::new(Sealer::new(&STORE_KEY));
    let engine = Engine::open(&simulated_files(&SimDisk::new(1)).unwrap(), &sealer).unwrap();
    let key = || AccountKey::generate().unwrap();
    let sender = Sender { account_id: key().account_id(), device_id: DeviceId::new([1; 16]) };
    let written = engine.write(Commit::Synced, |writing| {
        let view = View::new(writing, &sealer);
        for _ in [BOB, CAROL] {
            let mut peer = view.peer_with_key(&key().public_key())?;
            peer.is_known = true;
            view.put_peer(&peer)?;
        }
        let outbox = Outbox { view, origin: Origin { sender, unix_ms: 1000 } };
        test(&outbox, &outbox.view);
        Ok(())
    });
    written.unwrap();
}

impl Outbox<'_, '_, '_> {
    fn peer(&self, number: u64) -> Peer {
        self.view.peer(number).unwrap()
    }

    fn record(&self, row: u64) -> MessageRow {
        self.view.message_row(row).unwrap().unwrap()
    }

    fn compose(&self, to: u64, id: MessageId, content: Content) -> ComposeResult {
        self.view.compose(self.origin, self.peer(to), (id, content), LIMITS).unwrap()
    }

    /// Composes a message, and returns its row and its id.
    fn send(&self, to: u64, words: &str) -> (u64, MessageId) {
        let id = MessageId::generate();
        assert_eq!(self.compose(to, id, text(words)), ComposeResult::Queued);
        (self.view.row_of(OWN, id).unwrap().unwrap(), id)
    }

    /// Adds an unread message from Bob, and returns its row.
    fn receive(&self) -> u64 {
        let (sender, id) = (self.origin.sender, MessageId::generate());
        let envelope = envelope::compose(&sender, &sender.account_id, id, (1, &[]), 1, &text("hi"));
        let envelope = envelope.encode_to_vec();
        let record = MessageRow { peer: BOB, envelope, delivered_unix_ms: 1, ..Default::default() };
        let row = self.view.next_row().unwrap();
        self.view.add_message(&mut self.peer(BOB), row, &record).unwrap();
        row
    }

    fn amend(&self, row: u64, amendment: &Amendment) {
        self.view.amend(self.origin, (row, self.record(row)), amendment).unwrap().unwrap();
    }

    fn answer(&self, sequence: u64, result: DeliveryResult) -> Vec<(MessageId, DeliveryStage)> {
        let results = vec![(sequence, result)];
        let answer =
            Answer { results, is_request: false, sent_unix_ms: 2000, answered_unix_ms: 3000 };
        self.view.record_answer(BOB, &answer).unwrap()
    }

    /// Returns the sequence numbers of the next call to a peer.
    fn batch(&self, to: u64, after: u64) -> Vec<u64> {
        self.view.next_batch(to, after).unwrap().iter().map(|it| it.sequence).collect()
    }

    /// Returns the counts of pending messages: to Bob, to Carol, and in all.
    fn pending(&self) -> [u64; 3] {
        let of = |peer| self.view.counts(peer).unwrap().pending;
        [of(BOB), of(CAROL), self.view.pending_total().unwrap()]
    }

    /// Returns the rows whose change of stage was journaled since the last call.
    fn journaled(&self) -> Vec<u64> {
        let journal = self.view.journal.take();
        let entries = journal.kinds.into_iter().zip(journal.subjects);
        entries.filter(|(kind, _)| *kind == i32::from(UpdateKind::Stage)).map(|it| it.1).collect()
    }

    fn conversation(&self, with: u64) -> Vec<u64> {
        let messages = self.view.history(&[with], Page::From(0), 100).unwrap();
        messages.iter().map(|message| message.number).collect()
    }
}

#[test]
fn a_call_continues_after_the_last_one_and_is_filled_to_the_byte() {
    with_outbox(|outbox, view| {
        outbox.send(BOB, "small");
        let small = view.next_batch(BOB, 0).unwrap().remove(0).entry;
        let padded = |bytes| {
            let envelope = with_content(&small.envelope, &text(&"x".repeat(bytes))).unwrap();
            OutboxRow { envelope, ..small.clone() }
        };
        let overhead = padded(100_000).encoded_len() - 100_000;
        let room = BATCH_BYTES - small.encoded_len() - overhead;
        for (bytes, first_call) in [(room, &[1, 2][..]), (room + 1, &[1])] {
            view.put_record(Table::Outbox, &pair(BOB, 2), &padded(bytes)).unwrap();
            assert_eq!(outbox.batch(BOB, 0), first_call);
            assert_eq!((outbox.batch(BOB, 1), outbox.batch(BOB, 2)), (vec![2], vec![]));
        }
    });
}

#[test]
fn a_request_precedes_only_a_first_message_that_a_stranger_may_not_leave() {
    with_outbox(|outbox, _| {
        // The key and the length of the text take three bytes.
        let longest = "x".repeat(12 * 1024 - 3);
        assert_eq!(text(&longest).encoded_len(), MAX_FIRST_BYTES);
        outbox.send(BOB, &longest);
        outbox.send(CAROL, &format!("{longest}x"));
        assert_eq!(outbox.pending(), [1, 2, 3]);
        outbox.send(BOB, &format!("{longest}x"));
        assert_eq!(outbox.pending(), [2, 2, 4]);
    });
}

#[test]
fn a_message_may_be_composed_again_after_it_was_edited_or_cancelled() {
    with_outbox(|outbox, _| {
        for amendment in [Amendment::Edit(text("second").into()), Amendment::Cancel] {
            let (row, id) = outbox.send(BOB, "first");
            assert_eq!(outbox.compose(BOB, id, text("other")), ComposeResult::IdTaken);
            outbox.amend(row, &amendment);
            let queued = outbox.batch(BOB, 0);
            assert_eq!(outbox.compose(BOB, id, text("first")), ComposeResult::Queued);
            assert_eq!(outbox.compose(CAROL, id, text("first")), ComposeResult::IdTaken);
            assert_eq!(outbox.batch(BOB, 0), queued);
        }
    });
}

#[test]
fn the_attempts_of_a_message_are_those_since_it_was_composed() {
    with_outbox(|outbox, view| {
        let (early, _) = outbox.send(BOB, "early");
        view.record_failure(BOB, 1100).unwrap();
        view.record_failure(BOB, 1200).unwrap();
        let (late, id) = outbox.send(BOB, "late");
        view.record_failure(BOB, 1300).unwrap();
        let attempts = || [early, late].map(|it| view.message(it).unwrap().unwrap().attempts.count);
        assert_eq!(attempts(), [3, 1]);
        assert_eq!(outbox.answer(2, DeliveryResult::Delivered), [(id, DeliveryStage::Delivered)]);
        assert_eq!(attempts(), [3, 2]);
        assert_eq!((outbox.batch(BOB, 0), outbox.pending()), (vec![1], [1, 0, 1]));
    });
}

#[test]
fn an_answer_does_not_undo_the_receipt_that_overtook_it() {
    with_outbox(|outbox, view| {
        let results = [DeliveryResult::Delivered, DeliveryResult::Refused("late".into())];
        for (sequence, result) in (1..).zip(results) {
            let (row, id) = outbox.send(BOB, "hello");
            let receipts = [ReadReceipt { message_id: id.to_vec(), read_unix_ms: 2400 }];
            assert_eq!(view.mark_read(BOB, &receipts, 2500).unwrap(), [id]);
            assert_eq!(view.mark_read(BOB, &receipts, 2600).unwrap(), []);
            assert_eq!(outbox.answer(sequence, result), [(id, DeliveryStage::Read)]);
            assert_eq!(outbox.record(row).delivered_unix_ms, 2500);
        }
    });
}

#[test]
fn a_receipt_does_not_count_for_a_refused_message() {
    with_outbox(|outbox, view| {
        let (_, id) = outbox.send(BOB, "hello");
        outbox.answer(1, DeliveryResult::Refused("no".into()));
        let receipts = [ReadReceipt { message_id: id.to_vec(), read_unix_ms: 4000 }];
        assert_eq!(view.mark_read(BOB, &receipts, 4000).unwrap(), []);
    });
}

#[test]
fn new_numbers_reach_the_history_and_change_neither_counts_nor_journal() {
    with_outbox(|outbox, view| {
        let [(row, _), _] = ["one", "two"].map(|words| outbox.send(BOB, words));
        outbox.amend(row, &Amendment::React("+".into()));
        let renumber = |up_to| {
            let used = UsedSequence { up_to, hash: vec![7; 32] };
            view.renumber(outbox.origin.sender, BOB, &used).unwrap();
            outbox.batch(BOB, 0)
        };
        assert_eq!(renumber(1), [2, 3, 4]);
        assert_eq!(renumber(10), [11, 12, 13]);
        assert_eq!(renumber(5), [11, 12, 13], "a lower number is no conflict");
        assert_eq!(view.message(row).unwrap().unwrap().sequence, 11);
        assert_eq!(outbox.pending(), [2, 0, 2]);
        assert!(outbox.journaled().is_empty());
    });
}

#[test]
fn readdressed_messages_move_to_the_new_conversation_without_their_controls() {
    with_outbox(|outbox, view| {
        let rows = ["one", "two"].map(|words| outbox.send(BOB, words).0);
        outbox.amend(rows[0], &Amendment::React("+".into()));
        view.readdress(outbox.origin.sender, BOB, &mut outbox.peer(CAROL), |it| !it.is_control)
            .unwrap();
        assert_eq!((outbox.batch(BOB, 0), outbox.batch(CAROL, 0)), (vec![], vec![1, 2]));
        assert_eq!((outbox.conversation(BOB), outbox.conversation(CAROL)), (vec![], rows.into()));
        assert_eq!(outbox.pending(), [0, 2, 2]);
        assert_eq!(outbox.journaled(), rows);
    });
}

#[test]
fn only_a_refused_message_is_retried_and_the_journal_shows_it() {
    with_outbox(|outbox, view| {
        let (row, _) = outbox.send(BOB, "hello");
        let retry = || {
            outbox.journaled();
            assert_eq!(view.retry(outbox.origin.sender, row).unwrap(), Some(BOB));
            (outbox.batch(BOB, 0), outbox.journaled())
        };
        assert_eq!(retry(), (vec![1], vec![]));
        outbox.answer(1, DeliveryResult::Refused("no".into()));
        assert_eq!(retry(), (vec![2], vec![row]));
        assert!(outbox.record(row).is_pending());
    });
}

#[test]
fn a_peer_is_to_be_reached_while_an_envelope_or_a_receipt_waits() {
    with_outbox(|outbox, view| {
        let waiting = || {
            let has_work = view.has_work(&outbox.peer(BOB)).unwrap();
            assert_eq!(view.peers_to_reach().unwrap(), &[BOB][..has_work.into()]);
            let due = view.due_receipts(&outbox.peer(BOB)).unwrap();
            (has_work, view.has_envelopes(BOB).unwrap(), due.iter().map(|it| it.0).collect())
        };
        assert_eq!(waiting(), (false, false, vec![]));
        outbox.send(BOB, "hello");
        assert_eq!(waiting(), (true, true, vec![]));
        outbox.answer(1, DeliveryResult::Delivered);
        let (private, public) = (outbox.receive(), outbox.receive());
        view.mark_shown(&[private], 4000, false).unwrap();
        assert_eq!(waiting(), (false, false, vec![]));
        assert_eq!(view.mark_shown(&[public], 4000, true).unwrap(), BTreeSet::from([BOB]));
        assert_eq!(waiting(), (true, false, vec![public]));
        view.remove_receipts(BOB, &[public]).unwrap();
        assert_eq!(waiting(), (false, false, vec![]));
    });
}

#[test]
fn reading_a_message_lets_its_sender_send_controls_again() {
    with_outbox(|outbox, view| {
        let (row, mut bob) = (outbox.receive(), outbox.peer(BOB));
        bob.state.controls = 5;
        view.put_peer(&bob).unwrap();
        view.mark_shown(&[row], 4000, true).unwrap();
        assert_eq!(outbox.peer(BOB).state.controls, 0);
    });
}

#[test]
fn only_unread_messages_are_recorded_as_being_shown() {
    with_outbox(|outbox, view| {
        let rows @ [_, read, _] = [outbox.receive(), outbox.receive(), outbox.send(BOB, "own").0];
        view.mark_shown(&[read], 4000, true).unwrap();
        view.mark_showing(&rows).unwrap();
        assert_eq!(rows.map(|row| outbox.record(row).is_showing), [true, false, false]);
    });
}

#[test]
fn a_message_that_waits_for_a_new_device_takes_an_edit() {
    with_outbox(|outbox, view| {
        let (row, id) = outbox.send(BOB, "five");
        outbox.answer(1, DeliveryResult::Delivered);
        for device in [DeviceId::new([2; 16]), DeviceId::new([3; 16])] {
            let seen = Sighting { device, since_unix_ms: 0, has_accepted: false };
            view.meet(outbox.origin, BOB, seen).unwrap();
        }
        outbox.amend(row, &Amendment::Edit(Box::new(text("seven"))));
        let first = view.next_batch(BOB, 0).unwrap().remove(0);
        let content = content_of(&decode(&first.entry.envelope).unwrap()).unwrap();
        assert_eq!((first.id, content.text.as_str(), outbox.pending()), (id, "seven", [0; 3]));
    });
}

#[test]
fn a_kept_edit_gives_no_text_to_a_deleted_message() {
    with_outbox(|outbox, view| {
        let mut record = outbox.record(outbox.receive());
        let id = record.id().unwrap().to_vec();
        let edit = Content { kind: Some(Kind::EditOf(id.clone())), ..text("secret") };
        view.keep_change(&mut outbox.peer(BOB), (BOB, id.as_slice()), &edit, 2000).unwrap();
        view.keep_deletion(&record).unwrap();
        view.apply_kept(&mut record).unwrap();
        assert!(record.is_deleted && record.open().unwrap().1.text.is_empty());
    });
}

/// Leaves a message and its edit waiting for Bob's new device, under new numbers. Returns its row.
fn repeat_and_renumber(outbox: &Outbox<'_, '_, '_>) -> u64 {
    let (row, _) = outbox.send(BOB, "five");
    outbox.amend(row, &Amendment::Edit(Box::new(text("seven"))));
    outbox.answer(1, DeliveryResult::Delivered);
    outbox.answer(2, DeliveryResult::Delivered);
    for device in [DeviceId::new([2; 16]), DeviceId::new([3; 16])] {
        let seen = Sighting { device, since_unix_ms: 0, has_accepted: true };
        outbox.view.meet(outbox.origin, BOB, seen).unwrap();
    }
    let used = UsedSequence { up_to: 7, hash: Vec::new() };
    outbox.view.renumber(outbox.origin.sender, BOB, &used).unwrap();
    assert_eq!(outbox.batch(BOB, 0), [8, 9]);
    row
}

#[test]
fn repetitions_give_a_hidden_user_no_reason_to_connect() {
    with_outbox(|outbox, view| {
        let row = repeat_and_renumber(outbox);
        assert!(!view.has_users_envelopes(BOB).unwrap());
        outbox.amend(row, &Amendment::DeleteForBoth);
        assert!(view.has_users_envelopes(BOB).unwrap());
    });
}

#[test]
fn no_text_of_a_removed_message_waits_for_a_new_device() {
    with_outbox(|outbox, view| {
        let has_text = |it: &Queued| {
            !content_of(&decode(&it.entry.envelope).unwrap()).unwrap().text.is_empty()
        };
        let row = repeat_and_renumber(outbox);
        assert_eq!(view.queued(BOB, has_text).unwrap().len(), 2);
        view.remove_message(row).unwrap();
        assert_eq!(view.queued(BOB, has_text).unwrap().len(), 0);
    });
}

#[test]
fn without_a_saved_time_the_newest_message_outweighs_a_clock_that_is_behind() {
    with_outbox(|outbox, view| {
        outbox.send(BOB, "hello");
        assert_eq!(view.time(1).unwrap().believed, outbox.origin.unix_ms);
    });
}
