//! Finds the replicas that differ from an agreeing majority, so that they can be fenced.
//!
//! A follower that differs from its leader cannot tell which of them is wrong. So the leader asks
//! all members for a checksum of the same window of the log, and counts the votes for each. The
//! questions, reports and verdicts travel with append requests and their replies.
//!
//! - Each window begins where the last one has ended, so a single wrong reply is found.
//! - A report is a fact about one epoch of a replica, whichever leader receives it, and a verdict
//!   holds only for that epoch.
//! - Replicas that are fenced, or are about to be, count towards no majority. So a majority of the
//!   voters stays unfenced. If the voters change so that most are fenced, those fences are lifted.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};

use raft_core_wire::member::NodeId;
use telegraph_proto::raft::{AuditFinding, AuditReport, AuditRequest, AuditWindow};

use crate::consensus::divergence::history::History;
use crate::identity::fence::Fence;
use crate::types::membership::Members;

/// Number of steps for which a window waits for the reports of slow or absent members.
const PATIENCE_STEPS: u32 = 5;

/// This node's part in the audit, as a member and as the leader.
#[derive(Debug, Default)]
pub(crate) struct Audit {
    member: Mutex<Asked>,
    leader: Mutex<Round>,
}

#[derive(Debug, Default)]
struct Asked {
    /// The last window that a leader has asked for.
    window: Option<AuditWindow>,
    is_answered: bool,
    unsent: Option<AuditReport>,
}

#[derive(Debug, Default)]
struct Round {
    term: u64,
    window: Option<AuditWindow>,
    steps: u32,
    /// Reports about `window`.
    reports: BTreeMap<NodeId, Ballot>,
    /// Outvoted members, until they confirm their fence or begin another epoch.
    outvoted: BTreeMap<NodeId, Verdict>,
    /// Members that are to lift their fence, until they confirm it.
    pardoned: BTreeSet<NodeId>,
    /// Whether voters have differed in this term without a majority. Only a verdict ends that,
    /// because replies can agree by chance.
    is_disputed: bool,
    /// Members that got this leader's snapshot since then. They only repeat its side.
    copies: BTreeSet<NodeId>,
}

#[derive(Clone, Copy, Debug)]
struct Ballot {
    report: AuditReport,
    is_fenced: bool,
}

#[derive(Clone, Copy, Debug)]
struct Verdict {
    epoch: u64,
    finding: AuditFinding,
}

impl Audit {
    /// Handles the request of a leader.
    pub(crate) fn receive(&self, request: AuditRequest, history: &History, fence: &Fence) {
        if request.lifts_fence {
            fence.lift();
        } else if request.fenced_epoch == Some(history.epoch()) {
            fence.raise(explain(request.finding.unwrap_or_default()));
        }
        if request.window.is_some() {
            *lock(&self.member) = Asked { window: request.window, ..Asked::default() };
            self.prepare_report(history);
        }
    }

    /// Prepares the report as soon as its window is applied, while its sums are still known.
    pub(crate) fn prepare_report(&self, history: &History) {
        let mut asked = lock(&self.member);
        if let Some(window) = asked.window.filter(|_| !asked.is_answered) {
            asked.unsent = history.report(window);
            asked.is_answered = asked.unsent.is_some();
        }
    }

    /// Returns the report for the next reply. If that is lost, the leader asks again.
    pub(crate) fn take_report(&self) -> Option<AuditReport> {
        lock(&self.member).unsent.take()
    }

    /// Returns what the leader of `term` has to send to a member.
    pub(crate) fn request_for(&self, member: NodeId, term: u64) -> Option<AuditRequest> {
        let round = lock(&self.leader);
        let request = AuditRequest {
            window: round.window.filter(|_| !round.reports.contains_key(&member)),
            fenced_epoch: round.outvoted.get(&member).map(|it| it.epoch),
            finding: round.outvoted.get(&member).map(|it| it.finding),
            lifts_fence: round.pardoned.contains(&member),
        };
        (round.term == term && request != AuditRequest::default()).then_some(request)
    }

    /// Records the reply of a member.
    pub(crate) fn record(&self, member: NodeId, report: Option<AuditReport>, is_fenced: bool) {
        let mut round = lock(&self.leader);
        if let Some(report) = report.filter(|report| report.window == round.window) {
            round.reports.insert(member, Ballot { report, is_fenced });
            round.outvoted.retain(|id, it| *id != member || it.epoch == report.epoch);
        }
        round.reports.entry(member).and_modify(|ballot| ballot.is_fenced = is_fenced);
        if is_fenced {
            round.outvoted.remove(&member);
        } else {
            round.pardoned.remove(&member);
        }
    }

    /// Records that a member is sent this leader's snapshot.
    pub(crate) fn note_snapshot(&self, member: NodeId) {
        let mut round = lock(&self.leader);
        if round.is_disputed {
            round.copies.insert(member);
        }
    }

