//! Logs that report which entries and votes are durable on each member, and that can delay this
//! report or send it too early.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SendError, Sender, channel};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use raft_core::Position;
use raft_core::error::StartError;
use raft_core::internal::testing::{
    Durable, Environment, LogOpener, LogPosition, LogState, LogStats, LogStore, OpenedLog, Record,
};
use raft_core::membership::NodeId;
use telegraph_proto::raft::entry::Payload;
use telegraph_proto::raft::{Entry, Vote};

/// Time at which a log reports data as durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pace {
    /// As soon as it is.
    Prompt,
    /// As soon as it is, unless the test holds it back.
    Controlled,
}

/// A bug of the logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LogBug {
    /// Entries are reported as durable at once.
    EarlyEntries,
    /// Votes are reported as durable at once.
    EarlyVotes,
    /// All entries are removed when some may be.
    GreedyPurge,
    /// A torn write is taken for damage.
    RefusedTornTail,
}

/// Records which entries are durable in the members' logs. The source is the logs themselves, not
/// the nodes' status. An entry counts as durable before any other component is notified.
#[derive(Clone, Debug)]
pub(crate) struct Witness {
    pace: Pace,
    bug: Option<LogBug>,
    logs: Arc<BTreeMap<NodeId, Arc<Seen>>>,
}

/// Observed state of one member's log.
#[derive(Debug, Default)]
struct Seen {
    held_back: AtomicBool,
    has_failed: AtomicBool,
    book: Mutex<Book>,
    /// Votes that were given: the candidate of each term.
    votes: Mutex<BTreeMap<u64, NodeId>>,
    /// Number of votes that are not durable yet.
    pending_votes: AtomicU64,
    /// Number of truncations that removed entries.
    truncations: AtomicU64,
    /// Entries that were appended to any log.
    appended: Arc<Mutex<Appended>>,
}

/// Content of entries by their index and term, with the term of the entry before each.
type Appended = BTreeMap<(u64, u64), (Bytes, u64)>;

/// Terms of the entries, by index.
#[derive(Debug, Default)]
struct Book {
    submitted: BTreeMap<u64, u64>,
    durable: BTreeMap<u64, u64>,
    purged: Option<LogPosition>,
}

impl Witness {
    /// Creates a witness for the logs of members 1 to `size`.
    pub(crate) fn new(size: u64, pace: Pace) -> Witness {
        let appended = Arc::default();
        let seen = || Arc::new(Seen { appended: Arc::clone(&appended), ..Seen::default() });
        let logs = Arc::new((1..=size).map(|id| (id, seen())).collect());
        Witness { pace, bug: None, logs }
    }

    /// Gives all logs a bug.
    pub(crate) fn with_bug(self, bug: Option<LogBug>) -> Witness {
        Witness { bug, ..self }
    }

    /// Returns a change of the environment with which this witness observes each member's log.
    pub(crate) fn watch(&self) -> impl Fn(NodeId, &mut Environment) + Send + Sync + 'static {
        let here = self.clone();
        move |id, environment| {
            let (logs, seen) = (Arc::clone(&environment.logs), Arc::clone(&here.logs[&id]));
            let (pace, bug) = (here.pace, here.bug);
            environment.logs = Arc::new(WatchedLogs { id, logs, pace, bug, seen });
        }
    }

    /// Returns the members that currently hold an entry durably, or a snapshot that contains it.
    pub(crate) fn holders(&self, at: Position) -> Vec<NodeId> {
        let holds = |seen: &Seen| {
            let book = seen.book.lock().unwrap();
            book.durable.get(&at.index) == Some(&at.term)
                || book.purged.is_some_and(|purged| purged.index >= at.index)
        };
        self.logs.iter().filter(|(_, seen)| holds(seen)).map(|(id, _)| *id).collect()
    }

    /// Returns the sets of voters of each membership that any log has appended after an entry.
    pub(crate) fn memberships_after(&self, at: Position) -> Vec<Vec<Vec<NodeId>>> {
        let appended = self.logs[&1].appended.lock().unwrap();
        appended
            .iter()
            .filter(|((index, term), _)| *index > at.index && *term >= at.term)
            .filter_map(|(_, (entry, _))| match Entry::decode(entry.clone()).unwrap().payload {
                Some(Payload::Membership(membership)) => Some(membership.voter_sets),
                _ => None,
            })
            .map(|sets| sets.into_iter().map(|set| set.node_ids).collect())
            .collect()
    }

    /// Returns the index of the last entry in a member's log, or in its snapshot.
    pub(crate) fn last(&self, id: NodeId) -> u64 {
        let book = self.logs[&id].book.lock().unwrap();
        let last = book.submitted.last_key_value().map_or(0, |(index, _)| *index);
        book.purged.map_or(last, |purged| last.max(purged.index))
    }

    /// Number of times that a leader has replaced entries of a member.
    pub(crate) fn truncations(&self) -> u64 {
        self.logs.values().map(|seen| seen.truncations.load(Ordering::Relaxed)).sum()
    }

    /// Returns a member that writes its vote at the moment.
    pub(crate) fn voting(&self) -> Option<NodeId> {
        let votes = |seen: &Seen| seen.pending_votes.load(Ordering::Relaxed) > 0;
        self.logs.iter().find(|(_, seen)| votes(seen)).map(|(id, _)| *id)
    }

    /// Accepts that a member, whose disk is exchanged, votes again in terms in which it has voted.
    pub(crate) fn forget_votes(&self, id: NodeId) {
        self.logs[&id].votes.lock().unwrap().clear();
    }

    /// Makes a member's log fail, without a change that reports it.
    pub(crate) fn fail(&self, id: NodeId) {
        self.logs[&id].has_failed.store(true, Ordering::Release);
    }

    /// Blocks all completions of a member's log until [`Witness::release`].
    pub(crate) fn hold_back(&self, id: NodeId) {
        self.logs[&id].held_back.store(true, Ordering::Release);
    }

    pub(crate) fn release(&self, id: NodeId) {
        self.logs[&id].held_back.store(false, Ordering::Release);
    }
}

