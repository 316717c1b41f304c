//! Arrivals of messages whose text is concealed until the user decides: those of a stranger, and
//! those of a contact's new key. The journal has no entry for each, so their numbers are compared.

use std::collections::HashMap;
use std::time::Duration;

use tokio::time::Instant;

use crate::response::row::{ContentRow, ConversationRow, MessageRow};
use crate::text::language::t;

/// Minimum time between two requests that draw attention, because anybody can send them.
const REQUEST_PAUSE: Duration = Duration::from_secs(60);

pub(super) struct Concealed {
    /// Number of messages that need no further announcement, by account id.
    known: HashMap<String, u64>,
    quiet_until: Instant,
    /// Time at which a postponed request is announced.
    pub(super) due: Option<Instant>,
}

impl Concealed {
    pub(super) fn new(all: &[ConversationRow], now: Instant) -> Self {
        Self { known: counts(all), quiet_until: now, due: None }
    }

    /// Returns what is to be announced now. One request stands for all that were postponed.
    pub(super) fn news(&mut self, all: &[ConversationRow], now: Instant) -> Vec<MessageRow> {
        let known = std::mem::replace(&mut self.known, counts(all));
        let before = |it: &ConversationRow| known.get(&it.account_id).copied().unwrap_or(0);
        let risen = all.iter().filter(|it| it.wants_attention() && count(it) > before(it));
        let (requests, mut news): (Vec<_>, Vec<_>) = risen.partition(|it| it.is_request());

        // A stranger's name usually follows their message within a moment.
        let due = self.due.take();
        let is_due = due.is_some_and(|it| it <= now);
        let is_quiet = now < self.quiet_until;
        let ready = requests.iter().find(|it| is_due || it.username.is_some());
        if !is_quiet && let Some(request) = ready {
            news.push(request);
            self.quiet_until = now + REQUEST_PAUSE;
        } else if !requests.is_empty() {
            self.known.extend(requests.iter().map(|it| (it.account_id.clone(), before(it))));
            self.due = due.or(Some(if is_quiet { self.quiet_until } else { now + REQUEST_PAUSE }));
        }
        news.into_iter().map(announcement).collect()
    }
}

fn count(it: &ConversationRow) -> u64 {
    it.request_messages + it.new_key_messages.unwrap_or(0)
}

fn counts(all: &[ConversationRow]) -> HashMap<String, u64> {
    all.iter().map(|it| (it.account_id.clone(), count(it))).collect()
}

fn announcement(it: &ConversationRow) -> MessageRow {
    let row = MessageRow { with: it.whom().into(), ..MessageRow::default() };
    if it.is_request() {
        MessageRow { content: ContentRow::ContactRequest, ..row }
    } else {
        MessageRow { text: t!("ui-key-changed"), ..row }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(name: &str) -> ConversationRow {
        ConversationRow {
            username: Some(name.into()),
            account_id: format!("id of {name}"),
            standing: "stranger".into(),
            request_messages: 1,
            ..ConversationRow::default()
        }
    }

    #[test]
    fn a_request_is_postponed_but_never_dropped_and_a_new_key_does_not_wait() {
        let start = Instant::now();
        let mut all = vec![request("old")];
        let mut concealed = Concealed::new(&all, start);
        let mut after = |seconds, new: Option<ConversationRow>| {
            all.extend(new);
            let news = concealed.news(&all, start + Duration::from_secs(seconds));
            let due = concealed.due.map(|it| (it - start).as_secs());
            (String::from_iter(news.into_iter().map(|it| it.with)), due)
        };
        assert_eq!(after(0, Some(request("bob"))), ("bob".into(), None));
        assert_eq!(after(5, Some(request("carol"))), (String::new(), Some(60)));

        let new_key = ConversationRow {
            standing: "known".into(),
            request_messages: 0,
            new_key_messages: Some(1),
            archived: true,
            ..request("dave")
        };
        assert_eq!(after(6, Some(new_key)), ("dave".into(), Some(60)));
        assert_eq!(after(60, None), ("carol".into(), None));

        let muted = ConversationRow { muted: true, ..request("erin") };
        assert_eq!(after(200, Some(muted)), (String::new(), None));
        let nameless = ConversationRow { username: None, ..request("frank") };
        assert_eq!(after(200, Some(nameless)), (String::new(), Some(260)));
        assert_eq!(after(260, None), ("id of frank".into(), None));
    }
}
