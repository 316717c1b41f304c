//! Results of a delivery attempt.

use tonic::Status;

use crate::context::LookupError;
use crate::store::error::StoreError;
use crate::store::inbox::UsedSequence;
use crate::transport::connection::ConnectError;

/// Reason for another delivery attempt.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DeliveryError {
    /// The peer was not reached at any address, or no address is known.
    #[error("delivery failed and will be retried: the peer was not reached")]
    Unreachable(#[source] Option<ConnectError>),
    /// A call failed.
    #[error("delivery to the peer will be retried, because the call failed: {0}")]
    CallFailed(Status),
    /// No answer in time.
    #[error("delivery timed out and will be retried: the peer gave no answer in time")]
    Timeout,
    /// The other end cannot accept more now.
    #[error("delivery is delayed and will be retried: the other side is busy")]
    Busy,
    /// The other end has another message under one of our numbers: this store has lost newer
    /// messages.
    #[error(
        "the profile may be an old copy: the other side has newer messages of this device than are \
         here; pending messages are renumbered and sent again automatically"
    )]
    Outdated(UsedSequence),
    /// The other end returned an invalid answer.
    #[error("delivery will be retried, because the peer's response is malformed")]
    InvalidAnswer,
    /// The lookup in the directory failed.
    #[error(transparent)]
    Lookup(#[from] LookupError),
    /// Our own store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Result of a delivery attempt without an error.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum AttemptOutcome {
    /// Everything was delivered.
    Complete,
    /// The peer is blocked, or a decision about its new key is pending.
    Held,
}