impl Seen {
    /// Panics if another log has an entry of the same index and term with another content or
    /// predecessor (log matching, Raft dissertation, figure 3.2).
    fn compare(&self, mut term_before: u64, records: &[Record]) {
        let mut appended = self.appended.lock().unwrap();
        for Record { index, term, payload } in records {
            let ours = (payload.clone(), std::mem::replace(&mut term_before, *term));
            let first = appended.entry((*index, *term)).or_insert_with(|| ours.clone());
            assert_eq!(*first, ours, "two logs differ in entry {index} of term {term}");
        }
    }

    /// Panics if the member has voted for two candidates in one term, in one life or in two (Raft
    /// dissertation, section 3.4).
    fn vote(&self, id: NodeId, vote: &Bytes) {
        let Vote { term, node_id, committed } = Vote::decode(&**vote).unwrap();
        // A committed vote acknowledges the leader that others have elected.
        if node_id != 0 && !committed {
            let first = *self.votes.lock().unwrap().entry(term).or_insert(node_id);
            assert_eq!(first, node_id, "member {id} votes twice in term {term}");
        }
    }
}

impl Book {
    fn of(log: &dyn LogStore) -> Book {
        let found = log.read(0, u64::MAX, usize::MAX).unwrap();
        let submitted: BTreeMap<u64, u64> = found.iter().map(|r| (r.index, r.term)).collect();
        Book { durable: submitted.clone(), submitted, purged: log.state().purged }
    }

    /// Marks entries as durable, except those that were truncated after their submission.
    fn synced(&mut self, entries: Vec<(u64, u64)>) {
        for (index, term) in entries {
            if self.submitted.get(&index) == Some(&term) {
                self.durable.insert(index, term);
            }
        }
    }

    fn truncate_after(&mut self, keep: Option<u64>) {
        for entries in [&mut self.submitted, &mut self.durable] {
            entries.retain(|index, _| keep.is_some_and(|keep| *index <= keep));
        }
    }

    fn purge(&mut self, upto: LogPosition) {
        self.purged = self.purged.filter(|purged| purged.index > upto.index).or(Some(upto));
        for entries in [&mut self.submitted, &mut self.durable] {
            entries.retain(|index, _| *index > upto.index);
        }
    }
}

#[derive(Debug)]
struct WatchedLogs {
    id: NodeId,
    logs: Arc<dyn LogOpener>,
    pace: Pace,
    bug: Option<LogBug>,
    seen: Arc<Seen>,
}

impl LogOpener for WatchedLogs {
    fn exists(&self, path: &Path) -> bool {
        self.logs.exists(path)
    }

    fn open(&self, path: &Path, config: &raft_core::Config) -> Result<OpenedLog, StartError> {
        let opened = self.logs.open(path, config)?;
        if self.bug == Some(LogBug::RefusedTornTail) && opened.cut_bytes > 0 {
            return Err(StartError::Damaged("the log ends amid a write".into()));
        }
        *self.seen.book.lock().unwrap() = Book::of(&*opened.log);
        self.seen.pending_votes.store(0, Ordering::Relaxed);
        let line = match self.pace {
            Pace::Prompt => None,
            Pace::Controlled => {
                let (line, steps) = channel();
                let seen = Arc::clone(&self.seen);
                thread::spawn(move || finish(&steps, &seen));
                Some(line)
            }
        };
        let (id, log, seen) = (self.id, opened.log, Arc::clone(&self.seen));
        let log = WatchedLog { id, log, bug: self.bug, seen, line };
        Ok(OpenedLog { log: Arc::new(log), ..opened })
    }
}

/// Action that runs once data is durable.
type Step = Box<dyn FnOnce() + Send>;

