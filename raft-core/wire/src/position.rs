//! Positions in the replicated log.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use thiserror::Error;

/// A position in the replicated log (Raft paper §5.3).
///
/// Positions compare like logs in §5.4.1 of the paper: by term, then by index. For committed
/// positions, this is the order of their indexes. The default, `T0-I0`, is the start of every log:
/// the entry that formed the cluster, or an empty log.
///
/// The text form is `T2-I434`; [`FromStr`] parses it. It is suitable as the id of an event.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct Position {
    /// Term of the leader that created the entry; 0 only for the entry that formed the cluster.
    pub term: u64,
    /// Index of the entry, from 0, without gaps.
    pub index: u64,
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "T{}-I{}", self.term, self.index)
    }
}

/// Error of text that is not a [`Position`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("invalid log position: expected a term and an index, such as T2-I434")]
pub struct NoPosition;

impl FromStr for Position {
    type Err = NoPosition;

    /// Parses exactly the format that [`Display`](fmt::Display) writes.
    fn from_str(text: &str) -> Result<Position, NoPosition> {
        let numbers = text.strip_prefix('T').and_then(|text| text.split_once("-I"));
        let (term, index) = numbers.ok_or(NoPosition)?;
        let number = |digits: &str| digits.parse().map_err(|_| NoPosition);
        let position = Position { term: number(term)?, index: number(index)? };
        // `parse` accepts several spellings of a number.
        (position.to_string() == text).then_some(position).ok_or(NoPosition)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_term_is_further_than_a_higher_index() {
        assert!(Position { term: 2, index: 3 } > Position { term: 1, index: 9 });
        assert!(Position { term: 2, index: 3 } < Position { term: 2, index: 4 });
        assert_eq!(Position { term: 3, index: 17 }.to_string(), "T3-I17");
    }

    #[test]
    fn a_position_is_read_back_from_its_text_and_other_text_is_refused() {
        for position in [Position::default(), Position { term: u64::MAX, index: 434 }] {
            assert_eq!(position.to_string().parse(), Ok(position));
            let json = serde_json::to_string(&position).unwrap();
            assert_eq!(serde_json::from_str::<Position>(&json).unwrap(), position);
        }
        let others = ["", "T1", "T1-I", "I1-T1", "T+1-I1", "T01-I1", "T1-I1 ", "T1-I-1"];
        for text in others.into_iter().chain(["T18446744073709551616-I1"]) {
            assert_eq!(text.parse::<Position>(), Err(NoPosition), "{text}");
        }
    }
}
