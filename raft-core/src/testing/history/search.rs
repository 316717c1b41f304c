//! Search for an order of the operations that explains all replies, without trust in the log.

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::hash::Hash;

use bytes::Bytes;
use raft_core_wire::position::Position;

use crate::testing::history::anomaly::{Anomaly, Shown};
use crate::testing::history::{End, History, Model};

/// Number of partial orders after which a search gives up.
const MAX_TRIED: usize = 100_000;

/// An operation as its caller saw it.
struct Seen {
    is_write: bool,
    content: Bytes,
    began: u64,
    /// Time of the end, and the reply; `None` if the outcome is unknown.
    end: Option<(u64, Bytes)>,
}

/// A possible order of some operations: which ones, and the state that they lead to.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Prefix<M> {
    /// All operations before this one are included.
    first_left: usize,
    /// Operations after it that are included, too.
    others: BTreeSet<usize>,
    model: M,
}

impl History {
    /// Checks the first `count` operations like [`History::check`], but trusts neither the log nor
    /// the positions in the replies: it searches for an order that explains all replies (Wing and
    /// Gong 1993, remembering what was tried like Lowe 2017). Fails if there is none.
    ///
    /// The time is exponential in the number of operations at the same time, and of writes with an
    /// unknown outcome. Replies that differ between states shorten it. A few hundred operations of
    /// ten callers are mostly fine. Fails with [`Anomaly::Undecided`] after 100,000 partial orders.
    pub fn search<M>(&self, count: usize, model: M) -> Result<(), Anomaly>
    where
        M: Model + Clone + Eq + Hash,
    {
        self.search_with_hint(count, &[], model)
    }

    /// Works like [`History::search`], and tries writes in the order of `hint` first. A log that
    /// explains the history spares all backtracking. A wrong one makes no wrong history pass.
    pub fn search_with_hint<M>(
        &self,
        count: usize,
        hint: &[(Position, Bytes)],
        model: M,
    ) -> Result<(), Anomaly>
    where
        M: Model + Clone + Eq + Hash,
    {
        let operations = self.first(count);
        let places: HashMap<&Bytes, usize> = hint.iter().map(|it| &it.1).zip(0..).collect();
        // Reads come first: one that fits changes nothing, so it is never a wrong step.
        let rank = |it: &Seen| (it.is_write, *places.get(&it.content).unwrap_or(&usize::MAX));
        let ranks: Vec<_> = operations.iter().map(rank).collect();
        let start = Prefix { first_left: 0, others: BTreeSet::new(), model };
        let (mut tried, mut open) = (HashSet::from([start.clone()]), vec![start]);
        let mut furthest = (0, None);
        while let Some(prefix) = open.pop() {
            let mut left = prefix.left(operations.len());
            let ends = left.iter().filter_map(|at| Some((operations[*at].end.as_ref()?.0, *at)));
            let Some((end, at)) = ends.min() else { return Ok(()) };
            if tried.len() > MAX_TRIED {
                return Err(Anomaly::Undecided);
            }
            furthest = furthest.max((operations.len() - left.len(), Some(at)));
            // What began after an operation had ended does not precede it.
            left.retain(|at| operations[*at].began < end);
            left.sort_by_key(|at| Reverse(ranks[*at]));
            for next in left {
                if let Some(longer) = prefix.with(next, &operations[next])
                    && tried.insert(longer.clone())
                {
                    open.push(longer);
                }
            }
        }
        let operation = furthest.1.map(|at| operations[at].content.clone()).unwrap_or_default();
        Err(Anomaly::Unexplained { operation: Shown(operation) })
    }

    /// Returns the operations that had an effect or saw one, in the order of their beginnings. What
    /// ended after the first operation beyond them counts as unknown.
    fn first(&self, count: usize) -> Vec<Seen> {
        let calls = self.lock();
        let last = calls.all.get(count).map_or(u64::MAX, |beyond| beyond.began);
        let seen = calls.all.iter().take(count).filter_map(|operation| {
            let end = match &operation.end {
                End::Refused => return None,
                End::Done { ended, done } if *ended < last => Some((*ended, done.reply.clone())),
                End::Done { .. } | End::Unknown => None,
            };
            let (is_write, content) = (operation.is_write, operation.content.clone());
            let seen = Seen { is_write, content, began: operation.began, end };
            (is_write || seen.end.is_some()).then_some(seen)
        });
        seen.collect()
    }
}

impl<M: Model + Clone> Prefix<M> {
    /// Returns the operations that are not included.
    fn left(&self, count: usize) -> Vec<usize> {
        (self.first_left..count).filter(|at| !self.others.contains(at)).collect()
    }

    /// Adds an operation; `None` if its reply contradicts the state.
    fn with(&self, at: usize, operation: &Seen) -> Option<Prefix<M>> {
        let mut longer = self.clone();
        let reply = match operation.is_write {
            true => longer.model.apply(&operation.content),
            false => longer.model.answer(&operation.content),
        };
        if operation.end.as_ref().is_some_and(|(_, found)| *found != reply) {
            return None;
        }
        longer.others.insert(at);
        while longer.others.remove(&longer.first_left) {
            longer.first_left += 1;
        }
        Some(longer)
    }
}
