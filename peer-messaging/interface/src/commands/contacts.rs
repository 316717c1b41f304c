//! Commands about contacts, strangers and their keys.

use clap::Args;
use peer_messaging::conversation::{ContactStanding, Conversation};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;

use crate::commands::conversations::rows;
use crate::commands::entry::{Queue, Reply, entries};
use crate::commands::invitation;
use crate::output::conversation::{contact, request};
use crate::output::{list, qr_code};
use crate::response::row::{ConversationRow, is_request};
use crate::text::language::{Phrase, phrase, t};

entries!(
    /// Lists your contacts, strangers who wrote, and blocked users.
    #[derive(Args)]
    async fn Contacts(client: &Client) -> OneOf<ContactList> {
        Ok(ContactList { contacts: rows(client, |it| !it.is_self).await? }.into())
    }

    fn ContactList(contacts: Vec<ConversationRow>) -> String {
        list(contacts, contact, t!("no-contacts"))
    }

    /// Lists the strangers who wait for your decision. `read NAME` shows what one of them wrote.
    #[derive(Args)]
    async fn Requests(
        client: &Client,
        /// Lists the ignored ones instead.
        #[arg(long)]
        #[serde(default)]
        ignored: bool,
    ) -> OneOf<RequestList> {
        let is_listed = |it: &Conversation| {
            if ignored { it.standing == ContactStanding::Ignored } else { is_request(it) }
        };
        Ok(RequestList { requests: rows(client, is_listed).await? }.into())
    }

    fn RequestList(requests: Vec<ConversationRow>) -> String {
        list(requests, request, t!("no-requests"))
    }

    /// Lets a user write to you, as an answer also does.
    #[derive(Args)]
    #[user(whom)]
    #[traits(starts_delivery = true, queue = Queue::User)]
    async fn Accept(
        client: &Client,
        /// Username, or at least the first eight digits of the account's id.
        whom: String,
    ) -> OneOf<Phrase> {
        let who = client.messenger().await?.accept(&whom).await?;
        Ok(phrase!("accepted", who).into())
    }

    /// Puts a request aside. Its sender is not notified.
    #[derive(Args)]
    #[user(whom)]
    #[traits(queue = Queue::User)]
    async fn Ignore(
        client: &Client,
        /// Username, or at least the first eight digits of the account's id.
        whom: String,
    ) -> OneOf<Phrase> {
        let who = client.messenger().await?.ignore(&whom).await?;
        Ok(phrase!("ignored", who).into())
    }

    /// Stops accepting messages from a user, who is not notified. Alone, lists the blocked users.
    #[derive(Args)]
    #[user(whom)]
    #[traits(queue = Queue::User)]
    async fn Block(
        client: &Client,
        /// Username, or at least the first eight digits of the account's id.
        whom: Option<String>,
    ) -> OneOf<Phrase, ContactList> {
        let Some(whom) = whom else {
            let blocked = rows(client, |it| !it.is_self && it.standing == ContactStanding::Blocked);
            return Ok(ContactList { contacts: blocked.await? }.into());
        };
        let who = client.messenger().await?.block(&whom).await?;
        Ok(phrase!("blocked", who).into())
    }

    /// Accepts messages from a blocked user again.
    #[derive(Args)]
    #[user(whom)]
    #[traits(connects = true, queue = Queue::User)]
    async fn Unblock(
        client: &Client,
        /// Username, or at least the first eight digits of the account's id.
        whom: String,
    ) -> OneOf<Phrase> {
        let who = client.messenger().await?.unblock(&whom).await?;
        Ok(phrase!("unblocked", who).into())
    }

    /// Shows your contact link, and its QR code.
    #[derive(Args)]
    async fn Link(client: &Client) -> OneOf<OwnLink> {
        Ok(OwnLink { link: client.link().await?.to_string() }.into())
    }

    fn OwnLink(link: String) -> String {
        format!("{}\n{link}", qr_code(link))
    }

    /// Adds the contact of a link. Its key is trusted instead of the server's answer.
    #[derive(Args)]
    #[traits(connects = true)]
    async fn Add(
        client: &Client,
        /// Contact link or invitation link, in quotes.
        link: String,
    ) -> OneOf<Phrase> {
        let who = invitation::add(client, &link).await?;
        Ok(phrase!("added", who).into())
    }

    /// Sends to the new key that the server names for a user. The user may have replaced theirs,
    /// or it is that of a new account or an impostor: first ask the user in another way.
    ///
    /// If the key has changed once more, this is refused until `verify` has shown the newest.
    #[derive(Args)]
    #[user(username)]
    #[traits(starts_delivery = true, queue = Queue::User)]
    async fn AcceptKey(
        client: &Client,
        /// Username.
        username: String,
        /// Accepts only the key of this account: `new_account_id` in `contacts --json`.
        #[arg(long, value_name = "ID")]
        #[serde(skip_serializing_if = "Option::is_none")]
        account: Option<String>,
    ) -> OneOf<Phrase> {
        let shown = account.map(|it| it.trim().parse()).transpose()?;
        if !client.messenger().await?.accept_shown_key(&username.parse()?, shown).await? {
            return Err(ClientError::NumberNeeded(username));
        }
        Ok(phrase!("key-accepted", who = username).into())
    }

    /// Shows the safety number that you share with a user, or marks the user as verified.
    ///
    /// Both of you run this, and compare in person or by telephone. If the numbers are equal, no
    /// other person can read your messages, not even with the help of the server.
    #[derive(Args)]
    #[user(whom)]
    #[traits(starts_delivery = number.is_some(), queue = Queue::Managers)]
    async fn Verify(
        client: &Client,
        /// Username, or at least the first eight digits of the account's id.
        whom: String,
        /// Marks the user as verified: you have compared the numbers yourself.
        #[arg(long, group = "mark")]
        #[serde(default)]
        confirm: bool,
        /// Marks the user as verified if these digits from their screen or QR code, in quotes, are
        /// yours. This also accepts a new key.
        #[arg(long, group = "mark", value_name = "DIGITS")]
        number: Option<String>,
        /// Removes the mark.
        #[arg(long, group = "mark")]
        #[serde(default)]
        clear: bool,
    ) -> OneOf<Phrase, Safety> {
        let messenger = client.messenger().await?;
        let (own, conversation) = messenger.safety_number(&whom).await?;
        let (who, key_changed) =
            (conversation.with.to_string(), conversation.new_account_id.is_some());
        if clear {
            messenger.clear_verification(&whom).await?;
            return Ok(phrase!("unverified", who).into());
        }
        if confirm && key_changed {
            return Err(ClientError::NumberNeeded(who));
        }
        if let Some(theirs) = number.or(confirm.then(|| own.digits())) {
            messenger.verify(&whom, &theirs).await?;
            return Ok(phrase!("verified", who).into());
        }
        messenger.mark_key_shown(&conversation).await?;
        let (digits, emoji, verified) = (own.digits(), own.emoji(), conversation.is_verified);
        Ok(Safety { with: who, digits, emoji, verified, key_changed }.into())
    }
);

/// Safety number with a user.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Safety {
    pub with: String,
    /// Twelve groups of five digits. The QR code has them without spaces.
    pub digits: String,
    pub emoji: String,
    pub verified: bool,
    /// True if the number is that of a new key, which waits for acceptance.
    pub key_changed: bool,
}

impl Reply for Safety {
    fn text(&self) -> String {
        let rows = |parts: Vec<String>, each| {
            parts.chunks(each).map(|row| format!("    {}\n", row.join(" "))).collect::<String>()
        };
        let digits = rows(self.digits.split(' ').map(Into::into).collect(), 4);
        let (emoji, who) = (rows(self.emoji.chars().map(Into::into).collect(), 8), &self.with);
        let advice = match (self.key_changed, self.verified) {
            (true, _) => t!("verify-changed", who),
            (_, true) => t!("verified", who),
            _ => t!("verify-advice", who),
        };
        format!("{}\n{digits}\n{emoji}\n{advice}", qr_code(&self.digits.replace(' ', "")))
    }
}
