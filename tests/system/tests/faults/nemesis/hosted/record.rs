//! What callers and the operator were told, and the check that all of it can be true.
//!
//! Each number is appended once, and the answer names its place in the list. So the check needs no
//! search. Times are those of the `History`.

use std::collections::{BTreeMap, BTreeSet};

use raft_core::Position;
use serde::Deserialize;

/// Numbers by their places, which count from 1.
pub(super) type List = BTreeMap<u64, u64>;

/// A data directory. One that was wiped, restored or recovered is another member.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub(super) struct Member {
    pub(super) cluster: String,
    pub(super) id: u64,
}

/// An acknowledged write, or the answer to a linearizable read.
#[derive(Debug)]
pub(super) struct Answer {
    pub(super) by: Member,
    /// Of a write that was repeated, this is the beginning of the last attempt. The number itself
    /// is the time of the first.
    pub(super) began: u64,
    pub(super) ended: u64,
    /// The end of the list. That of a write is its own number.
    pub(super) tail: List,
    /// The log position, if this is a write.
    pub(super) written: Option<Position>,
}

/// The creation of a cluster.
#[derive(Debug, Default)]
pub(super) struct Origin {
    pub(super) time: u64,
    /// Says where its state is from.
    pub(super) source: String,
    /// The writes that it must have from the beginning. The operator has given up all others.
    pub(super) owed: List,
}

#[derive(Debug, Default)]
pub(super) struct Record {
    /// In the order of their ends.
    pub(super) answers: Vec<Answer>,
    /// Numbers that were sent, unless their only attempt was refused.
    pub(super) sent: BTreeSet<u64>,
    /// By cluster.
    pub(super) origins: BTreeMap<String, Origin>,
}

fn length(list: &List) -> u64 {
    list.last_key_value().map_or(0, |(place, _)| *place)
}

impl Record {
    /// Returns the writes that a member certainly holds, because it has shown them or later ones.
    pub(super) fn held_by(&self, member: &Member) -> List {
        let reads = self.answers.iter().filter(|it| it.by == *member && it.written.is_none());
        let shown = reads.map(|it| length(&it.tail)).max().unwrap_or(0);
        let mut held = self.known(&member.cluster, shown);
        // The node that a restore creates has this id. All others draw theirs.
        if let Some(origin) = self.origins.get(&member.cluster).filter(|_| member.id == 1) {
            held.extend(&origin.owed);
        }
        held
    }

    /// Returns the writes that a log of a cluster has if it reaches a position.
    pub(super) fn up_to(&self, cluster: &str, end: Position) -> List {
        let is_before = |at: Position| at.term == end.term && at.index <= end.index;
        let writes = self.of(cluster).filter(|it| it.written.is_some_and(is_before));
        self.known(cluster, writes.map(|it| length(&it.tail)).max().unwrap_or(0))
    }

    fn known(&self, cluster: &str, length: u64) -> List {
        let inherited = self.origins.get(cluster).map(|it| &it.owed);
        let lists = inherited.into_iter().chain(self.of(cluster).map(|it| &it.tail));
        lists.flat_map(|it| it.range(..=length)).map(|(place, number)| (*place, *number)).collect()
    }

    fn of(&self, cluster: &str) -> impl Iterator<Item = &Answer> {
        self.answers.iter().filter(move |it| it.by.cluster == cluster)
    }

    /// Returns the number of answers, or the first anomaly.
    pub(super) fn check(&self) -> Result<usize, String> {
        if let Some(it) = self.answers.iter().find(|it| !self.origins.contains_key(&it.by.cluster))
        {
            return Err(format!("a cluster that nobody has created answers: {it:?}"));
        }
        self.check_succession()?;
        for (cluster, origin) in &self.origins {
            self.check_order(cluster, origin)?;
            self.check_content(cluster, origin)?;
        }
        Ok(self.answers.len())
    }

    /// Of two clusters that acknowledge writes, one must have ended before the other was created.
    fn check_succession(&self) -> Result<(), String> {
        let writes = self.answers.iter().filter(|it| it.written.is_some());
        let last = BTreeMap::from_iter(writes.map(|it| (&it.by.cluster, it)));
        let mut last = Vec::from_iter(last.into_values());
        let created = |it: &Answer| self.origins[&it.by.cluster].time;
        last.sort_by_key(|it| created(it));
        match last.windows(2).find(|pair| pair[0].began > created(pair[1])) {
            Some(pair) => Err(format!("two clusters acknowledge writes: {pair:?}")),
            None => Ok(()),
        }
    }

