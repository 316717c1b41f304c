//! Changes of one message in a long outbox.

use super::*;

fn edit(words: &str) -> Amendment {
    Amendment::Edit(Box::new(text(words)))
}

fn waiting_texts(view: &WriteView<'_, '_, '_>) -> Vec<String> {
    let all = view.queued(BOB, |_| true).unwrap().into_iter();
    let texts = all.map(|it| content_of(&decode(&it.entry.envelope).unwrap()).unwrap().text);
    texts.filter(|it| !it.is_empty()).collect()
}

#[test]
fn edit_and_cancel_read_none_of_ten_thousand_other_envelopes() {
    with_outbox(|outbox, view| {
        let (edited, cancelled) = (outbox.send(BOB, "one").0, outbox.send(BOB, "two").0);
        let others = (3..=10_002).map(|sequence| pair(BOB, sequence));
        // Reading one of these fails.
        others.clone().for_each(|key| view.rows.put(Table::Outbox, &key, &[0xff]).unwrap());
        let mut bob = outbox.peer(BOB);
        bob.last_sequence = 10_002;
        view.put_peer(&bob).unwrap();
        assert!(view.queued(BOB, |_| true).is_err());
        for (row, words) in [(edited, "uno"), (cancelled, "dos"), (edited, "eins")] {
            outbox.amend(row, &edit(words));
        }
        outbox.amend(cancelled, &Amendment::Cancel);
        others.for_each(|key| view.rows.remove(Table::Outbox, &key).unwrap());
        assert_eq!(waiting_texts(view), ["eins", "eins"]);
        for sequence in outbox.batch(BOB, 0) {
            outbox.answer(sequence, DeliveryResult::Delivered);
        }
        assert!(view.index_keys(BOB, 0, u64::MAX).unwrap().is_empty());
    });
}

#[test]
fn an_edit_that_an_older_program_has_queued_is_cancelled_too() {
    with_outbox(|outbox, view| {
        let rows = [outbox.send(BOB, "one").0, outbox.send(BOB, "two").0];
        for row in rows {
            outbox.amend(row, &edit("secret"));
        }
        for key in view.index_keys(BOB, 0, u64::MAX).unwrap() {
            view.rows.remove(Table::Meta, &key).unwrap();
        }
        let mut bob = outbox.peer(BOB);
        bob.state.has_outbox_index = false;
        view.put_peer(&bob).unwrap();
        // The first finds its edit without the index, and builds it for the second.
        for row in rows {
            outbox.amend(row, &Amendment::Cancel);
            assert!(outbox.peer(BOB).state.has_outbox_index);
        }
        assert!(waiting_texts(view).is_empty());
    });
}
