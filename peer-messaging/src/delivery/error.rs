//! Results of a delivery attempt.

use tonic::Status;

use crate::context::LookupError;
use crate::store::delivery::inbox::UsedSequence;
use crate::store::error::StoreError;
use crate::transport::connection::ConnectError;

/// Reason for another delivery attempt.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DeliveryError {
    /// The peer was not reached at any address, or no address is known.
    #[error("the peer is unreachable and may be offline")]
    Unreachable(#[source] Option<ConnectError>),
    /// A call failed.
    #[error("a request to the peer failed: {0}")]
    CallFailed(Status),
    /// No answer in time.
    #[error("the peer gave no answer in time")]
    Timeout,
    /// The other end cannot accept more now.
    #[error("the peer cannot accept more messages now")]
    Busy,
    /// The other end has another message under one of our numbers: this store has lost newer
    /// messages.
    #[error(
        "this profile may be an old copy: it lacks messages that the peer received from this \
         device, so pending messages are renumbered"
    )]
    Outdated(UsedSequence),
    /// The other end returned an invalid answer.
    #[error("the peer's response is malformed")]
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
