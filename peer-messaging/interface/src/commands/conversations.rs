//! Commands about a conversation as a whole.

use clap::Args;
use clap::builder::BoolishValueParser;
use peer_messaging::Correspondent;
use peer_messaging::conversation::{self, ContactStanding, Preferences};
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;

use crate::commands::entry::{Queue, entries};
use crate::output::conversation::summary;
use crate::output::list;
use crate::response::command_error::refusal;
use crate::response::reach;
use crate::response::row::ConversationRow;
use crate::text::language::{Phrase, phrase, t};
use crate::text::time::{self, parse_duration};

entries!(
    /// Lists conversations with their last message, pinned ones first.
    #[derive(Args)]
    async fn Conversations(
        client: &Client,
        /// Lists the archived ones instead.
        #[arg(long)]
        #[serde(default)]
        archived: bool,
    ) -> OneOf<ConversationList> {
        let is_listed = |it: &conversation::Conversation| {
            let is_begun = it.standing == ContactStanding::Stranger && it.draft.is_some();
            (it.standing == ContactStanding::Known || is_begun) && it.is_archived == archived
        };
        let mut conversations = rows(client, is_listed).await?;
        conversations.retain(|it| !it.deleted);
        Ok(ConversationList { conversations }.into())
    }

    fn ConversationList(conversations: Vec<ConversationRow>) -> String {
        list(conversations, summary, t!("no-conversations"))
    }

    /// Sets the nickname or the draft of a conversation, or mutes, archives or pins it.
    #[derive(Args)]
    #[user(whom)]
    async fn Conversation(
        client: &Client,
        /// Username, or at least the first eight digits of the account's id.
        whom: String,
        /// Name that only you see; empty for none.
        #[arg(long, value_name = "TEXT")]
        nickname: Option<String>,
        /// Text to be sent later; empty for none.
        #[arg(long, value_name = "TEXT")]
        draft: Option<String>,
        /// Keeps new messages off the screen of `run`. They stay unread.
        #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new())]
        #[arg(hide_possible_values = true)]
        mute: Option<bool>,
        #[doc = "Leaves the conversation out of the list until its next message, \
                 or for good if it is muted."]
        #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new())]
        #[arg(hide_possible_values = true)]
        archive: Option<bool>,
        /// Lists the conversation first.
        #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new())]
        #[arg(hide_possible_values = true)]
        pin: Option<bool>,
    ) -> OneOf<ConversationList> {
        let new =
            Preferences { nickname, draft, is_muted: mute, is_archived: archive, is_pinned: pin };
        let messenger = client.messenger().await?;
        let row = ConversationRow::of(&messenger, &messenger.set_preferences(&whom, new).await?);
        Ok(ConversationList { conversations: vec![row] }.into())
    }

    /// Deletes a conversation on this device: messages, files and draft. The contact stays.
    #[derive(Args)]
    #[user(whom)]
    #[traits(starts_delivery = *yes, is_long = *yes, queue = Queue::User)]
    async fn DeleteConversation(
        client: &Client,
        /// Username, or at least the first eight digits of the account's id.
        whom: String,
        /// Confirms the deletion, which cannot be undone.
        #[arg(long)]
        #[serde(default)]
        yes: bool,
    ) -> OneOf<Phrase> {
        let messenger = client.messenger().await?;
        let who = messenger.conversation(&whom).await?.with;
        if !yes {
            return Err(refusal(phrase!("error-confirm-conversation", who)));
        }
        messenger.delete_conversation(&whom).await?;
        Ok(phrase!("conversation-deleted", who).into())
    }

    /// Makes the following messages of a conversation disappear, on both sides.
    #[derive(Args)]
    #[user(username)]
    #[traits(starts_delivery = true, queue = Queue::User)]
    async fn Timer(
        client: &Client,
        /// Username.
        username: String,
        /// Lifetime of a message, such as 30s, 5m, 8h, 1d or 4w, or off. In JSON: seconds, or 0.
        #[arg(value_name = "DURATION", value_parser = parse_duration)]
        seconds: u32,
    ) -> OneOf<Phrase> {
        client.messenger().await?.set_timer(&username.parse()?, seconds).await?;
        Ok(time::timer(seconds).into())
    }

    /// Reports to a contact that the user is typing. Repeat it every few seconds.
    #[user(to)]
    async fn Typing(client: &Client, to: String) -> OneOf<Phrase> {
        client.messenger().await?.report_typing(&to.parse()?);
        Ok(phrase!("done").into())
    }

    /// Tries now to deliver all that waits for a user. While hidden, also receives from that user.
    #[derive(Args)]
    #[user(whom)]
    #[traits(starts_delivery = true)]
    async fn Connect(
        client: &Client,
        /// Username, or at least the first eight digits of the account's id.
        whom: String,
    ) -> OneOf<Phrase> {
        let who = client.messenger().await?.retry_all(&whom).await?;
        Ok(trying(client, &who).await?.into())
    }
);

/// Answers a request to deliver now, with the obstacle if one is known.
pub(super) async fn trying(client: &Client, who: &Correspondent) -> Result<Phrase, ClientError> {
    let messenger = client.messenger().await?;
    Ok(match messenger.conversation(&who.account_id.to_string()).await? {
        it if it.standing == ContactStanding::Blocked => phrase!("held-blocked", who),
        it if it.new_account_id.is_some() => phrase!("held-key-changed", who),
        _ if messenger.is_gone(&who.account_id) => phrase!("contact-gone", who),
        _ => phrase!("trying", who),
    })
}

pub(super) async fn rows(
    client: &Client,
    is_listed: impl Fn(&conversation::Conversation) -> bool,
) -> Result<Vec<ConversationRow>, ClientError> {
    let messenger = client.messenger().await?;
    let all = messenger.contacts().await?;
    let row = |it: &conversation::Conversation| ConversationRow {
        path: reach::path(&messenger, &it.with).map(Into::into),
        ..ConversationRow::of(&messenger, it)
    };
    Ok(all.iter().filter(|it| is_listed(it)).map(row).collect())
}
