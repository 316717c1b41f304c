//! Limits and levels of the stream of queries, on which members and clients agree.

use std::time::Duration;

use telegraph_proto::raft;
use telegraph_proto::raft::tagged_query::Level;

use crate::position::Position;
use crate::read_level::ReadLevel;

/// Maximum size of a query, in bytes: a thousand keys. Members keep it while it waits.
pub const QUERY_BYTES: usize = 64 << 10;

/// Maximum size of an answer, in bytes. The client's other answers wait behind it.
pub const ANSWER_BYTES: usize = 4 << 20;

/// Size from which a message takes no further query or answer, in bytes.
pub const MESSAGE_BYTES: usize = 128 << 10;

/// Number of places that the unanswered queries of one stream may take; further ones wait in the
/// client. It allows 20,000 small queries a second at a latency of a tenth of a second.
pub const WINDOW: u32 = 2048;

/// Returns the places that a query of this size takes: one, and another for each 4 KiB.
#[must_use]
pub fn places(bytes: usize) -> u32 {
    1 + (bytes.min(QUERY_BYTES) >> 12) as u32
}

/// Converts a level to its wire format. An age is rounded down, which is stricter.
#[must_use]
pub fn write_level(level: ReadLevel) -> Option<Level> {
    match level {
        ReadLevel::AtLeast(Position { term, index }) => {
            Some(Level::AtLeast(raft::Position { term, index }))
        }
        ReadLevel::Stale { max_age } => {
            Some(Level::MaxAgeMs(max_age.as_millis().try_into().unwrap_or(u64::MAX)))
        }
        _ => None,
    }
}

/// Reads a level. One of a later release counts as the strictest.
#[must_use]
pub fn read_level(level: Option<Level>) -> ReadLevel {
    match level {
        Some(Level::AtLeast(raft::Position { term, index })) => {
            ReadLevel::AtLeast(Position { term, index })
        }
        Some(Level::MaxAgeMs(age)) => ReadLevel::Stale { max_age: Duration::from_millis(age) },
        None => ReadLevel::Linearizable,
    }
}
