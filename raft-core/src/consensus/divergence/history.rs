//! Maintains sums of the commands given to the state machine and of its replies, to detect replicas
//! that differ.
//!
//! - **Commands**: counted from the first command of the cluster, stored with the state and in
//!   snapshots. If two replicas were ever given different commands, their sums differ permanently.
//! - **Replies**: counted from the start of the epoch. If two replicas replied differently
//!   between the same two positions, their states differ. Possible causes are a flipped bit, data
//!   lost by the store, and a state machine that reads the clock. Different programs may encode a
//!   reply differently, so they have a sum of their own (`other_builds.rs`).
//!   A store may add a checksum of what each command has stored.
//! - **State**: a checksum of all rows, if the machine keeps one. It too is compared only between
//!   equal programs.
//!
//! An *epoch* begins when a node starts, and whenever it installs a snapshot, because it has not
//! seen the replies before that. Only sums of one epoch can be subtracted from each other.
//!
//! A leader sends its sums periodically with an append request. A follower compares them once it
//! has applied the same entries. Which of the two is wrong is decided in `audit.rs`.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use raft_core_wire::position::Position;
use telegraph_proto::raft::{AuditReport, AuditWindow, HistoryDigest, PortableReplies};

use crate::consensus::divergence::other_builds::{Compared, Difference, OwnBuild, ReplySum};
use crate::state_machine::Entry;
use crate::telemetry::event::Event;
use crate::telemetry::observer::Observer;
use crate::types::build_id::BuildId;
use crate::types::typed_support::{TypedSupport, checksum_of_reply};

/// Maximum number of stored sums, one per command. This is far more than the lag of a follower that
/// keeps up.
const KEPT: usize = 4096;

/// Sums after a command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Sums {
    /// Index of the command.
    pub(crate) index: u64,
    /// Sum over all commands: each adds the CRC32C of its term, index and log time (8 bytes each,
    /// big-endian) and its payload.
    pub(crate) commands: u64,
    /// Sum over all replies of the epoch: each adds the CRC32C of its command's index and the
    /// reply.
    replies: u64,
    /// Checksum of the state after the command.
    state: Option<u64>,
    /// Like `replies`, but for a comparison with other builds.
    portable: u64,
    /// Position of the command, also where `index` stands for a later entry.
    command: Position,
}

impl Sums {
    fn for_other_builds(self) -> ReplySum {
        ReplySum { index: self.index, command: self.command, sum: self.portable }
    }
}

/// Returns the sums after each of these commands, without their replies.
pub(crate) fn add_commands(before: Sums, entries: &[Entry]) -> Vec<Sums> {
    let mut sums = before;
    let add = |entry: &Entry| {
        let numbers = [entry.position.term, entry.position.index, entry.time_unix_ms];
        let command = checksum(numbers.map(u64::to_be_bytes).as_flattened(), &entry.payload);
        sums.index = entry.position.index;
        sums.command = entry.position;
        sums.commands = sums.commands.wrapping_add(command);
        sums
    };
    entries.iter().map(add).collect()
}

/// Adds the replies of these commands to their sums.
pub(crate) fn add_replies(sums: &mut [Sums], replies: &[Bytes], typed: Option<&TypedSupport>) {
    let mut added = 0_u64;
    for (sums, reply) in sums.iter_mut().zip(replies) {
        // Equal hash maps have different bytes.
        let unordered = typed.map(|typed| typed.checksum_of_reply(reply).to_be_bytes());
        let reply = unordered.as_ref().map_or(&reply[..], |sum| sum);
        added = added.wrapping_add(checksum(&sums.index.to_be_bytes(), reply));
        sums.replies = sums.replies.wrapping_add(added);
    }
}

