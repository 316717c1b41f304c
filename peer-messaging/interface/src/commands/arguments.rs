//! Arguments that commands of several subjects take.

use std::str::FromStr;

use clap::ValueEnum;
use peer_messaging::{DeliveryStage, Message, MessageId};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;

use crate::text::language::t;

/// Stage that a message must reach.
#[derive(Debug, Clone, Copy, PartialEq, Default, ValueEnum, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum TargetStage {
    /// Stored durably on this machine.
    #[default]
    Pending,
    /// Sent to the recipient's client, which proved its identity.
    Sent,
    /// Stored durably by the recipient's client.
    Delivered,
    /// Shown to the recipient.
    Read,
}

/// Number of a message in this profile, or its id.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum MessageRef {
    Number(u64),
    Id(String),
}

impl FromStr for MessageRef {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match (text.strip_prefix('#').unwrap_or(text).parse(), text.parse::<MessageId>()) {
            (Ok(number), _) => Ok(Self::Number(number)),
            (_, Ok(id)) => Ok(Self::Id(id.to_string())),
            _ => Err(t!("not-a-message")),
        }
    }
}

impl TargetStage {
    pub(crate) fn stage(self) -> DeliveryStage {
        match self {
            Self::Pending => DeliveryStage::Pending,
            Self::Sent => DeliveryStage::Sent,
            Self::Delivered => DeliveryStage::Delivered,
            Self::Read => DeliveryStage::Read,
        }
    }
}

pub(super) async fn find(client: &Client, message: &MessageRef) -> Result<Message, ClientError> {
    let messenger = client.messenger().await?;
    Ok(match message {
        MessageRef::Number(number) => messenger.message(*number).await?,
        MessageRef::Id(id) => messenger.message_by_id(id.parse()?).await?,
    })
}
