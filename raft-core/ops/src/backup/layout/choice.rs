//! Chooses the history that a location stands for, or says why it cannot. Every command that takes
//! a location asks [`choose`], and so does the warning about a file that the operator has named.
//!
//! Histories normally follow each other: a cluster is stopped, and a restore begins the next one.
//! Whatever does not fit that picture is left to the operator.

use std::collections::BTreeSet;
use std::fmt;
use std::path::{Path, PathBuf};

use raft_core::Position;
use raft_core::internal::contents::CLOCK_TERM_MIN;
use raft_core::internal::join::{Moment, Point};

use crate::clock::stamp;

/// Terms from a clock that are nearer than this are of one cluster. No restore is as quick.
const ELECTIONS: u64 = 16;

/// The installation that a history belongs to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Lineage {
    pub(crate) id: String,
    pub(crate) is_restored: bool,
}

/// What is known of a history, from one or all of its copies.
#[derive(Clone, Debug, Default)]
pub(crate) struct Span {
    /// Its folders, or its files if they have none. The one that reaches furthest is first.
    pub(crate) paths: Vec<PathBuf>,
    /// Copies that share one of these are of one cluster.
    pub(crate) marks: BTreeSet<String>,
    /// The folders of releases before 0.1.3 do not record it.
    pub(crate) lineage: Option<Lineage>,
    pub(crate) first: Position,
    pub(crate) first_unix_ms: u64,
    pub(crate) last: Position,
    pub(crate) last_unix_ms: u64,
    /// Its id, if its cluster was set back and has left it.
    pub(crate) closed_id: Option<String>,
    pub(crate) is_abandoned: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reason {
    SetBack,
    TermsDisagree,
    Overlap,
    Reinstallation,
    SeveralHaveMoment,
    NoneHasMoment,
}

#[derive(Debug)]
pub(crate) struct Doubt {
    pub(crate) reason: Reason,
    /// If one of them is the newest, it is first.
    pub(crate) candidates: Vec<Span>,
}

/// Returns the history that has a moment, with all its copies. `copies` must not be empty.
pub(crate) fn choose(copies: &[Span], moment: Moment) -> Result<Span, Doubt> {
    // The first path is offered to the operator, and a standby's copy may begin too late.
    let begins_in_time = |path: &PathBuf| {
        let mut own = copies.iter().filter(|it| it.paths.contains(path));
        own.any(|it| moment.includes(it.first.index, it.first_unix_ms))
    };
    choose_among(histories(copies), moment).map_err(|mut doubt| {
        for candidate in &mut doubt.candidates {
            candidate.paths.sort_by_key(|path| !begins_in_time(path));
        }
        doubt
    })
}

fn choose_among(all: Vec<Span>, moment: Moment) -> Result<Span, Doubt> {
    if let [only] = &all[..] {
        return Ok(only.clone());
    }

    let mut rivals = without_abandoned(all.clone());
    let chosen = match moment.point() {
        None => rivals.iter().max_by_key(|it| (it.last_unix_ms, it.last)).cloned(),
        Some(Point::Time(time)) => {
            let having = Vec::from_iter(rivals.iter().filter(|it| it.has_time(time)).cloned());
            rivals.retain(|it| it.began_unix_ms() <= time);
            at_most_one(having)?
        }
        // A term belongs to one cluster, so a position names its history as a folder does.
        Some(Point::Position(at)) => {
            let mut having = all.clone();
            having.retain(|it| (it.first.term..=it.last.term).contains(&at.term));
            let has_index = |it: &Span| (it.first.index..=it.last.index).contains(&at.index);
            if having.iter().any(has_index) {
                having.retain(has_index);
            }
            rivals.clear();
            at_most_one(without_abandoned(having))?
        }
    };
    let Some(chosen) = chosen else {
        return Err(Doubt { reason: Reason::NoneHasMoment, candidates: all });
    };

    rivals.retain(|it| it.paths != chosen.paths);
    let with_reason = |other: &Span| Some((objection(&chosen, other, &rivals)?, other.clone()));
    let (reasons, mut candidates): (Vec<_>, Vec<_>) = rivals.iter().filter_map(with_reason).unzip();
    let Some(&reason) = reasons.first() else { return Ok(chosen) };
    candidates.insert(0, chosen);
    Err(Doubt { reason, candidates })
}

/// Returns why the operator may not have meant the history of a folder, and which one instead.
pub(crate) fn objection_to(copies: &[Span], folder: &Path) -> Option<(&'static str, Span)> {
    let is_named = |it: &Span| it.paths.iter().any(|path| path == folder);
    let doubt = match choose(copies, Moment::Latest) {
        Ok(newest) => return (!is_named(&newest)).then_some(("is the current one", newest)),
        Err(doubt) => doubt,
    };

    let mut candidates = doubt.candidates.into_iter();
    let words = match doubt.reason {
        Reason::Reinstallation => {
            candidates.next();
            if candidates.as_slice().iter().any(is_named) {
                return None;
            }
            "has had more writes"
        }
        _ => "may be the right one too",
    };
    Some((words, candidates.find(|it| !is_named(it))?))
}

/// Returns what an operator who has named only a location must be told about the choice.
pub(crate) fn cautions(copies: &[Span], chosen: &Span, moment: Moment) -> Vec<String> {
    let folder = chosen.paths[0].display();
    let mut all = Vec::new();
    if chosen.closed_id.is_some() || chosen.is_abandoned {
        all.push(format!("this takes {folder}, which is NO LONGER IN USE: {chosen}."));
    }

    if moment == Moment::Latest {
        for other in histories(copies).iter().filter(|it| it.last_unix_ms > chosen.last_unix_ms) {
            let other = other.paths[0].display();
            all.push(format!("{other} is newer, but is marked as abandoned."));
        }
    } else if let Some((words, other)) = objection_to(copies, &chosen.paths[0]) {
        let other = other.paths[0].display();
        all.push(format!("{folder} is of ANOTHER HISTORY than {other}, which {words}."));
    }
    all
}

/// Joins the copies of each history, and returns the histories by their beginnings.
pub(crate) fn histories(copies: &[Span]) -> Vec<Span> {
    let mut all = Vec::<Span>::new();
    for copy in copies {
        // A cluster that was set back has the same marks in both of its pasts.
        let closed_id = copy.closed_id.clone().or_else(|| lost_past_of(copy, copies));
        let copy = Span { closed_id, ..copy.clone() };
        let is_same = |it: &mut Span| it.closed_id == copy.closed_id && it.is_of_cluster(&copy);
        let same = Vec::from_iter(all.extract_if(.., is_same));
        all.push(same.into_iter().fold(copy, Span::join));
    }
    all.sort_by_key(Span::began_unix_ms);
    all
}

/// Returns the id of the closed history that an open copy belongs to. A node closes only its own
/// folder, so that of a node which never returned stays open. Such a copy began within the closed
/// history, and had ended when the cluster began the next one.
fn lost_past_of(copy: &Span, copies: &[Span]) -> Option<String> {
    let (closed, mut later): (Vec<&Span>, Vec<&Span>) =
        copies.iter().filter(|it| it.is_of_cluster(copy)).partition(|it| it.closed_id.is_some());
    later.retain(|it| it.first_unix_ms > copy.first_unix_ms);
    later.retain(|it| it.first_unix_ms >= copy.last_unix_ms);

    let within = closed.into_iter().filter(|it| copy.first_unix_ms <= it.last_unix_ms);
    let past = within.min_by_key(|it| it.last_unix_ms)?;
    let has_successor = later.iter().any(|it| it.first_unix_ms >= past.last_unix_ms);
    past.closed_id.clone().filter(|_| has_successor)
}

fn without_abandoned(mut spans: Vec<Span>) -> Vec<Span> {
    if !spans.iter().all(|it| it.is_abandoned) {
        spans.retain(|it| !it.is_abandoned);
    }
    spans
}

fn at_most_one(mut having: Vec<Span>) -> Result<Option<Span>, Doubt> {
    if having.len() > 1 {
        return Err(Doubt { reason: Reason::SeveralHaveMoment, candidates: having });
    }
    Ok(having.pop())
}

/// Returns why `other`, which is one of `others`, may be meant in place of `chosen`.
fn objection(chosen: &Span, other: &Span, others: &[Span]) -> Option<Reason> {
    if chosen.is_of_cluster(other) {
        return Some(Reason::SetBack);
    }
    // The terms of a restored cluster begin above all earlier ones of its installation.
    let has_later_terms = other.first.term >= CLOCK_TERM_MIN && other.first.term > chosen.last.term;
    if has_later_terms && chosen.may_be_related_to(other) {
        return Some(Reason::TermsDisagree);
    }
    if other.last_unix_ms > chosen.began_unix_ms() {
        return Some(Reason::Overlap);
    }

    // A restore continues the index, and a reinstallation begins anew.
    let is_replaced = others.iter().chain([chosen]).any(|later| later.may_continue(other));
    let is_return = others.iter().any(|source| {
        source.lineage.is_some()
            && chosen.may_continue(source)
            && source.began_unix_ms() < other.began_unix_ms()
    });
    let is_hidden = other.last.index > chosen.last.index && !is_replaced && !is_return;
    is_hidden.then_some(Reason::Reinstallation)
}

impl Span {
    /// Retention deletes the first backups, but a term from a clock still tells the beginning.
    fn began_unix_ms(&self) -> u64 {
        if self.first.term < CLOCK_TERM_MIN {
            return self.first_unix_ms;
        }
        self.first_unix_ms.min(self.first.term)
    }