/// Adds the replies of these commands to the sums that other builds compare. Those may be of
/// another release, so any change needs another `Checksum::form`.
pub(crate) fn add_portable(
    sums: &mut [Sums],
    entries: &[Entry],
    replies: &[Bytes],
    typed: Option<&TypedSupport>,
) {
    let Some(portable) = typed.and_then(|typed| typed.portable_checksum.as_ref()) else { return };
    let mut added = 0_u64;
    for ((sums, entry), reply) in sums.iter_mut().zip(entries).zip(replies) {
        // The reply to that entry is a text of the engine.
        if !entry.enables_strict_mode {
            let reply = checksum_of_reply(portable, reply).to_be_bytes();
            added = added.wrapping_add(checksum(&sums.index.to_be_bytes(), &reply));
        }
        sums.portable = sums.portable.wrapping_add(added);
    }
}

/// Adds the checksums of what these commands have stored, to the sums for all builds.
pub(crate) fn add_effects(sums: &mut [Sums], effects: &[u32]) {
    let mut added = 0_u64;
    for (sums, effect) in sums.iter_mut().zip(effects) {
        if *effect != 0 {
            added = added.wrapping_add(checksum(&sums.index.to_be_bytes(), &effect.to_be_bytes()));
        }
        sums.replies = sums.replies.wrapping_add(added);
        sums.portable = sums.portable.wrapping_add(added);
    }
}

/// Sets the checksums of the state. `states` begins with the one before these commands.
pub(crate) fn add_states(sums: &mut [Sums], states: &[u64]) {
    for (nth, sums) in sums.iter_mut().enumerate() {
        sums.state = states.get(nth + 1).copied();
    }
}

fn checksum(numbers: &[u8], bytes: &[u8]) -> u64 {
    crc32c::crc32c_append(crc32c::crc32c(numbers), bytes).into()
}

/// Latest sums of this replica, and those received from a leader.
#[derive(Debug, Default)]
pub(crate) struct History {
    /// Checksum of this program, or 0 if it is unknown.
    program: u32,
    build: OwnBuild,
    /// Index of `HistoryState::with_other_builds`, which each reply to a leader carries.
    compared_index: AtomicU64,
    kept: Mutex<HistoryState>,
}

#[derive(Debug, Default)]
struct HistoryState {
    /// Id of the epoch, unique among all epochs of all nodes.
    epoch: u64,
    /// Sums in the order of their commands. Never empty after `begin`; the first one covers
    /// everything applied before.
    sums: VecDeque<Sums>,
    /// Whether `commands` covers all commands since the first of the cluster.
    whole: bool,
    /// Index of the last applied entry, which may not be a command.
    applied: u64,
    /// Last sums received from a leader that are not compared yet.
    received: Option<HistoryDigest>,
    /// Term of that leader.
    leader_term: u64,
    /// Last compared sums of a leader, with the sums of this replica at the same position.
    compared: Option<(HistoryDigest, Sums)>,
    differs: bool,
    with_other_builds: Compared,
    /// A difference from another build that is yet to be reported.
    unreported: Option<Difference>,
    /// Sums at both ends of the last reported window, with those ends as their indexes. The next
    /// window begins at one of them, which may have left `sums` by then.
    window_ends: [Option<Sums>; 2],
}

impl HistoryState {
    /// Returns the term of the first command after a sum, or an earlier one if that is forgotten.
    fn term_after(&self, sum: ReplySum) -> u64 {
        let next = self.sums.partition_point(|sums| sums.index <= sum.index);
        self.sums.get(next).filter(|_| next > 0).map_or(sum.command.term, |it| it.command.term)
    }

    /// Returns the sums after an applied entry, if they are still known.
    fn sums_at(&self, index: u64) -> Option<Sums> {
        let upto = self.sums.partition_point(|sums| sums.index <= index);
        let recent = upto.checked_sub(1).map(|last| Sums { index, ..self.sums[last] });
        recent.or_else(|| self.window_ends.into_iter().flatten().find(|it| it.index == index))
    }
}

impl History {
    /// Creates the history of a process that runs the given program. `process` is its random id.
    pub(crate) fn new(program: u32, process: u64) -> History {
        let kept = HistoryState { epoch: process, ..HistoryState::default() }.into();
        History { program, kept, ..History::default() }
    }

    pub(crate) fn of_build(self, build: OwnBuild) -> History {
        History { build, ..self }
    }

    /// Returns this replica's build, unless its program is unknown.
    pub(crate) fn build(&self) -> Option<BuildId> {
        self.build.id
    }