    /// The list is never shorter than it was known to be when an operation began.
    fn check_order(&self, cluster: &str, origin: &Origin) -> Result<(), String> {
        let owed = length(&origin.owed);
        // By time: the greatest length that was answered until then.
        let mut floors = List::new();
        let mut longest = 0;
        for answer in self.of(cluster) {
            let shown = length(&answer.tail);
            let (began, found) = match answer.written {
                Some(_) => (answer.tail[&shown], shown - 1),
                None if shown < owed => {
                    let source = &origin.source;
                    return Err(format!("{source} lacks acknowledged writes: {shown} of {owed}"));
                }
                None => (answer.began, shown),
            };
            let floor = floors.range(..began).next_back().map_or(0, |(_, floor)| *floor);
            if found < floor {
                return Err(format!("{answer:?} is stale, since the list had {floor} numbers"));
            }
            longest = shown.max(longest);
            floors.insert(answer.ended, longest);
        }
        Ok(())
    }

    /// Each place has one number for ever, and each number one place.
    fn check_content(&self, cluster: &str, origin: &Origin) -> Result<(), String> {
        let mut numbers = origin.owed.clone();
        let mut places = BTreeMap::from_iter(numbers.iter().map(|(place, it)| (*it, *place)));
        for Answer { by, tail, .. } in self.of(cluster) {
            if tail.keys().zip(tail.keys().skip(1)).any(|(place, next)| place + 1 != *next) {
                return Err(format!("the list has a hole at {by:?}: {tail:?}"));
            }
            for (&place, &number) in tail {
                if !self.sent.contains(&number) {
                    return Err(format!("{number} was refused or never sent, but {by:?} has it"));
                }
                if let Some(lost) = numbers.insert(place, number).filter(|it| *it != number) {
                    return Err(format!("{lost} is lost: {by:?} has {number} in place {place}"));
                }
                if let Some(other) = places.insert(number, place).filter(|it| *it != place) {
                    return Err(format!("{number} is doubled at {by:?}: {other} and {place}"));
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(cluster: &str, began: u64, tail: &[(u64, u64)]) -> Answer {
        let by = Member { cluster: cluster.into(), id: 2 };
        Answer { by, began, ended: began + 1, tail: tail.iter().copied().collect(), written: None }
    }

    fn write(cluster: &str, number: u64, place: u64) -> Answer {
        Answer { written: Some(Position::default()), ..read(cluster, number, &[(place, number)]) }
    }

    /// Checks answers that follow two writes, and a restore that has kept only the first.
    fn check(later: Vec<Answer>) -> Result<usize, String> {
        let restored = Origin { time: 25, source: "the backup".into(), owed: [(1, 10)].into() };
        let origins = [("old".into(), Origin::default()), ("new".into(), restored)].into();
        let answers = [write("old", 10, 1), write("old", 20, 2)].into_iter().chain(later).collect();
        Record { answers, sent: [10, 20, 30, 40].into(), origins }.check()
    }

    #[test]
    fn either_cluster_may_go_on_after_a_restore() {
        assert_eq!(check(vec![write("new", 30, 2), read("new", 40, &[(1, 10), (2, 30)])]), Ok(4));
        assert_eq!(check(vec![write("old", 30, 3), read("new", 40, &[(1, 10)])]), Ok(4));
    }

    #[test]
    fn each_kind_of_anomaly_is_found() {
        for (answers, words) in [
            (vec![write("old", 30, 3), write("new", 40, 2)], "two clusters"),
            (vec![write("new", 30, 2), write("old", 40, 3)], "two clusters"),
            (vec![write("other", 30, 1)], "nobody has created"),
            (vec![read("new", 30, &[])], "the backup lacks"),
            (vec![write("new", 30, 1)], "10 is lost"),
            (vec![read("old", 30, &[(1, 10)])], "is stale"),
            (vec![write("old", 30, 4), write("old", 40, 3)], "is stale"),
            (vec![read("old", 40, &[(2, 30)])], "20 is lost"),
            (vec![read("old", 40, &[(1, 10), (3, 30)])], "a hole"),
            (vec![read("new", 30, &[(2, 10)])], "10 is doubled"),
            (vec![read("old", 30, &[(3, 15)])], "refused or never sent"),
        ] {
            let anomaly = check(answers).unwrap_err();
            assert!(anomaly.contains(words), "{words}: {anomaly}");
        }
    }
}
