//! Remembers where the term has jumped, to recognise positions of other histories after the log
//! that could show it is gone.
//!
//! A new or restored cluster takes its first term from the clock. The positions that a restore has
//! lost, and those of an earlier installation, lie within that jump. Each gap is a fact about the
//! committed log, so members may know different ones, and no entry depends on them.

use raft_core_wire::position::Position;
use telegraph_proto::raft as proto;

use crate::consensus::adapter::wire::{read_position, wire_position};

/// Smallest jump that is recorded. Failed elections rarely cause one, and no restore is as quick.
const JUMP_MIN: u64 = 16;

/// Number of gaps that are kept, which fit into the head of a snapshot. The smallest goes first.
const GAPS_MAX: usize = 1024;

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct TermGaps(Vec<proto::TermGap>);

impl TermGaps {
    /// Notes that the entry at `next` follows the one at `last`. Returns whether that is a gap.
    pub(crate) fn note(&mut self, last: Position, next: Position) -> bool {
        let is_gap = next.term.saturating_sub(last.term) >= JUMP_MIN;
        if is_gap {
            self.0.push(proto::TermGap { last: Some(wire_position(last)), next_term: next.term });
            self.0.sort_by_key(|gap| {
                std::cmp::Reverse(gap.next_term.saturating_sub(last_of(gap).term))
            });
            self.0.truncate(GAPS_MAX);
        }
        is_gap
    }

    pub(crate) fn contain(&self, position: Position) -> bool {
        self.0.iter().any(|gap| last_of(gap) < position && position.term < gap.next_term)
    }

    pub(crate) fn read(wire: Option<proto::TermGaps>) -> TermGaps {
        TermGaps(wire.unwrap_or_default().gaps)
    }

    /// Returns `None` if there are none.
    pub(crate) fn to_wire(&self) -> Option<proto::TermGaps> {
        (!self.0.is_empty()).then(|| proto::TermGaps { gaps: self.0.clone() })
    }
}

fn last_of(gap: &proto::TermGap) -> Position {
    gap.last.map(read_position).unwrap_or_default()
}
