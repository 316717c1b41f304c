//! Commands that read and search messages, and mark them as read.

use clap::Args;
use peer_messaging::HistoryOrder;
use peer_messaging::conversation::{Page, Scope};
use peer_messaging::search::Query;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;

use crate::commands::entry::entries;
use crate::output::list;
use crate::output::message::in_history;
use crate::response::keys;
use crate::response::row::{MessageRow, is_unread};
use crate::text::language::{Phrase, phrase, t};
use crate::text::time::parse_date;

/// Usual and maximum number of messages in a reply.
const PAGE: u32 = 50;
const MAX_PAGE: u32 = 1000;

entries!(
    /// Returns messages and leaves them unread: the caller reports with `shown` which it has shown.
    #[user(with)]
    async fn Read(
        client: &Client,
        /// Username or account id. Without it, requests and blocked users are left out.
        with: Option<String>,
        #[serde(default)] page: HistoryPage,
        /// Maximum number of messages: 50 unless given, 1,000 at most.
        limit: Option<u32>,
        /// If true, pages go by time instead of by number. The two differ after an import.
        #[serde(skip_serializing_if = "Option::is_none")]
        by_time: Option<bool>,
    ) -> OneOf<Messages> {
        let by_time = by_time == Some(true);
        let (messenger, limit) = (client.messenger().await?, bounded(limit));
        let mut scope = with.map_or(Scope::Contacts, Scope::With);
        // A stranger who has just written may have no name here yet, and is shown by account id.
        if let Scope::With(name) = &scope
            && messenger.page(&scope, Page::From(0), 1).await?.is_empty()
            && !messenger.is_known(&name.parse()?)
            && let Some(account_id) = client.internal().expect_user(&name.parse()?).await?
        {
            scope = Scope::With(account_id);
        }
        let order = if by_time { messenger.order()? } else { HistoryOrder::default() };
        let (unread, oldest) = messenger.count_unread_in(&order, &scope).await?;
        let part = |page| messenger.page_in(&order, &scope, page, limit);
        let mut messages = match page {
            HistoryPage::Next => part(Page::Before(u64::MAX)).await?,
            HistoryPage::Before(number) => part(Page::Before(number)).await?,
            HistoryPage::After(number) if by_time => {
                messenger.page_at(&scope, order.place(number).saturating_add(1), limit).await?
            }
            HistoryPage::After(number) => part(Page::From(number.saturating_add(1))).await?,
            HistoryPage::From(number) => part(Page::From(number)).await?,
            HistoryPage::Around(number) => part(Page::Around(number)).await?,
            HistoryPage::Since(unix_ms) => part(Page::Since(unix_ms)).await?,
        };
        if let (HistoryPage::Next, Some(oldest), Some(first)) = (page, oldest, messages.first())
            && order.place(oldest) < order.place(first.number)
        {
            messages = part(Page::From(oldest)).await?;
        }
        let here = messages.iter().filter(|message| is_unread(message)).count() as u64;
        let warnings = keys::of_messages(&messenger, &messages).await;
        let messages = messages.iter().map(|it| MessageRow::explained(&messenger, it)).collect();
        Ok(Messages { messages, more_unread: unread.saturating_sub(here), warnings }.into())
    }

    /// Messages, oldest first.
    fn Messages(
        messages: Vec<MessageRow>,
        /// Number of unread messages that are not included here.
        more_unread: u64,
        /// Warnings about the keys of their contacts.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        warnings: Vec<Phrase>,
    ) -> String {
        list(messages, in_history, t!("no-messages"))
    }

    /// Finds messages, newest first. Case and accents do not matter.
    #[derive(Args)]
    #[user(with)]
    async fn Search(
        client: &Client,
        /// Words, of which a message must contain all. 'holi*' is a prefix, 'see you' a phrase.
        #[arg(required = true)]
        words: Vec<String>,
        /// Searches only the conversation with this user.
        #[arg(long, value_name = "NAME")]
        with: Option<String>,
        /// Begins on this day: today, yesterday, 2026-11-23+09:00, or 2026-11-23, which is in UTC
        /// (in `chat`: local).
        #[arg(long = "since", value_name = "DATE", value_parser = parse_date)]
        since_unix_ms: Option<u64>,
        /// Shows older messages: the newest below this number.
        #[arg(long, value_name = "NUMBER")]
        before: Option<u64>,
        /// Maximum number of messages: 50 unless given, 1,000 at most.
        #[arg(long)]
        limit: Option<u32>,
    ) -> OneOf<Hits> {
        // A shell has removed the quotes around a phrase.
        let text = words.iter().map(|word| format!("\"{}\"", word.replace('"', ""))).collect();
        let query = Query { text, with, since_unix_ms, before };
        let hits = client.messenger().await?.search(query, bounded(limit)).await?;
        let next = hits.last().filter(|_| hits.len() == bounded(limit)).map(|hit| hit.number);
        Ok(Hits { next, messages: hits.iter().map(MessageRow::from).collect() }.into())
    }

    /// Messages, newest first.
    fn Hits(
        messages: Vec<MessageRow>,
        /// Value of `before` that continues the search, if there may be more.
        next: Option<u64>,
    ) -> String {
        let more = next.map(|number| format!("\n{}", t!("more-hits", number)));
        list(messages, in_history, t!("no-messages")) + &more.unwrap_or_default()
    }

    /// Announces that these messages are about to be shown. Until `shown`, they are then
    /// `repeated`.
    async fn Showing(client: &Client, numbers: Vec<u64>) -> OneOf<Phrase> {
        client.messenger().await?.mark_showing(&numbers).await?;
        Ok(phrase!("done").into())
    }

    /// Marks exactly the messages with these numbers as shown.
    #[traits(starts_delivery = true)]
    async fn Shown(client: &Client, numbers: Vec<u64>) -> OneOf<Phrase> {
        client.mark_shown(numbers).await.map(|()| phrase!("marked").into())
    }
);

/// Part of a history, by message numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum HistoryPage {
    /// Starts at the oldest unread message, or shows the newest ones if they include all unread
    /// ones.
    #[default]
    Next,
    /// Newest messages below a number.
    Before(u64),
    /// Oldest messages above a number; 0 for the beginning.
    After(u64),
    /// Oldest messages from a number on.
    From(u64),
    /// Messages on both sides of a number.
    Around(u64),
    /// Oldest messages written or received here from a time on, in milliseconds since 1970.
    Since(u64),
}

fn bounded(limit: Option<u32>) -> usize {
    limit.unwrap_or(PAGE).min(MAX_PAGE) as usize
}
