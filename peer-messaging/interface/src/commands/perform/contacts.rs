//! Requests about contacts and conversations.

use peer_messaging::Correspondent;
use peer_messaging::conversation::{ContactStanding, Conversation, Preferences};
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;

use crate::commands::request::{ConversationSettings, Verification};
use crate::response::row::{ConversationRow, is_request};
use crate::response::{Response, Safety};
use crate::text::language::phrase;
use crate::text::time;

pub(super) async fn conversations(
    client: &Client,
    archived: bool,
) -> Result<Response, ClientError> {
    let is_listed = |it: &Conversation| {
        let is_begun = it.standing == ContactStanding::Stranger && it.draft.is_some();
        (it.standing == ContactStanding::Known || is_begun) && it.is_archived == archived
    };
    Ok(Response::Conversations { conversations: rows(client, is_listed).await? })
}

pub(super) async fn list(
    client: &Client,
    only: Option<ContactStanding>,
) -> Result<Response, ClientError> {
    let is_listed = |it: &Conversation| !it.is_self && only.is_none_or(|only| only == it.standing);
    Ok(Response::Contacts { contacts: rows(client, is_listed).await? })
}

pub(super) async fn requests(client: &Client, ignored: bool) -> Result<Response, ClientError> {
    let is_listed = |it: &Conversation| {
        if ignored { it.standing == ContactStanding::Ignored } else { is_request(it) }
    };
    Ok(Response::Requests { requests: rows(client, is_listed).await? })
}

pub(super) async fn set(
    client: &Client,
    settings: ConversationSettings,
) -> Result<Response, ClientError> {
    let ConversationSettings { whom, nickname, draft, mute, archive, pin } = settings;
    let new = Preferences { nickname, draft, is_muted: mute, is_archived: archive, is_pinned: pin };
    let conversation = client.messenger().await?.set_preferences(&whom, new).await?;
    Ok(Response::Conversations { conversations: vec![(&conversation).into()] })
}

pub(super) async fn timer(
    client: &Client,
    with: &str,
    seconds: u32,
) -> Result<Response, ClientError> {
    client.messenger().await?.set_timer(&with.parse()?, seconds).await?;
    Ok(time::timer(seconds).into())
}

pub(super) async fn typing(client: &Client, to: &str) -> Result<Response, ClientError> {
    client.messenger().await?.report_typing(&to.parse()?);
    Ok(phrase!("done").into())
}

pub(super) async fn connect(client: &Client, whom: &str) -> Result<Response, ClientError> {
    let who = client.messenger().await?.retry_all(whom).await?;
    trying(client, &who).await
}

/// Answers a request to deliver now, with the obstacle if one is known.
pub(super) async fn trying(client: &Client, who: &Correspondent) -> Result<Response, ClientError> {
    let messenger = client.messenger().await?;
    Ok(Response::from(match messenger.conversation(&who.account_id.to_string()).await? {
        it if it.standing == ContactStanding::Blocked => phrase!("held-blocked", who),
        it if it.new_account_id.is_some() => phrase!("held-key-changed", who),
        _ if messenger.is_gone(&who.account_id) => phrase!("contact-gone", who),
        _ => phrase!("trying", who),
    }))
}

pub(super) async fn accept(client: &Client, whom: &str) -> Result<Response, ClientError> {
    let who = client.messenger().await?.accept(whom).await?;
    Ok(phrase!("accepted", who).into())
}

pub(super) async fn ignore(client: &Client, whom: &str) -> Result<Response, ClientError> {
    let who = client.messenger().await?.ignore(whom).await?;
    Ok(phrase!("ignored", who).into())
}

pub(super) async fn block(client: &Client, whom: &str) -> Result<Response, ClientError> {
    let who = client.messenger().await?.block(whom).await?;
    Ok(phrase!("blocked", who).into())
}

pub(super) async fn unblock(client: &Client, whom: &str) -> Result<Response, ClientError> {
    let who = client.messenger().await?.unblock(whom).await?;
    Ok(phrase!("unblocked", who).into())
}

pub(super) async fn add(client: &Client, link: &str) -> Result<Response, ClientError> {
    let who = client.messenger().await?.add_contact(link.parse()?).await?;
    Ok(phrase!("added", who).into())
}

pub(super) async fn accept_key(
    client: &Client,
    who: &str,
    account: Option<String>,
) -> Result<Response, ClientError> {
    let shown = account.map(|it| it.trim().parse()).transpose()?;
    if !client.messenger().await?.accept_shown_key(&who.parse()?, shown).await? {
        return Err(ClientError::NumberNeeded(who.to_owned()));
    }
    Ok(phrase!("key-accepted", who).into())
}

pub(super) async fn verify(
    client: &Client,
    request: Verification,
) -> Result<Response, ClientError> {
    let (Verification { whom, confirm, number, clear }, messenger) =
        (request, client.messenger().await?);
    let (own, conversation) = messenger.safety_number(&whom).await?;
    let (who, key_changed) = (conversation.with.to_string(), conversation.new_account_id.is_some());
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
    Ok(Response::SafetyNumber(Safety {
        with: who,
        digits: own.digits(),
        emoji: own.emoji(),
        verified: conversation.is_verified,
        key_changed,
    }))
}

pub(super) async fn name(client: &Client, display_name: String) -> Result<Response, ClientError> {
    client.messenger().await?.set_display_name(display_name).await?;
    Ok(phrase!("named").into())
}

async fn rows(
    client: &Client,
    is_listed: impl Fn(&Conversation) -> bool,
) -> Result<Vec<ConversationRow>, ClientError> {
    let all = client.messenger().await?.conversations().await?;
    Ok(all.iter().filter(|it| is_listed(it)).map(ConversationRow::from).collect())
}
