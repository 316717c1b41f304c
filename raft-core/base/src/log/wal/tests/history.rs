//! Computes the possible contents of a log after a crash from its changes and acknowledgements.

use crate::disk::sim::Random;

use super::*;
use crate::log::memory_log::MemoryLog;

/// A change of the log.
#[derive(Clone, Debug)]
pub(crate) enum LogChange {
    Append(Vec<Record>),
    Vote(Bytes),
    Committed(Bytes),
    Truncate(Option<u64>),
    Purge(LogPosition),
}

/// Possible contents of the log after a crash: the content after each change, starting from the
/// last acknowledged one.
pub(crate) struct History {
    pub(crate) twin: MemoryLog,
    pub(crate) possible: Vec<Content>,
    waiting: Vec<Receiver<io::Result<()>>>,
}

impl History {
    /// Starts with a log that contains `start`, all of it durable.
    pub(crate) fn new(start: Content) -> History {
        let twin = MemoryLog::new();
        if let Some(vote) = start.vote.clone() {
            twin.save_vote(vote, ticket().0);
        }
        if let Some(purged) = start.purged {
            twin.purge(purged, ticket().0);
        }
        twin.append(start.records.clone(), ticket().0);
        assert_eq!(content(&twin), start);
        History { twin, possible: vec![start], waiting: Vec::new() }
    }

    /// Makes one random change to both logs.
    pub(crate) fn change(&mut self, wal: &Wal, random: &mut Random) {
        let LogState { purged, last, .. } = self.twin.state();
        let next = last.map_or(1, |last| last.index + 1);
        let purged = purged.map_or(0, |purged| purged.index);
        let term = last.map_or(1, |last| last.term);
        let change = match random.below(12) {
            0 => LogChange::Vote(Bytes::from(format!("vote {}", random.below(1000)))),
            1 | 2 => {
                let keep = purged + random.below(next - purged);
                LogChange::Truncate((random.below(8) > 0).then_some(keep))
            }
            3 => {
                // Sometimes beyond the end, as after a snapshot from the leader.
                let reach = if random.below(5) == 0 { 20 } else { 0 };
                LogChange::Purge(at(purged + random.below(next + reach - purged), term))
            }
            4 => LogChange::Committed(Bytes::from(format!("committed {next}"))),
            _ => {
                let last = next + random.below(6);
                LogChange::Append(entries(next..=last, term + random.below(8) / 7))
            }
        };
        self.make(wal, change);
    }

    /// Makes a change to both logs.
    pub(crate) fn make(&mut self, wal: &Wal, change: LogChange) {
        let (done, result) = ticket();
        let (twin_done, twin_result) = ticket();
        match change {
            LogChange::Vote(vote) => {
                wal.save_vote(vote.clone(), done);
                self.twin.save_vote(vote, twin_done);
            }
            LogChange::Truncate(keep) => {
                wal.truncate_after(keep, done);
                self.twin.truncate_after(keep, twin_done);
            }
            LogChange::Purge(upto) => {
                wal.purge(upto, done);
                self.twin.purge(upto, twin_done);
            }
            LogChange::Committed(pointer) => {
                wal.save_committed(pointer);
                done(Ok(()));
                twin_done(Ok(()));
            }
            LogChange::Append(records) => {
                wal.append(records.clone(), done);
                self.twin.append(records, twin_done);
            }
        }
        twin_result.try_recv().unwrap().unwrap();
        self.waiting.push(result);
        self.possible.push(content(&self.twin));
    }

    /// Drops the contents that the acknowledged changes have made impossible.
    pub(crate) fn record_acknowledged(&mut self) {
        let results: Vec<_> = self.waiting.iter().map(|result| result.try_recv()).collect();
        let acknowledged = results.iter().rposition(|result| matches!(result, Ok(Ok(()))));
        // A committed pointer completes at once and proves nothing about earlier changes.
        let durable = results.iter().take_while(|result| matches!(result, Ok(Ok(())))).count();
        if acknowledged.is_some() {
            self.possible.drain(..durable);
            self.waiting.drain(..durable);
            assert!(!self.possible.is_empty());
        }
    }

    pub(crate) fn check(&self, found: &Content, what: &str) {
        if !self.possible.contains(found) {
            let ends: Vec<_> = self.possible.iter().map(|content| content.last).collect();
            panic!("{what}: found {:?}, possible {ends:?}", found.last);
        }
    }
}