    /// Names have only whole seconds.
    fn has_time(&self, unix_ms: u64) -> bool {
        (self.first_unix_ms..self.last_unix_ms + 1000).contains(&unix_ms)
    }

    fn is_of_cluster(&self, other: &Span) -> bool {
        let terms_meet = self.first.term.min(other.first.term) >= CLOCK_TERM_MIN
            && self.first.term < other.last.term.saturating_add(ELECTIONS)
            && other.first.term < self.last.term.saturating_add(ELECTIONS);
        terms_meet || !self.marks.is_disjoint(&other.marks)
    }

    fn may_be_related_to(&self, other: &Span) -> bool {
        self.lineage.as_ref().zip(other.lineage.as_ref()).is_none_or(|(own, it)| own.id == it.id)
    }

    fn may_continue(&self, earlier: &Span) -> bool {
        self.lineage.as_ref().is_some_and(|it| it.is_restored)
            && self.may_be_related_to(earlier)
            && self.first.term > earlier.last.term
    }

    fn join(self, other: Span) -> Span {
        let (mut further, shorter) =
            if self.last >= other.last { (self, other) } else { (other, self) };
        further.paths.extend(shorter.paths);
        further.marks.extend(shorter.marks);
        Span {
            lineage: further.lineage.or(shorter.lineage),
            first: further.first.min(shorter.first),
            first_unix_ms: further.first_unix_ms.min(shorter.first_unix_ms),
            last_unix_ms: further.last_unix_ms.max(shorter.last_unix_ms),
            is_abandoned: further.is_abandoned || shorter.is_abandoned,
            ..further
        }
    }
}

impl fmt::Display for Span {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [from, to] = [self.first_unix_ms, self.last_unix_ms].map(stamp);
        write!(f, "from {from} ({}) to {to} ({})", self.first, self.last)?;
        if self.lineage.as_ref().is_some_and(|it| it.is_restored) {
            f.write_str(", begun by a restore")?;
        }
        if self.closed_id.is_some() {
            f.write_str(", lost when the data was set back")?;
        }
        if self.is_abandoned {
            f.write_str(", abandoned")?;
        }
        Ok(())
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Reason::SetBack => "a cluster was set back to a copy of its data, and has two pasts",
            Reason::TermsDisagree => {
                "their times and terms disagree about the newest, as after a rehearsal, a return \
                 to old data directories, or a wrong clock"
            }
            Reason::Overlap => {
                "one was still written to after the newest had begun, as with a rehearsal, a \
                 second cluster, or a wrong clock"
            }
            Reason::Reinstallation => {
                "the newest is a new installation, and an earlier one has had more writes"
            }
            Reason::SeveralHaveMoment => "more than one has this moment",
            Reason::NoneHasMoment => "none has this moment",
        })
    }
}

#[cfg(test)]
mod tests;
