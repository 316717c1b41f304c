//! The mark of a store that a build on trial has written to (`consensus/start/replay.rs`).
//!
//! A store of the application's own cannot undo such writes. So each of them also sets a record,
//! which is removed once the replay has passed. A start that finds it rebuilds the store: a refused
//! build is then checked again, and the previous one returns to the acknowledged state.
//!
//! A build that replays only its own commands sets the record only with a batch that is refused, so
//! that a kill costs no rebuild.

use crate::consensus::sessions::record::RecordChange;

/// No release takes this key for that of a skipped entry, whose prefix it has. So those that know
/// no trial find the records corrupt, and rebuild the store too.
const KEY: &[u8] = b"skip/trial";

pub(crate) fn mark() -> RecordChange {
    (KEY.to_vec(), Some(vec![1]))
}

pub(crate) fn unmark() -> RecordChange {
    (KEY.to_vec(), None)
}

pub(crate) fn is_marked(records: &[(Vec<u8>, Vec<u8>)]) -> bool {
    records.iter().any(|(key, _)| key == KEY)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::records::engine_records::{EngineRecords, EngineState};

    #[test]
    fn a_marked_store_fits_no_log_but_still_tells_its_history() {
        let records = [(KEY.to_vec(), vec![1])];
        assert!(is_marked(&records));
        assert!(EngineState::read(&records).is_err());
        assert!(EngineRecords::read(&records).is_ok());
    }
}