/// Runs the steps in order until the channel is closed.
fn finish(steps: &Receiver<Step>, seen: &Seen) {
    while let Ok(step) = steps.recv() {
        while seen.held_back.load(Ordering::Acquire) {
            thread::sleep(Duration::from_millis(1));
        }
        step();
    }
}

#[derive(Debug)]
struct WatchedLog {
    id: NodeId,
    log: Arc<dyn LogStore>,
    bug: Option<LogBug>,
    seen: Arc<Seen>,
    /// Thread that delays the reports; `None` if they are not delayed.
    line: Option<Sender<Step>>,
}

impl WatchedLog {
    /// Returns a callback that records the durable data and then calls `done`, both in its turn.
    fn noting(&self, note: impl FnOnce(&Seen) + Send + 'static, done: Durable) -> Durable {
        let (seen, line) = (Arc::clone(&self.seen), self.line.clone());
        Box::new(move |result| {
            let step: Step = Box::new(move || {
                if result.is_ok() {
                    note(&seen);
                }
                done(result);
            });
            match line {
                None => step(),
                Some(line) => {
                    if let Err(SendError(step)) = line.send(step) {
                        step();
                    }
                }
            }
        })
    }
}

impl LogStore for WatchedLog {
    fn state(&self) -> LogState {
        self.log.state()
    }

    fn append(&self, records: Vec<Record>, done: Durable) {
        self.seen.compare(self.log.state().last.map_or(0, |last| last.term), &records);
        let entries: Vec<(u64, u64)> = records.iter().map(|r| (r.index, r.term)).collect();
        self.seen.book.lock().unwrap().submitted.extend(entries.iter().copied());
        let (at_once, done): (Option<Durable>, Durable) =
            match self.bug == Some(LogBug::EarlyEntries) {
                true => (Some(done), Box::new(|_| {})),
                false => (None, done),
            };
        let done = self.noting(move |seen| seen.book.lock().unwrap().synced(entries), done);
        self.log.append(records, done);
        if let Some(done) = at_once {
            done(Ok(()));
        }
    }

    fn save_vote(&self, vote: Bytes, done: Durable) {
        let (id, saved) = (self.id, vote.clone());
        self.seen.pending_votes.fetch_add(1, Ordering::Relaxed);
        let done: Durable = match self.bug == Some(LogBug::EarlyVotes) {
            true => {
                self.seen.vote(id, &saved);
                done(Ok(()));
                Box::new(|_| {})
            }
            false => done,
        };
        let given = move |seen: &Seen| {
            seen.pending_votes.fetch_sub(1, Ordering::Relaxed);
            seen.vote(id, &saved);
        };
        self.log.save_vote(vote, self.noting(given, done));
    }

    fn save_committed(&self, committed: Bytes) {
        self.log.save_committed(committed);
    }

    fn truncate_after(&self, keep: Option<u64>, done: Durable) {
        let removes = self.log.state().last.map(|last| last.index) > keep;
        self.seen.truncations.fetch_add(removes.into(), Ordering::Relaxed);
        self.seen.book.lock().unwrap().truncate_after(keep);
        self.log.truncate_after(keep, self.noting(|_| {}, done));
    }

    fn purge(&self, upto: LogPosition, done: Durable) {
        let upto = match self.bug {
            Some(LogBug::GreedyPurge) => self.log.state().last.unwrap_or(upto),
            _ => upto,
        };
        let note = move |seen: &Seen| seen.book.lock().unwrap().purge(upto);
        self.log.purge(upto, self.noting(note, done));
    }

    fn read(&self, from: u64, to_exclusive: u64, max_bytes: usize) -> io::Result<Vec<Record>> {
        self.log.read(from, to_exclusive, max_bytes)
    }

    fn read_cached(
        &self,
        from: u64,
        to_exclusive: u64,
        max_bytes: usize,
    ) -> io::Result<Option<Vec<Record>>> {
        self.log.read_cached(from, to_exclusive, max_bytes)
    }

    fn durable_last(&self) -> Option<LogPosition> {
        if self.bug == Some(LogBug::EarlyEntries) {
            return self.log.state().last;
        }
        let book = self.seen.book.lock().unwrap();
        let last = book.durable.last_key_value();
        last.map(|(index, term)| LogPosition { index: *index, term: *term }).or(book.purged)
    }

    fn when_room(&self, wake: Box<dyn FnOnce() + Send>) {
        self.log.when_room(wake);
    }

    fn failed(&self) -> Option<Arc<io::Error>> {
        match self.seen.has_failed.load(Ordering::Acquire) {
            true => Some(Arc::new(io::Error::other("the log fails, as the test wants"))),
            false => self.log.failed(),
        }
    }

    fn stats(&self) -> LogStats {
        self.log.stats()
    }

    fn release_space(&self) {
        self.log.release_space();
    }

    fn abandon(&self) {
        self.log.abandon();
    }

    fn close(&self) -> io::Result<()> {
        self.log.close()
    }
}
