//! Part of a conversation that the page or the screen holds, and the words that both use for it.
//! Its size does not depend on the length of the history.

use std::collections::HashMap;
use std::ops::Range;

use peer_messaging::conversation::{Page, Scope};
use peer_messaging::{HistoryOrder, Messenger, MessengerError};
use serde::{Deserialize, Serialize};

use crate::output::message::name;
use crate::response::row::{ContentRow, ConversationRow, MessageRow};
use crate::response::{keys, reach};
use crate::text::escape::{beginning, on_one_line};
use crate::text::language::{Phrase, t};
use crate::text::time::timer;
use crate::view::online::availability::Availability;

/// Number of messages on each side of a position.
pub const REACH: usize = 50;
/// Length of an excerpt in characters.
const EXCERPT: usize = 120;

/// Position in a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub enum Position {
    /// First unread message, or else the end.
    Unread,
    Message(u64),
    End,
}

/// Messages around a position. Serialise it as a [`Portable`], which has the skipped fields.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct Timeline {
    pub conversation: ConversationRow,
    /// Messages, oldest first. At the end of the conversation, waiting ones are last.
    pub messages: Vec<MessageRow>,
    /// Excerpts of the messages that these answer, by number.
    #[serde(skip)]
    pub quotes: HashMap<u64, String>,
    quoted: Vec<MessageRow>,
    pub first_unread: Option<u64>,
    pub has_older: bool,
    pub has_newer: bool,
    /// Whether messages are left out, because their sender is not accepted.
    pub is_concealed: bool,
    /// Whether the managers no longer know the other user.
    pub is_gone: bool,
    /// Kind of the last connection with the other user.
    #[serde(skip)]
    pub path: Option<&'static str>,
    obstacle: Option<Phrase>,
    #[serde(skip)]
    pub order: HistoryOrder,
}

/// Timeline for another process, which may have another language.
#[derive(Debug, Serialize, Deserialize)]
pub struct Portable {
    timeline: Timeline,
    is_direct: Option<bool>,
    order: Vec<Range<u64>>,
}

impl From<Timeline> for Portable {
    fn from(timeline: Timeline) -> Self {
        let is_direct = timeline.path.map(|it| it == "direct");
        Self { is_direct, order: timeline.order.runs().to_vec(), timeline }
    }
}

impl From<Portable> for Timeline {
    fn from(Portable { timeline, is_direct, order }: Portable) -> Self {
        Self {
            quotes: quotes(&timeline.quoted),
            path: is_direct.map(|it| if it { "direct" } else { "relayed" }),
            order: HistoryOrder::from_runs(order),
            ..timeline
        }
    }
}

impl Timeline {
    pub async fn load(
        messenger: &Messenger,
        whom: &str,
        position: Position,
        reveals: bool,
    ) -> Result<Self, MessengerError> {
        let conversation = messenger.conversation(whom).await?;
        let path = reach::path(messenger, &conversation.with);
        let obstacle = reach::obstacle(messenger, &conversation.with).filter(reach::needs_remedy);
        let (is_gone, order) =
            (messenger.is_gone(&conversation.with.account_id), messenger.order()?);
        let (conversation, scope) =
            (ConversationRow::of(messenger, &conversation), Scope::With(whom.into()));
        let first_unread = messenger.count_unread_in(&order, &scope).await?.1;
        let middle = match position {
            Position::Unread => first_unread.unwrap_or(u64::MAX),
            Position::Message(number) => number,
            Position::End => u64::MAX,
        };
        let older = messenger.page_in(&order, &scope, Page::Before(middle), REACH + 1).await?;
        let newer = messenger.page_at(&scope, order.place(middle), REACH + 1).await?;
        let is_concealed = !conversation.is_accepted() && !reveals && older.len() + newer.len() > 0;
        let (older, newer) = if is_concealed { Default::default() } else { (older, newer) };
        let (has_older, has_newer) = (older.len() > REACH, newer.len() > REACH);
        let mut messages: Vec<MessageRow> = older
            .iter()
            .skip(has_older.into())
            .chain(newer.iter().take(REACH))
            .map(Into::into)
            .collect();
        messages.sort_by_key(|it| !has_newer && it.is_waiting());
        let mut quoted = Vec::new();
        for message in &messages {
            if let Some(number) = message.reply_to {
                quoted.extend(messenger.message(number).await.iter().map(MessageRow::from));
            }
        }
        Ok(Self {
            conversation,
            messages,
            quotes: quotes(&quoted),
            quoted,
            first_unread,
            has_older,
            has_newer,
            is_concealed,
            is_gone,
            path,
            obstacle,
            order,
        })
    }