    /// Returns the index after which no reply has been compared for `other_builds.rs`.
    pub(crate) fn compared_index(&self) -> u64 {
        self.compared_index.load(Ordering::Relaxed)
    }

    /// Begins an epoch with a state that contains the entries up to `last`. `commands` is the sum
    /// of its commands, or `None` if it is unknown.
    pub(crate) fn begin(&self, last: Position, commands: Option<u64>) {
        let (index, sum) = (last.index, commands.unwrap_or_default());
        let first = Sums { index, command: last, commands: sum, ..Sums::default() };
        let sums = VecDeque::from([first]);
        let mut kept = self.kept();
        *kept = HistoryState {
            epoch: kept.epoch.wrapping_add(1),
            sums,
            whole: commands.is_some(),
            applied: index,
            with_other_builds: Compared::from(first.for_other_builds()),
            ..HistoryState::default()
        };
        self.compared_index.store(index, Ordering::Relaxed);
    }

    /// Sets the checksum of the state with which the epoch has begun.
    pub(crate) fn set_first_state(&self, state: Option<u64>) {
        self.kept().sums.front_mut().into_iter().for_each(|first| first.state = state);
    }

    /// Returns `true` if the state machine has never been given an entry.
    pub(crate) fn is_empty(&self) -> bool {
        self.commands(self.last()) == Some(0)
    }

    /// Returns the latest sums.
    pub(crate) fn last(&self) -> Sums {
        self.kept().sums.back().copied().unwrap_or_default()
    }

    /// Returns the sum of all commands, if it is known.
    pub(crate) fn commands(&self, last: Sums) -> Option<u64> {
        self.kept().whole.then_some(last.commands)
    }

    /// Adds the sums of applied commands. `applied` is the index of the last applied entry.
    pub(crate) fn add(&self, sums: Vec<Sums>, applied: u64) {
        let mut kept = self.kept();
        kept.sums.extend(sums);
        let excess = kept.sums.len().saturating_sub(KEPT);
        kept.sums.drain(..excess);
        kept.applied = applied;
    }

    /// Returns the id of the epoch.
    pub(crate) fn epoch(&self) -> u64 {
        self.kept().epoch
    }

    /// Returns the sums to send to a follower, which has last reported `compared_index`.
    pub(crate) fn digest(&self, compared_index: u64) -> HistoryDigest {
        let kept = self.kept();
        let last = kept.sums.back().copied().unwrap_or_default();
        let earlier = kept.sums_at(compared_index).filter(|_| compared_index <= kept.applied);
        let portable = self.build.id.zip(self.build.form).map(|(build, form)| PortableReplies {
            build: build.0,
            form,
            sum: last.portable,
            earlier_index: compared_index,
            earlier_sum: earlier.map(|sums| sums.portable),
        });
        HistoryDigest {
            index: kept.applied,
            commands: last.commands,
            whole: kept.whole,
            replies: last.replies,
            program: self.program,
            epoch: kept.epoch,
            state: last.state,
            portable,
        }
    }

    /// Returns the window from `since` to the last applied entry. If the sums at `since` are not
    /// known, it begins with the oldest that are.
    pub(crate) fn window_from(&self, since: Option<u64>) -> AuditWindow {
        let kept = self.kept();
        let known = since.filter(|since| *since <= kept.applied && kept.sums_at(*since).is_some());
        let oldest = kept.sums.front().map_or(kept.applied, |first| first.index);
        AuditWindow { since: known.unwrap_or(oldest), upto: kept.applied }
    }

    /// Returns this replica's checksum of a window, once it has applied all of it.
    pub(crate) fn report(&self, window: AuditWindow) -> Option<AuditReport> {
        let mut kept = self.kept();
        if window.upto > kept.applied || window.since > window.upto {
            return None;
        }
        kept.window_ends = [window.since, window.upto].map(|index| kept.sums_at(index));
        let mut report =
            AuditReport { window: Some(window), epoch: kept.epoch, ..AuditReport::default() };
        if let [Some(first), Some(last)] = kept.window_ends
            && self.program != 0
        {
            let commands = last.commands.wrapping_sub(if kept.whole { 0 } else { first.commands });
            report.replies = last.replies.wrapping_sub(first.replies);
            report.state = last.state.unwrap_or(0);
            let sums = [commands, report.replies, report.state];
            report.checksum = crc32c::crc32c(sums.map(u64::to_be_bytes).as_flattened());
            let known = u64::from(kept.whole) << 1 | u64::from(last.state.is_some());
            report.kind = u64::from(self.program) << 2 | known;
        }
        Some(report)
    }

