//! Errors of connecting to a cluster.

use raft_core_wire::rpc::tls::TlsError;
use thiserror::Error;

/// Error of connecting to a cluster or of asking it for a read index. Proposals return a
/// [`ProposeError`](crate::ProposeError), like those on a member.
#[derive(Clone, Debug, Error)]
#[non_exhaustive]
pub enum ConnectError {
    /// The configuration is invalid; correct it.
    #[error("invalid client configuration: {0}")]
    Config(String),
    /// The credentials cannot be used; correct them.
    #[error(
        "failed to load the client's TLS credentials: {0}; check the certificate, key and CA \
         files"
    )]
    Tls(#[from] TlsError),
    /// No member, or none that leads, answered before the deadline.
    #[error(
        "no member could be reached; the last attempt: {detail}. Check the addresses, and that a \
         quorum of the members is running"
    )]
    Unreachable {
        /// Result of the last attempt, for a human.
        detail: String,
    },
}
