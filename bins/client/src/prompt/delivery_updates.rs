//! Changes in the delivery of sent messages that were not reported to the user yet.
//!
//! A message may be delivered and read within a millisecond. Changes are therefore reported after a
//! delay, once for all messages in the same state.

use std::collections::BTreeMap;
use std::time::Duration;

use peer_messaging::{DeliveryStage, Message, MessageId};
use telegraph_interface::output::message::progress;
use telegraph_interface::response::row::Progress;
use telegraph_interface::text::escape::for_terminal;
use telegraph_interface::text::language::t;
use tokio::time::Instant;

/// Delay between the first change and its report.
const REPORT_DELAY: Duration = Duration::from_secs(1);

/// Sent messages that have reached a new stage since the last report.
///
/// - `due` is set while there are some.
#[derive(Debug, Default)]
pub(crate) struct DeliveryUpdates {
    messages: Vec<Message>,
    due: Option<Instant>,
}

impl DeliveryUpdates {
    /// Adds a sent message that is new or has reached a new stage.
    pub(crate) fn add(&mut self, message: Message, now: Instant) {
        self.messages.push(Message { text: String::new(), ..message });
        self.due.get_or_insert(now + REPORT_DELAY);
    }

    /// Returns the time of the next report.
    pub(crate) fn due(&self) -> Option<Instant> {
        self.due
    }

    /// Returns the ids of the messages to report.
    pub(crate) fn message_ids(&self) -> Vec<MessageId> {
        self.messages.iter().map(|message| message.id).collect()
    }

    /// Returns the messages to report, each of them once, in its latest state.
    pub(crate) fn take(&mut self) -> Vec<Message> {
        self.due = None;
        let changed = std::mem::take(&mut self.messages);
        let last: BTreeMap<_, _> =
            changed.into_iter().map(|message| (message.id, message)).collect();
        last.into_values().collect()
    }
}

/// Returns lines that describe how far the messages have come.
pub(crate) fn summarize(messages: &[Message]) -> Vec<String> {
    let mut alike: BTreeMap<(String, String), Vec<u64>> = BTreeMap::new();
    for message in messages {
        let to = message.with.to_string();
        let stage = match message.stage {
            DeliveryStage::Pending if !message.awaits_acceptance => t!("progress-pending", to),
            DeliveryStage::Sent => t!("progress-sent", to),
            _ => progress(&Progress::of(message)),
        };
        alike.entry((to, stage)).or_default().push(message.number);
    }
    let line = |((to, stage), numbers): ((String, String), Vec<u64>)| {
        for_terminal(
            &format!("  {}", t!("progress", to, stage, numbers = format_ranges(numbers))),
            " ",
        )
    };
    alike.into_iter().map(line).collect()
}

/// Formats numbers like `#1, #3-#5`.
fn format_ranges(mut numbers: Vec<u64>) -> String {
    numbers.sort_unstable();
    let mut ranges: Vec<(u64, u64)> = Vec::new();
    for number in numbers {
        match ranges.last_mut() {
            Some((_, last)) if last.checked_add(1) == Some(number) => *last = number,
            _ => ranges.push((number, number)),
        }
    }
    let range = |(first, last): (u64, u64)| {
        if first == last { format!("#{first}") } else { format!("#{first}-#{last}") }
    };
    ranges.into_iter().map(range).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use peer_messaging::message::{Attempts, HoldReason, MessageKind};
    use peer_messaging::{Correspondent, Direction};
    use telegraph_proto::account::{AccountId, Username};

    use super::*;

    fn message(to: &str, number: u8, stage: DeliveryStage) -> Message {
        let mut id = [7; 16];
        (id[6], id[8], id[14]) = (0x70, 0x80, to.len() as u8);
        id[15] = number;
        let username = Some(Username::parse(to).unwrap());
        let account_id = AccountId::from_slice(&[7; 32]).unwrap();
        Message {
            id: MessageId::from_slice(&id).unwrap(),
            direction: Direction::Outgoing,
            with: Correspondent { account_id, username, nickname: None },
            is_stranger: false,
            is_muted: false,
            kind: MessageKind::Text,
            spans: Vec::new(),
            in_reply_to: None,
            is_forwarded: false,
            own_reaction: None,
            their_reaction: None,
            edited_unix_ms: None,
            expires_unix_ms: None,
            attempts: Attempts::default(),
            awaits_acceptance: false,
            number: number.into(),
            sequence: number.into(),
            has_gap: false,
            transfer: None,
            is_of_former_key: false,
            is_repeated: false,
            text: "text".into(),
            composed_unix_ms: 0,
            delivered_unix_ms: None,
            read_unix_ms: None,
            stage,
        }
    }

    #[test]
    fn a_message_is_told_of_once_for_all_that_happened_within_a_moment() {
        let (mut updates, now) = (DeliveryUpdates::default(), Instant::now());
        assert_eq!(updates.due(), None);
        for stage in [DeliveryStage::Pending, DeliveryStage::Delivered, DeliveryStage::Read] {
            updates.add(message("bob", 3, stage), now);
        }
        updates.add(message("bob", 4, DeliveryStage::Pending), now + REPORT_DELAY / 2);
        assert_eq!(updates.due(), Some(now + REPORT_DELAY));
        let told = summarize(&updates.take());
        assert_eq!(told.len(), 2, "{told:?}");
        assert!(told[0].starts_with("  #4 to bob: pending"), "{told:?}");
        assert_eq!(told[1], "  #3 to bob: read");
        assert_eq!((updates.due(), updates.take().len()), (None, 0));
    }

    #[test]
    fn many_messages_of_which_the_same_is_true_are_one_line() {
        let to_bob = [1, 2, 3, 7].map(|number| message("bob", number, DeliveryStage::Read));
        let held = message("carol", 1, DeliveryStage::Held(HoldReason::Blocked));
        let told = summarize(&[&to_bob[..], &[held]].concat());
        assert_eq!(told, ["  #1-#3, #7 to bob: read", "  #1 to carol: held: carol is blocked"]);
    }
}
