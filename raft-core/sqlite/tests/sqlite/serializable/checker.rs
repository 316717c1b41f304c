//! Decides whether a history is strictly serializable. It is, unless the dependencies between its
//! transactions form a cycle, together with the order of their calls in real time.

use std::collections::{BTreeMap, HashMap};

use serde::{Deserialize, Serialize};

/// The key of each register, and the id of the transaction whose value was read; 0 at the start.
pub(super) type Reads = [(i64, i64); 2];

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Call {
    pub(super) id: i64,
    pub(super) began: u64,
    pub(super) ended: u64,
    pub(super) outcome: Outcome,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Outcome {
    /// It has written the first register.
    Wrote(Reads),
    Read(Reads),
    Failed,
    Unknown,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Vertex {
    Transaction(i64),
    /// A time at which a call has ended.
    Moment(u64),
}

/// `journal` has each committed write.
pub(super) fn check(calls: &[Call], journal: &[(i64, Reads)]) -> Result<(), String> {
    let mut reads = HashMap::new();
    let mut successors = HashMap::new();
    for (id, found) in journal {
        if reads.insert(*id, *found).is_some() {
            return Err(format!("{id} was applied twice"));
        }
        if let Some(other) = successors.insert(found[0], *id) {
            return Err(format!("{id} and {other} have overwritten the same value"));
        }
    }
    let written = HashMap::<i64, i64>::from_iter(journal.iter().map(|(id, it)| (*id, it[0].0)));

    for Call { id, outcome, .. } in calls {
        let is_right = match outcome {
            Outcome::Wrote(found) => reads.get(id) == Some(found),
            Outcome::Read(found) => reads.insert(*id, *found).is_none(),
            Outcome::Failed => !reads.contains_key(id),
            Outcome::Unknown => true,
        };
        if !is_right {
            return Err(format!("the database contradicts {outcome:?} of {id}"));
        }
    }

    let mut edges = in_real_time(calls);
    for (&id, found) in &reads {
        for &(key, writer) in found {
            if writer != 0 && written.get(&writer) != Some(&key) {
                return Err(format!("{id} has read from {writer}, which was not committed"));
            }
            edges.push((Vertex::Transaction(writer), Vertex::Transaction(id)));
            let next = successors.get(&(key, writer)).filter(|next| **next != id);
            edges.extend(next.map(|next| (Vertex::Transaction(id), Vertex::Transaction(*next))));
        }
    }
    if has_cycle(&edges) { Err("no serial order explains the calls".into()) } else { Ok(()) }
}

fn in_real_time(calls: &[Call]) -> Vec<(Vertex, Vertex)> {
    let moments = BTreeMap::from_iter(calls.iter().map(|it| (it.ended, Vertex::Moment(it.ended))));
    let mut edges =
        Vec::from_iter(moments.values().copied().zip(moments.values().copied().skip(1)));
    for call in calls {
        let vertex = Vertex::Transaction(call.id);
        edges.extend(moments.range(..call.began).next_back().map(|(_, last)| (*last, vertex)));
        if call.outcome != Outcome::Unknown {
            edges.push((vertex, Vertex::Moment(call.ended)));
        }
    }
    edges
}

fn has_cycle(edges: &[(Vertex, Vertex)]) -> bool {
    let mut later = HashMap::<Vertex, Vec<Vertex>>::new();
    let mut waits_for = HashMap::<Vertex, usize>::new();
    for &(from, to) in edges {
        later.entry(from).or_default().push(to);
        *waits_for.entry(to).or_default() += 1;
    }

    let mut free = Vec::from_iter(later.keys().copied().filter(|it| !waits_for.contains_key(it)));
    while let Some(vertex) = free.pop() {
        for next in later.remove(&vertex).unwrap_or_default() {
            let count = waits_for.get_mut(&next).unwrap();
            *count -= 1;
            free.extend((*count == 0).then_some(next));
        }
    }
    !later.is_empty()
}

#[test]
fn a_stale_read_and_a_write_skew_are_found() {
    let call = |id, began, outcome| Call { id, began, ended: began + 5, outcome };
    let first = [(0, 0), (1, 0)];
    let with_read_at =
        |began| [call(1, 0, Outcome::Wrote(first)), call(2, began, Outcome::Read(first))];
    check(&with_read_at(3), &[(1, first)]).unwrap();
    check(&with_read_at(6), &[(1, first)]).unwrap_err();
    check(&[], &[(1, first), (2, [(1, 0), (0, 0)])]).unwrap_err();
}
