//! Leaf: reasons for which a relay does not help.

use std::io;

use telegraph_proto::relay::Outcome;

/// Error of using a relay.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The connection has failed, ended or timed out.
    #[error(
        "the relay does not answer, so no connection can go through it: check your network, and \
         tell the operator if this persists"
    )]
    Unreachable(#[from] io::Error),
    /// The other end does not prove the relays' key.
    #[error(
        "failed to authenticate the relay: its key is not the one that the server announced; ask \
         the operator to give all relays and managers the same relay.key"
    )]
    WrongKey,
    /// The other account has no line, or does not answer.
    #[error("the other side does not answer at the relay: they may be offline, so try later")]
    Away,
    /// A limit of the relay is reached. A later attempt may succeed.
    #[error("the relay is busy: try again later")]
    Busy,
    /// The pass is damaged, signed with another key, or for another account.
    #[error(
        "the relay pass (an access token from the server) is invalid: if this persists, tell the \
         server's operator"
    )]
    BadPass,
    /// The pass has expired by the relay's clock.
    #[error(
        "the relay pass (an access token from the server) has expired: connect to the server to \
         renew it"
    )]
    Expired,
    /// The relay has seen a newer login of another device.
    #[error("the relay refused this device: another device has logged in since; log in again")]
    Replaced,
    /// One side does not know what the other has sent.
    #[error("the relay speaks another version of the protocol: update Telegraph or the relay")]
    Unsupported,
    /// An argument cannot be used.
    #[error("{0}")]
    Invalid(&'static str),
}

/// Returns a relay's refusal as an error.
pub(crate) fn accepted(outcome: Outcome) -> Result<(), Error> {
    Err(match outcome {
        Outcome::Accepted => return Ok(()),
        Outcome::Away => Error::Away,
        Outcome::Busy => Error::Busy,
        Outcome::BadPass => Error::BadPass,
        Outcome::Expired => Error::Expired,
        Outcome::Replaced => Error::Replaced,
        Outcome::Unsupported | Outcome::Unspecified => Error::Unsupported,
    })
}