    /// Leaves the commands so far out of the comparison with other builds. A start has compared its
    /// replay with the stored replies, and a leader would not know its sum from so long ago.
    pub(crate) fn end_replay(&self) {
        let mut kept = self.kept();
        let last = kept.sums_at(kept.applied).unwrap_or_default();
        kept.with_other_builds = Compared::from(last.for_other_builds());
        self.compared_index.store(last.index, Ordering::Relaxed);
    }

    /// Stores the sums received from the leader of a term.
    pub(crate) fn receive(&self, received: HistoryDigest, term: u64) {
        let mut kept = self.kept();
        kept.received = Some(received);
        kept.leader_term = term;
    }

    /// Compares the last sums received from a leader, once this replica has applied the same
    /// entries. Reports when this replica begins to differ.
    pub(crate) fn compare(&self, observer: &Observer) {
        let Some((differed, differs)) = self.judge() else { return };
        observer.set_replica_differs(differs);
        observer.metrics.replica_comparisons.one();
        if differs && !differed {
            observer.events.emit(Event::ReplicaDiffers);
        }

        // The first difference is the one to know about. It stays until the node stops.
        let unreported = self.kept().unreported.take();
        if (unreported.is_some() || (differs && !differed))
            && let Some(store) = observer.store.get()
        {
            store.compare_rows_after(self.last().index);
        }
        if let Some(difference) = unreported
            && !observer.task_errors.is_failing("builds")
        {
            observer.metrics.builds_differ.set(1);
            observer.task_errors.fail("builds", difference);
            tracing::error!("{difference}");
        }
    }

    /// Returns whether this replica differed from the leader before this comparison, and whether it
    /// differs now. Returns `None` if there is nothing to compare.
    fn judge(&self) -> Option<(bool, bool)> {
        let mut kept = self.kept();
        let received = kept.received.filter(|received| received.index <= kept.applied)?;
        kept.received = None;
        let ours = kept.sums_at(received.index)?;
        let is_of_leader = kept.term_after(kept.with_other_builds.ours) == kept.leader_term;
        let sum = ours.for_other_builds();
        let found = kept.with_other_builds.step(&self.build, sum, &received, is_of_leader);
        kept.unreported = kept.unreported.or(found);
        self.compared_index.store(kept.with_other_builds.ours.index, Ordering::Relaxed);

        let differed = kept.differs;
        // A previous difference does not count against another leader, or another epoch of the
        // same leader.
        let before = kept.compared.filter(|(before, _)| before.epoch == received.epoch);
        let is_same_program = self.program != 0 && self.program == received.program;
        let since = before.is_some_and(|(before, ours_before)| {
            let gone_on = |now: u64, then: u64| now.wrapping_sub(then);
            let commands = gone_on(received.commands, before.commands)
                != gone_on(ours.commands, ours_before.commands);
            let replies = is_same_program
                && gone_on(received.replies, before.replies)
                    != gone_on(ours.replies, ours_before.replies);
            commands || replies
        });
        let ever = kept.whole && received.whole && received.commands != ours.commands;
        let state = is_same_program && received.state.zip(ours.state).is_some_and(|(a, b)| a != b);
        kept.differs = ever || state || since || (before.is_some() && differed);
        if kept.differs && !differed {
            tracing::warn!(
                leader = ?received,
                ?ours,
                ?before,
                "checksums do not match the leader's: this replica has diverged; see Diverged \
                 replicas in the operations guide"
            );
        }
        kept.compared = Some((received, ours));
        Some((differed, kept.differs))
    }