    /// Counts the reports as the leader `us`, and goes on to the next window when it is time.
    pub(crate) fn step(
        &self,
        us: NodeId,
        term: u64,
        members: &Members,
        history: &History,
        fence: &Fence,
    ) {
        // The last leader may not have finished its window, so a new one begins at the same entry.
        let inherited = lock(&self.member).window.map(|window| window.since);
        let mut round = lock(&self.leader);
        if round.term != term {
            *round =
                Round { term, window: Some(history.window_from(inherited)), ..Round::default() };
        } else if !members.changing {
            round.count(&Vec::from_iter(members.voters.iter().map(|it| it.member.id)));
            round.steps += 1;
            let is_complete = members.iter().all(|it| round.reports.contains_key(&it.member.id));
            if is_complete || round.steps >= PATIENCE_STEPS {
                round.window = Some(history.window_from(round.window.map(|last| last.upto)));
                round.steps = 0;
                round.reports.clear();
            }
        }
        drop(round);
        // The leader takes part like any other member.
        if let Some(request) = self.request_for(us, term) {
            self.receive(request, history, fence);
        }
        self.record(us, self.take_report(), fence.is_up());
    }
}

impl Round {
    fn count(&mut self, voters: &[NodeId]) {
        let is_majority = |count: usize| count > voters.len() / 2;
        let ballots = || self.reports.iter().filter(|(id, _)| voters.contains(id));
        let fenced =
            BTreeSet::from_iter(ballots().filter(|(_, it)| it.is_fenced).map(|(id, _)| *id));
        if is_majority(fenced.len()) {
            self.pardoned = fenced;
            return;
        }
        let trusted = ballots().filter(|(id, it)| {
            let is_doubted = self.outvoted.contains_key(id) || self.copies.contains(id);
            !it.is_fenced && !is_doubted && it.report.kind != 0
        });
        let trusted = Vec::from_iter(trusted.map(|(_, it)| it.report));
        let votes_for = |one: &AuditReport| {
            trusted.iter().filter(|it| it.kind == one.kind && it.checksum == one.checksum).count()
        };
        let Some(agreed) = trusted.iter().find(|it| is_majority(votes_for(it))) else {
            self.is_disputed |= trusted.iter().any(|one| trusted.iter().any(|it| differ(one, it)));
            return;
        };
        for (id, Ballot { report, is_fenced }) in &self.reports {
            if !is_fenced && differ(report, agreed) {
                let finding = AuditFinding {
                    window: report.window,
                    replies_differ: report.replies != agreed.replies,
                    state_differs: report.state != agreed.state,
                };
                self.outvoted.insert(*id, Verdict { epoch: report.epoch, finding });
                self.is_disputed = false;
            }
        }
    }
}

fn explain(finding: AuditFinding) -> String {
    let Some(AuditWindow { since, upto }) = finding.window else {
        return "its replies or its state differed from a majority's".into();
    };
    let replies = format!("replies to the entries {} to {upto}", since.saturating_add(1));
    let what = match (finding.replies_differ, finding.state_differs) {
        (true, true) => format!("{replies}, and its state after them,"),
        (true, false) => replies,
        (false, true) => format!("state after the entry {upto}"),
        (false, false) => format!("commands up to the entry {upto}"),
    };
    format!("its {what} differed from a majority's")
}

fn differ(one: &AuditReport, other: &AuditReport) -> bool {
    one.kind == other.kind && one.checksum != other.checksum
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Counts the reports of the members 0, 1 and so on. A letter is a checksum, and a capital one
    /// that of a fenced member. `+` is the checksum of another program, and `?` is none.
    fn counted(reports: &str, voters: u64) -> Round {
        let mut round = Round::default();
        for (id, letter) in (0..).zip(reports.chars()) {
            let kind = "?+".find(letter).map_or(7, |nth| nth as u64);
            let checksum = letter.to_ascii_lowercase().into();
            let report = AuditReport { kind, checksum, ..AuditReport::default() };
            round.reports.insert(id, Ballot { report, is_fenced: letter.is_uppercase() });
        }
        round.count(&Vec::from_iter(0..voters));
        round
    }

    #[test]
    fn only_an_agreeing_majority_of_unfenced_voters_outvotes_a_replica() {
        for (reports, voters, outvoted) in [
            ("aab", 3, &[2][..]),
            ("baa", 3, &[0]),
            ("aaab", 3, &[3]),
            ("abaca", 5, &[1, 3]),
            ("abc", 3, &[]),
            ("ab", 3, &[]),
            ("aabb", 4, &[]),
            ("abcbb", 3, &[]),
            ("Aab", 3, &[]),
            ("aa+", 3, &[]),
            ("aa?", 3, &[]),
            ("??a", 3, &[]),
        ] {
            let round = counted(reports, voters);
            assert_eq!(Vec::from_iter(round.outvoted.into_keys()), outvoted, "{reports}");
        }
    }

    #[test]
    fn fences_are_lifted_only_if_most_voters_have_one() {
        assert_eq!(counted("ABcD", 3).pardoned, [0, 1].into());
        assert!(counted("AbcD", 3).pardoned.is_empty());
    }
}
