//! Envelopes: creation, and validation of received ones.

use prost::Message as _;
use sha2::{Digest, Sha256};
use telegraph_proto::account::{AccountId, DeviceId};
use telegraph_proto::peer::{Content, Envelope};

use crate::model::content::{self, ContentError};
use crate::model::message::MessageId;

/// Maximum size of an envelope in bytes: the longest text with all that can accompany it.
const MAX_ENVELOPE_BYTES: usize = 24 * 1024;
/// Maximum number of envelopes, or of read receipts, in one call.
pub(crate) const MAX_ENVELOPES: usize = 256;
/// Total size of the envelopes in one call, in bytes. It is well below [`MAX_MESSAGE_BYTES`], and
/// larger than a single envelope.
pub(crate) const BATCH_BYTES: usize = 512 * 1024;
/// Maximum size of a request in bytes.
pub(crate) const MAX_MESSAGE_BYTES: usize = 1024 * 1024;
/// Highest sequence number. At a thousand messages per second, it is reached after nine thousand
/// years.
pub(crate) const MAX_SEQUENCE: u64 = 1 << 48;
/// Version of the protocol between messengers.
pub(crate) const PROTOCOL_VERSION: u32 = 2;

/// Sender of an envelope.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Sender {
    pub(crate) account_id: AccountId,
    pub(crate) device_id: DeviceId,
}

/// Reason for which an envelope is not stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// The envelope is for another account.
    NotAddressee,
    /// The envelope will never be accepted, for the reason given.
    Refused(&'static str),
    /// The content will never be accepted.
    Content(ContentError),
}

/// Envelope whose fields were all checked.
///
/// - The sender is the caller, and the recipient is this account.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Checked {
    pub(crate) id: MessageId,
    pub(crate) device_id: DeviceId,
    pub(crate) sequence: u64,
    pub(crate) previous: Vec<u8>,
    /// Content, or `None` if only a newer program can interpret it.
    pub(crate) content: Option<Content>,
    /// Encoded envelope, as it is stored.
    pub(crate) encoded: Vec<u8>,
}

/// Returns the hash that links the next envelope to the one with this id. The content is not part
/// of it: a pending message can be edited or cancelled, and must leave no trace of its first text.
pub(crate) fn link(id: MessageId) -> Vec<u8> {
    Sha256::digest(id.as_bytes()).to_vec()
}

/// Creates an outgoing envelope. `link` is its sequence number and the hash of the previous
/// envelope, which is empty for the first.
pub(crate) fn compose(
    sender: &Sender,
    to: &AccountId,
    id: MessageId,
    link: (u64, &[u8]),
    composed_unix_ms: u64,
    content: &Content,
) -> Envelope {
    let (sequence, previous) = link;
    Envelope {
        message_id: id.as_bytes().to_vec(),
        from_account_id: sender.account_id.as_bytes().to_vec(),
        from_device_id: sender.device_id.as_bytes().to_vec(),
        to_account_id: to.as_bytes().to_vec(),
        sequence,
        previous: if previous.is_empty() { vec![0; 32] } else { previous.to_vec() },
        composed_unix_ms,
        content: content.encode_to_vec(),
    }
}

/// Checks an envelope that `caller` sent to `own`. Fails with the first problem.
pub(crate) fn check(
    encoded: Vec<u8>,
    caller: &AccountId,
    own: &AccountId,
) -> Result<Checked, Refusal> {
    let refused = Refusal::Refused;
    if encoded.len() > MAX_ENVELOPE_BYTES {
        return Err(refused("the envelope is larger than 24 KiB"));
    }
    let envelope = Envelope::decode(encoded.as_slice()).map_err(|_| refused("not an envelope"))?;
    let id = MessageId::from_slice(&envelope.message_id)
        .map_err(|_| refused("the message id is not a UUID of version 7"))?;
    let from = AccountId::from_slice(&envelope.from_account_id)
        .map_err(|_| refused("the sender's account id must have 32 bytes"))?;
    if from != *caller {
        return Err(refused("the envelope's sender is not the authenticated account"));
    }
    let to = AccountId::from_slice(&envelope.to_account_id)
        .map_err(|_| refused("the addressee's account id must have 32 bytes"))?;
    if to != *own {
        return Err(Refusal::NotAddressee);
    }
    let device_id = DeviceId::from_slice(&envelope.from_device_id)
        .map_err(|_| refused("the sender's device id must have 16 bytes"))?;
    if envelope.sequence == 0 || envelope.sequence > MAX_SEQUENCE {
        return Err(refused("the sequence number is out of bounds"));
    }
    if envelope.previous.len() != 32 {
        return Err(refused("the hash of the previous envelope must have 32 bytes"));
    }
    let content = content::parse(&envelope.content).map_err(Refusal::Content)?;
    let Envelope { sequence, previous, .. } = envelope;
    Ok(Checked { id, device_id, sequence, previous, content, encoded })
}
