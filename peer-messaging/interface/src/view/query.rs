//! Queries of the screen to an online client, in its own process or another.
//! Answers contain no translated text.

use std::time::Duration;

use peer_messaging::MessengerError;
use peer_messaging::conversation::Preferences;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use telegraph_sdk::error::ClientError;

use crate::response::row::{ConversationRow, MessageRow};
use crate::view::online::Online;
use crate::view::timeline::{Portable, Position, Timeline};

/// Time limit for finding a user. Keys wait meanwhile, so that none goes to the wrong conversation.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);

/// Question or instruction. The answer is `()` unless another is named.
#[derive(Debug, Serialize, Deserialize)]
pub enum Query {
    /// Returns [`Online::snapshot`].
    Snapshot,
    /// Returns [`Online::conversations`].
    Conversations,
    /// Returns the rows of the contacts whose conversations are deleted.
    Deleted,
    /// Returns a [`Portable`] timeline.
    Timeline {
        whom: String,
        position: Position,
        reveals: bool,
    },
    /// Returns the rows of those messages that still exist.
    Messages(Vec<u64>),
    /// Returns the name of this account.
    OwnName,
    /// Returns the same, and creates the notes to oneself.
    Notes,
    /// Returns the name of a user, who is stored from now on.
    LookUp(String),
    Draft {
        whom: String,
        text: String,
    },
    Shown(Vec<u64>),
    Typing(String),
    Focus(String),
    DismissWarnings,
}

impl Query {
    pub(crate) async fn answer(self, online: &Online) -> Result<Value, ClientError> {
        let Online { client, messenger, .. } = online;
        match self {
            Self::Snapshot => return Ok(json!(online.snapshot())),
            Self::Conversations => return Ok(json!(online.conversations().await?)),
            Self::Deleted => {
                let all = messenger.contacts().await?;
                let rows = all.iter().map(|it| ConversationRow::of(messenger, it));
                return Ok(json!(Vec::from_iter(rows.filter(|it| it.deleted))));
            }
            Self::Timeline { whom, position, reveals } => {
                let timeline = Timeline::load(messenger, &whom, position, reveals).await?;
                return Ok(json!(Portable::from(timeline)));
            }
            Self::Messages(numbers) => {
                let mut rows = Vec::new();
                for number in numbers {
                    rows.extend(messenger.message(number).await.iter().map(MessageRow::from));
                }
                return Ok(json!(rows));
            }
            Self::OwnName => return Ok(client.link().await?.username.as_str().into()),
            Self::Notes => {
                return Ok(messenger.add_contact(client.link().await?).await?.to_string().into());
            }
            Self::LookUp(name) => return Ok(look_up(online, &name).await?.into()),
            Self::Draft { whom, text } => {
                let new = Preferences { draft: Some(text), ..Preferences::default() };
                messenger.set_preferences(&whom, new).await?;
            }
            Self::Shown(numbers) => {
                messenger.mark_shown(numbers).await?;
                online.changes.send_replace(());
            }
            Self::Typing(to) => to.parse().iter().for_each(|to| messenger.report_typing(to)),
            Self::Focus(whom) => {
                online.focus(Some(whom));
                online.changes.send_replace(());
            }
            Self::DismissWarnings => online.dismiss_warnings(),
        }
        Ok(Value::Null)
    }
}

async fn look_up(online: &Online, name: &str) -> Result<String, MessengerError> {
    let found = online.messenger.set_preferences(name, Preferences::default());
    let limit = online.client.managers().internal().distance().extend(LOOKUP_TIMEOUT);
    match tokio::time::timeout(limit, found).await {
        Ok(found) => Ok(found?.with.to_string()),
        Err(why) => Err(MessengerError::DirectoryUnavailable(why.to_string())),
    }
}
