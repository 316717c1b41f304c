//! Failure of a query on a member.

use thiserror::Error;

/// Error of [`Node::query`](crate::Node::query). A query changes nothing, so it can be repeated.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum QueryError {
    /// The node was started without queries.
    #[error("this member was started without queries; use `start_with_queries`")]
    Unsupported,
    /// The query is larger than 64 KiB.
    #[error("the query is larger than 64 KiB when encoded; split it")]
    TooLarge,
    /// The answer is larger than 4 MiB.
    #[error("the answer is larger than 4 MiB when encoded; ask for it in pages")]
    AnswerTooLarge,
    /// The state machine returned an error or panicked, or the level names a lost position.
    #[error("the query failed: {0}")]
    Failed(String),
    /// This member cannot answer at that level now. Another one may.
    #[error(
        "this member cannot answer the query now, but another member or a retry may succeed: {0}"
    )]
    Unavailable(String),
}
