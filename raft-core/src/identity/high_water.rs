//! Records outside the log how far it had reached, so that lost entries are detected.
//!
//! A log that was cut short looks like one whose last write was torn. Its committed entries must be
//! restored before this node votes for a candidate that lacks them, because the node was part of
//! the majority that committed them. Raft does not cover such partial amnesia.
//!
//! ```text
//! DATA/reached      `committed TERM INDEX`, `vote HEX`: as of a second ago; never synced
//! DATA/lost         `had TERM INDEX`: the last entry to restore, if the log lost any
//! ```

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use raft_core_wire::position::Position;
use tokio::sync::watch;

use crate::error::StartError;
use crate::identity::text_file::{DataFiles, TextFile};

/// Recorded progress of a log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct HighWaterMark {
    /// Last entry that was committed and durable in the log.
    pub(crate) committed: Position,
    /// Last vote in the log, encoded.
    pub(crate) vote: Bytes,
}

impl HighWaterMark {
    /// Reads the last record; `None` if it is missing or damaged, as it may be after a power loss.
    pub(crate) fn read(files: &DataFiles) -> Option<HighWaterMark> {
        let lines = files.file("reached").read().ok()??;
        let [committed, vote] = lines.as_slice() else { return None };
        let vote = hex::decode(vote.strip_prefix("vote ")?).ok()?.into();
        Some(HighWaterMark {
            committed: read_position(committed.strip_prefix("committed ")?)?,
            vote,
        })
    }

    /// Writes the record. Its content must be durable in the log. Blocks, but does not wait for the
    /// disk.
    pub(crate) fn record(&self, files: &DataFiles) -> io::Result<()> {
        let committed = format!("committed {}", position_line(self.committed));
        let vote = format!("vote {}", hex::encode(&self.vote));
        files.file("reached").note(&[committed, vote])
    }
}

/// The entries that a node's log has lost and must get back. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct LostEntries {
    file: TextFile,
    had: Arc<watch::Sender<Option<Position>>>,
}

impl LostEntries {
    /// Reads the record of lost entries that are not restored yet.
    pub(crate) fn open(files: &DataFiles) -> Result<LostEntries, StartError> {
        let file = files.file("lost");
        let had = match file.read()?.as_deref() {
            None => None,
            Some([line]) => {
                let had = line.strip_prefix("had ").and_then(read_position);
                Some(had.ok_or_else(|| file.garbled())?)
            }
            Some(_) => return Err(file.garbled()),
        };
        Ok(LostEntries { file, had: Arc::new(watch::Sender::new(had)) })
    }

    /// Returns the last lost entry, if the log must still get entries back.
    pub(crate) fn had(&self) -> Option<Position> {
        *self.had.borrow()
    }

    /// Returns a receiver that follows the value of [`LostEntries::had`].
    pub(crate) fn watch(&self) -> watch::Receiver<Option<Position>> {
        self.had.subscribe()
    }

    /// Returns whether this node may support the election of a node whose log ends with `last`.
    pub(crate) fn permits(&self, last: Option<Position>) -> bool {
        self.had() <= last
    }

    /// Records durably that the log had this entry and lost it. Blocks.
    pub(crate) fn record(&self, had: Position) -> io::Result<()> {
        if self.had() >= Some(had) {
            return Ok(());
        }
        self.file.write(&[format!("had {}", position_line(had))])?;
        self.had.send_replace(Some(had));
        Ok(())
    }

    /// Clears the record once all entries are restored, even if its file was already removed.
    /// Blocks.
    pub(crate) fn regained(&self) -> io::Result<()> {
        self.file.remove()?;
        self.had.send_replace(None);
        Ok(())
    }
}

fn position_line(at: Position) -> String {
    format!("{} {}", at.term, at.index)
}

fn read_position(text: &str) -> Option<Position> {
    let (term, index) = text.split_once(' ')?;
    Some(Position { term: term.parse().ok()?, index: index.parse().ok()? })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn how_far_a_log_was_is_read_again_and_garbled_it_says_nothing() {
        let keep = tempfile::tempdir().unwrap();
        let files = DataFiles::real(keep.path());
        assert_eq!(HighWaterMark::read(&files), None);
        let committed = Position { term: 3, index: 90 };
        let reached = HighWaterMark { committed, vote: Bytes::from_static(b"\x01\xff") };
        reached.record(&files).unwrap();
        assert_eq!(HighWaterMark::read(&files), Some(reached));
        fs::write(keep.path().join("reached"), "").unwrap();
        assert_eq!(HighWaterMark::read(&files), None);
    }

    #[test]
    fn what_was_lost_is_remembered_until_it_is_there_again() {
        let keep = tempfile::tempdir().unwrap();
        let files = DataFiles::real(keep.path());
        let at = |term, index| Some(Position { term, index });
        let lost = LostEntries::open(&files).unwrap();
        assert!(lost.permits(None));
        lost.record(at(2, 9).unwrap()).unwrap();
        lost.record(at(1, 30).unwrap()).unwrap();
        let lost = LostEntries::open(&files).unwrap();
        assert_eq!(lost.had(), at(2, 9));
        assert!(!lost.permits(None) && !lost.permits(at(2, 8)) && !lost.permits(at(1, 30)));
        assert!(lost.permits(at(2, 9)) && lost.permits(at(3, 1)));
        lost.regained().unwrap();
        assert_eq!(LostEntries::open(&files).unwrap().had(), None);
        fs::write(keep.path().join("lost"), "had").unwrap();
        assert!(LostEntries::open(&files).is_err());
    }
}
