//! Compares all rows of the members at one position, table by table.
//!
//! Any member may propose the entry that begins a round. Each one then sums its rows as they are at
//! that entry, and proposes its sums. So all learn the same from the log, whoever leads, and each
//! judges only itself. `node/comparisons.rs` runs the rounds.
//!
//! - A member judges only by sums that this process has taken, so an old round that it replays can
//!   never blame it for rows that it no longer has.
//! - Members that are fenced propose nothing, and damaged ones count towards no majority.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use raft_core_wire::member::{ClusterId, NodeId};
use raft_core_wire::position::Position;
use telegraph_proto::raft::{self as proto, RowSums, TableSum};
use tokio::sync::{oneshot, watch};

use crate::membership::registry::MemberRegistry;

/// This node's part in the rounds.
#[derive(Debug, Default)]
pub(crate) struct RowComparison {
    /// Set once the node runs. Until then, it replays entries of the past.
    pub(crate) registry: OnceLock<Arc<MemberRegistry>>,
    /// The last round that has begun here.
    pub(crate) round: watch::Sender<Round>,
    /// This node's sums for that round, until a task waits for them.
    coming: Mutex<Option<(Position, oneshot::Receiver<Vec<TableSum>>)>>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Round {
    pub(crate) at: Position,
    pub(crate) own: Option<RowSums>,
    pub(crate) others: BTreeMap<NodeId, RowSums>,
    /// Whether this node will have no sums for it.
    pub(crate) is_given_up: bool,
}

impl RowComparison {
    /// Returns whether this node runs in a cluster. A restored log has the rounds of another one,
    /// whose members may have had the same ids.
    pub(crate) fn is_of(&self, cluster: ClusterId) -> bool {
        self.registry.get().is_some_and(|it| it.identity().cluster_id == cluster)
    }

    pub(crate) fn begin(&self, at: Position, sums: oneshot::Receiver<Vec<TableSum>>) {
        *self.coming.lock().unwrap_or_else(PoisonError::into_inner) = Some((at, sums));
        self.round.send_replace(Round { at, ..Round::default() });
    }

    pub(crate) fn take_coming(&self) -> Option<(Position, oneshot::Receiver<Vec<TableSum>>)> {
        self.coming.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    /// Records this node's own sums, unless a later round has begun.
    pub(crate) fn finish(&self, sums: RowSums) {
        self.round.send_modify(|round| {
            if round.is_at(sums.at) {
                round.own = Some(sums);
            }
        });
    }

    pub(crate) fn give_up(&self, at: Position) {
        self.round.send_modify(|round| round.is_given_up |= round.at == at);
    }

    /// Records sums from the log.
    pub(crate) fn receive(&self, sums: RowSums) {
        let us = self.registry.get().map(|it| it.identity().node_id);
        self.round.send_modify(|round| {
            if round.is_at(sums.at) && us != Some(sums.node_id) {
                round.others.insert(sums.node_id, sums);
            }
        });
    }
}

impl Round {
    fn is_at(&self, at: Option<proto::Position>) -> bool {
        at.is_some_and(|at| (at.term, at.index) == (self.at.term, self.at.index))
    }

    /// Returns whether another member has the same rows.
    pub(crate) fn is_confirmed(&self) -> bool {
        let own = self.own.as_ref().map(|own| &own.tables);
        self.others.values().any(|other| Some(&other.tables) == own)
    }

    /// Returns the tables in which this node differs from each member that has reported. For this
    /// node itself, it returns the damaged ones. A table that is damaged elsewhere is left out.
    pub(crate) fn differences(&self) -> BTreeMap<NodeId, Vec<String>> {
        let Some(own) = &self.own else { return BTreeMap::new() };
        let damaged = own.tables.iter().filter(|it| it.is_damaged).map(|it| it.name.clone());
        let others = self.others.iter().map(|(id, other)| (*id, differing(own, other)));
        others.chain([(own.node_id, damaged.collect())]).collect()
    }

    /// Returns the tables in which a majority of the voters, all of this build, outvote this node.
    pub(crate) fn outvoted_in(&self, voters: &[NodeId]) -> Option<Vec<String>> {
        let own = self.own.as_ref().filter(|own| own.build != 0)?;
        let is_trusted = |it: &&RowSums| {
            let is_sound = !it.tables.iter().any(|table| table.is_damaged);
            voters.contains(&it.node_id) && it.build == own.build && is_sound
        };
        let trusted = Vec::from_iter(self.others.values().filter(is_trusted));

        let votes_for = |one: &RowSums| trusted.iter().filter(|it| it.tables == one.tables).count();
        let agreed = trusted.iter().find(|one| votes_for(one) > voters.len() / 2)?;
        Some(differing(own, agreed)).filter(|tables| !tables.is_empty())
    }
}

fn differing(own: &RowSums, other: &RowSums) -> Vec<String> {
    let mut pairs = BTreeMap::<&str, [Option<&TableSum>; 2]>::new();
    for (side, sums) in [own, other].into_iter().enumerate() {
        for table in &sums.tables {
            pairs.entry(&table.name).or_default()[side] = Some(table);
        }
    }
    pairs.retain(|_, [ours, theirs]| ours != theirs && !theirs.is_some_and(|it| it.is_damaged));
    pairs.into_keys().map(String::from).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a round of the members 0, 1 and so on, as the first sees it. A letter is the sum of
    /// their one table, and a capital one that of another build. `!` is a damaged table.
    fn round(sums: &str) -> Round {
        let mut all = (0..).zip(sums.chars()).map(|(node_id, letter)| {
            let sum = letter.to_ascii_lowercase().into();
            let tables = vec![TableSum { name: "t".into(), sum, is_damaged: letter == '!' }];
            RowSums { at: None, node_id, build: 1 + u32::from(letter.is_uppercase()), tables }
        });
        let own = all.next();
        Round { own, others: all.map(|it| (it.node_id, it)).collect(), ..Round::default() }
    }

    #[test]
    fn only_a_sound_majority_of_voters_with_the_same_build_outvotes_a_member() {
        for (sums, voters, is_outvoted) in [
            ("baa", 3, true),
            ("!aa", 3, true),
            ("baaac", 5, true),
            ("aab", 3, false),
            ("abc", 3, false),
            ("ab", 3, false),
            ("bAA", 3, false),
            ("baA", 3, false),
            ("a!!", 3, false),
            ("bbaa", 3, false),
            ("baa", 4, false),
        ] {
            let outvoted = round(sums).outvoted_in(&Vec::from_iter(0..voters));
            assert_eq!(outvoted, is_outvoted.then(|| vec!["t".to_owned()]), "{sums}");
        }
    }

    #[test]
    fn a_difference_counts_with_any_build_and_damage_only_where_it_is() {
        let differing = |sums| {
            let all = round(sums).differences().into_iter();
            Vec::from_iter(all.filter(|(_, tables)| !tables.is_empty()).map(|(id, _)| id))
        };
        assert_eq!(differing("aAB!c"), [2, 4]);
        assert_eq!(differing("!a!"), [0, 1]);
    }
}
