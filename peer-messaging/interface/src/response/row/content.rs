//! Contents of a message besides its text.

use peer_messaging::file::{Transfer, TransferState, safe_name};
use peer_messaging::message::MessageKind;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Kind of a message.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "content", rename_all = "kebab-case")]
pub enum ContentRow {
    #[default]
    Text,
    /// Offer of a file; of a picture if it has a width. The name is made harmless.
    File {
        name: String,
        size_bytes: u64,
        media_type: String,
        width: u32,
        height: u32,
    },
    ContactRequest,
    /// New lifetime of the following messages; 0 for ever.
    Timer {
        seconds: u32,
    },
    Deleted,
    /// Message of a newer program. It is interpreted after an update.
    Unknown,
}

/// Transfer of a file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TransferRow {
    /// `offered`, `waiting`, `transferring`, `disk-full`, `disk-error`, `paused`, `paused-by-peer`,
    /// `held`, `complete`, `removed`, `declined`, `withdrawn` or `corrupt`.
    pub state: String,
    pub done_bytes: u64,
    /// True if the whole file is in this profile.
    pub stored: bool,
}

/// Formatted part of a text: a range of its bytes in UTF-8, without `end`.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
pub struct SpanRow {
    pub start: usize,
    pub end: usize,
    /// `bold`, `italic`, `strikethrough`, `code` or `plain`.
    pub style: String,
}

impl From<Transfer> for TransferRow {
    fn from(it: Transfer) -> Self {
        let state = match it.state {
            TransferState::Offered => "offered",
            TransferState::Waiting => "waiting",
            TransferState::Transferring => "transferring",
            TransferState::DiskFull => "disk-full",
            TransferState::DiskError => "disk-error",
            TransferState::Paused => "paused",
            TransferState::PausedByPeer => "paused-by-peer",
            TransferState::Held => "held",
            TransferState::Complete => "complete",
            TransferState::Removed => "removed",
            TransferState::Declined => "declined",
            TransferState::Withdrawn => "withdrawn",
            TransferState::Corrupt => "corrupt",
        };
        Self { state: state.to_owned(), done_bytes: it.done_bytes, stored: it.is_stored }
    }
}

impl From<MessageKind> for ContentRow {
    fn from(kind: MessageKind) -> Self {
        match kind {
            MessageKind::Text => Self::Text,
            MessageKind::File(it) => Self::File {
                name: safe_name(&it.name),
                size_bytes: it.size_bytes,
                media_type: it.media_type,
                width: it.width,
                height: it.height,
            },
            MessageKind::ContactRequest => Self::ContactRequest,
            MessageKind::Timer(seconds) => Self::Timer { seconds },
            MessageKind::Deleted => Self::Deleted,
            MessageKind::Unknown => Self::Unknown,
        }
    }
}