    /// Returns `true` if the message at this index is the last with a former key.
    pub fn key_changes_after(&self, index: usize) -> bool {
        self.messages[index].former_key
            && self.messages.get(index + 1).map_or(!self.has_newer, |next| !next.former_key)
    }

    /// Returns `true` if the former key has signed the change, as it does with a new password.
    pub fn is_key_change_signed(&self) -> bool {
        self.conversation.new_key_since_unix_ms.is_some()
    }

    /// Returns the line that follows that message.
    pub fn key_change(&self) -> String {
        match self.conversation.new_key_since_unix_ms {
            Some(since) => keys::rekeyed(&title(&self.conversation), since).to_string(),
            None => t!("ui-key-changed"),
        }
    }

    /// Returns the excerpt of the message that one answers.
    pub fn quote(&self, row: &MessageRow) -> Option<String> {
        let quoted = row.reply_to.and_then(|it| self.quotes.get(&it).cloned());
        quoted.or_else(|| row.reply_to_id.as_ref().map(|_| t!("note-reply-gone")))
    }

    /// Returns `true` if an attempt to deliver what waits has failed.
    pub fn is_stalled(&self) -> bool {
        self.messages.iter().any(|it| it.is_waiting() && it.attempts > 0)
    }

    /// Explains why messages wait, unless they are just on their way.
    pub fn delay(&self, availability: Availability) -> Option<String> {
        let with = &self.conversation;
        let (who, count) = (title(with), with.pending);

        let why = match availability {
            _ if count == 0 || with.new_account_id.is_some() || !with.is_accepted() => return None,
            _ if self.is_gone => String::new(),
            Availability::Offline { .. } => t!("ui-peer-offline", who),
            _ if !self.is_stalled() => return None,
            _ if let Some(why) = &self.obstacle => why.to_string(),
            _ if with.awaits_acceptance => String::new(),
            _ => t!("ui-peer-unreachable", who),
        };
        Some(format!("{} {why}", t!("ui-waiting", count)))
    }

    /// Returns the time of the next attempt to deliver.
    pub fn next_try_unix_ms(&self) -> Option<u64> {
        self.messages.iter().filter_map(|it| it.next_attempt_unix_ms).min()
    }
}

fn quotes(quoted: &[MessageRow]) -> HashMap<u64, String> {
    quoted.iter().map(|it| (it.number, attributed(it))).collect()
}

/// Returns the [`title`] with the name that the user has chosen, unless a nickname replaces that.
pub fn full_title(with: &ConversationRow) -> String {
    if with.standing == "you" || with.nickname.is_some() { title(with) } else { with.label() }
}

pub fn title(with: &ConversationRow) -> String {
    match &with.username {
        _ if with.standing == "you" => t!("ui-notes"),
        Some(username) => on_one_line(&name(username, with.nickname.as_deref())),
        None => with.account_id.chars().take(8).collect(),
    }
}

pub fn author(row: &MessageRow) -> String {
    if row.is_own() {
        t!("ui-you")
    } else {
        on_one_line(row.nickname.as_ref().unwrap_or(&row.with))
    }
}

/// Describes a message that is neither a text nor a file.
pub fn remark(row: &MessageRow) -> Option<String> {
    match row.content {
        ContentRow::Text | ContentRow::File { .. } => None,
        ContentRow::ContactRequest => Some(t!("note-request")),
        ContentRow::Timer { seconds } => Some(timer(seconds).to_string()),
        ContentRow::Deleted => Some(t!("note-deleted")),
        ContentRow::Unknown => Some(t!("note-unknown")),
    }
}

/// Returns the beginning of a message, on one line.
pub fn excerpt(row: &MessageRow) -> String {
    match &row.content {
        _ if !row.text.is_empty() => shorten(&row.text),
        ContentRow::File { name, .. } => shorten(name),
        _ => remark(row).unwrap_or_default(),
    }
}

pub fn attributed(row: &MessageRow) -> String {
    format!("{}: {}", author(row), excerpt(row))
}

pub fn shorten(text: &str) -> String {
    beginning(text, EXCERPT)
}

/// Returns the word for a stage of a sent message.
pub fn stage_name(stage: &str) -> String {
    if stage == "pending" { t!("ui-queued") } else { t!("stage", stage) }
}
