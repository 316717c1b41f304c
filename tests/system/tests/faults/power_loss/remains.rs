//! Checks of the files that a power loss has left of a manager.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use identity_store::IdentityStore;
use raft_core::offline::log::verify_log;
use raft_core_base::disk::RealDisk;
use raft_core_base::log::{LogStore as _, Wal, WalConfig};

/// Progress that a manager has reported. It reports only what is on its disk.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Reported {
    /// Term of its vote.
    pub(crate) term: u64,
    /// Index of the last entry that it has applied.
    pub(crate) applied: u64,
}

/// Checks that the log has all that was reported, and that log and view open twice with the same
/// content. Works on a copy, so that the manager still finds the files unrepaired.
pub(crate) fn check(data: &Path, reported: Reported) {
    let copy = tempfile::tempdir().unwrap();
    let [log, view] = ["log", "view"].map(|name| copy.path().join(name));
    let copied = Command::new("cp").arg("-a").arg(data.join(".")).arg(copy.path()).status();
    assert!(copied.unwrap().success());

    let found = verify_log(&log).unwrap_or_else(|error| panic!("the log is damaged: {error}"));
    let term = found.vote.map_or(0, |vote| vote.term);
    assert!(term >= reported.term, "the log has lost a vote: {reported:?}, {found:?}");
    // A snapshot that was received is ahead of the log for a moment.
    let snapshots = copy.path().join("snapshots").read_dir().unwrap().filter_map(|entry| {
        let name = entry.unwrap().file_name().into_string().unwrap();
        name.strip_suffix(".snap")?.split('-').next()?.parse().ok()
    });
    let last = snapshots.fold(found.last.unwrap_or_default().index, u64::max);
    assert!(last >= reported.applied, "the log has lost entries: {reported:?}, {found:?}");

    let open_log = || {
        let (log, _) = Wal::open(&log, Arc::new(RealDisk), WalConfig::default()).unwrap();
        let content = (log.state(), log.read(0, u64::MAX, usize::MAX).unwrap());
        log.close().unwrap();
        content
    };
    assert!(open_log() == open_log(), "the log is another one at the second time");
    let open_view = || {
        let (_store, reader) = IdentityStore::open(&view, [0; 16]).expect("the view opens");
        (reader.position(), reader.digest().unwrap())
    };
    assert_eq!(open_view(), open_view(), "the view is another one at the second time");
}
