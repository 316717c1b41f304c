//! Errors of queries.

use raft_core_wire::codec::Unencodable;
use thiserror::Error;

/// Error of a query. A query changes nothing, so it is always safe to ask again.
#[derive(Clone, Debug, Error)]
#[non_exhaustive]
pub enum QueryError {
    /// No member that could be reached knows this query, or any at all.
    #[error("the query is unsupported: {detail}")]
    Unsupported {
        /// Member, cause and remedy, for a human.
        detail: String,
    },
    /// The query or its answer would be read wrong, or the answer cannot be read.
    #[error(
        "the types differ from the members': {what}. Build this client with the same query and \
         answer types as the members"
    )]
    Schema {
        /// Path and difference, such as `Query::Get.key: i64 is read as u64`.
        what: String,
    },
    /// The query could not be encoded.
    #[error("failed to send the query, so correct its type or value before retrying: {0}")]
    Unencodable(#[from] Unencodable),
    /// The query is too large, and was not sent.
    #[error("the query is too large: {bytes} bytes, and the limit is {limit}. Split it")]
    TooLarge {
        /// Size of the query, in bytes.
        bytes: usize,
        /// Maximum size, in bytes.
        limit: usize,
    },
    /// The answer is too large.
    #[error(
        "the answer is too large: {bytes} bytes, and the limit is {limit}. Ask for it in pages"
    )]
    AnswerTooLarge {
        /// Size of the answer, in bytes.
        bytes: usize,
        /// Maximum size, in bytes.
        limit: usize,
    },
    /// The state machine returned an error or panicked. No other member was asked.
    #[error("the query failed at {detail}")]
    Failed {
        /// Member and cause, for a human.
        detail: String,
    },
    /// No member answered at that level before the deadline. Try again, or at a weaker level.
    #[error(
        "no member answered the query in time; the last attempt: {detail}. Retry, or use a weaker \
         consistency level"
    )]
    Unavailable {
        /// Result of the last attempt, for a human.
        detail: String,
    },
}