    fn kept(&self) -> MutexGuard<'_, HistoryState> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PROGRAM: u32 = 5;

    fn at(index: u64) -> Position {
        Position { term: 1, index }
    }

    /// Creates a replica that was given these commands in order, and replied to each with the
    /// command itself.
    fn replica(process: u64, commands: &[&'static str]) -> History {
        let history = History::new(PROGRAM, process);
        history.begin(at(0), Some(0));
        commands.iter().for_each(|command| give(&history, command, command));
        history
    }

    fn give(history: &History, command: &'static str, reply: &'static str) {
        let last = history.last();
        let position = Position { term: 1, index: last.index + 1 };
        let payload = Bytes::from_static(command.as_bytes());
        let entry = Entry::new(position, 5, 1, payload);
        let mut sums = add_commands(last, &[entry]);
        add_replies(&mut sums, &[Bytes::from_static(reply.as_bytes())], None);
        history.add(sums, position.index);
    }

    /// Returns whether a follower differs from its leader, after receiving the leader's sums.
    fn differs(ours: &History, leader: &History) -> Option<bool> {
        ours.receive(leader.digest(ours.compared_index()), 1);
        ours.judge().map(|(_, differs)| differs)
    }

    #[test]
    fn the_sum_of_commands_is_pinned_because_snapshots_carry_it() {
        let sums = replica(1, &["a", "b"]).last();
        assert_eq!((sums.index, sums.commands), (2, 1_935_169_010));
    }

    #[test]
    fn replicas_that_were_ever_given_other_commands_differ_for_good() {
        let (ours, theirs) = (replica(1, &["a", "b", "c"]), replica(2, &["a", "x", "c"]));
        assert_eq!(differs(&ours, &replica(3, &["a", "b"])), Some(false));
        assert_eq!(differs(&ours, &theirs), Some(true));
        for history in [&ours, &theirs] {
            give(history, "d", "d");
        }
        assert_eq!(differs(&ours, &theirs), Some(true));
        assert_eq!(differs(&ours, &replica(4, &["a", "b", "c"])), Some(false), "a better leader");
    }

    #[test]
    fn replicas_that_reply_differently_differ_if_they_run_one_program() {
        for (program, expected) in [(PROGRAM, true), (PROGRAM + 1, false), (0, false)] {
            let (ours, theirs) = (replica(1, &["a"]), replica(2, &["a"]));
            let ours = History { program, ..ours };
            assert_eq!(differs(&ours, &theirs), Some(false));
            give(&ours, "b", "yes");
            give(&theirs, "b", "no");
            assert_eq!(differs(&ours, &theirs), Some(expected), "{program}");
        }
    }

    #[test]
    fn a_leader_that_has_installed_a_snapshot_is_compared_from_there_on() {
        for is_whole in [true, false] {
            let (ours, theirs) = (replica(100, &["a", "b"]), replica(200, &["a"]));
            assert_eq!(differs(&ours, &theirs), Some(false));
            theirs.begin(at(2), is_whole.then_some(ours.last().commands));
            assert_eq!(differs(&ours, &theirs), Some(false));
            give(&ours, "c", "yes");
            give(&theirs, "c", "no");
            assert_eq!(differs(&ours, &theirs), Some(true));
        }
    }

    #[test]
    fn what_a_leader_tells_waits_until_as_much_is_applied_here() {
        let (ours, theirs) = (replica(1, &["a"]), replica(2, &["a", "b"]));
        assert_eq!(differs(&ours, &theirs), None);
        give(&ours, "x", "x");
        assert_eq!(ours.judge(), Some((false, true)));
    }

    #[test]
    fn a_state_whose_past_is_not_known_is_compared_from_now_on() {
        let (ours, theirs) = (History::new(PROGRAM, 1), replica(2, &["a", "b"]));
        ours.begin(at(2), None);
        assert_eq!(ours.commands(ours.last()), None);
        assert_eq!(differs(&ours, &theirs), Some(false));
        for (history, command) in [(&ours, "c"), (&theirs, "x")] {
            give(history, command, command);
        }
        assert_eq!(differs(&ours, &theirs), Some(true));
    }
}
