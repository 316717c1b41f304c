//! The names of the laws.

use std::fmt;

use thiserror::Error;

/// A guarantee that every state machine must give; see
/// [`OnDiskStateMachine`](crate::state_machine::OnDiskStateMachine).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Law {
    /// A machine in an empty directory has no records.
    FreshIsEmpty,
    /// `apply` does not panic on any command; it rejects invalid ones in the reply. A panic stops
    /// the node, and the same command then stops every other node.
    NoPanic,
    /// `apply` returns one reply for each entry, and asks for the records with these replies.
    OneReplyPerEntry,
    /// The same entries lead to the same state and the same replies on every machine, regardless of
    /// its hash seeds, its clock and its directory.
    Determinism,
    /// `apply` changes the given records as requested, and no others.
    Records,
    /// The division of entries into batches makes no difference.
    Batches,
    /// A snapshot depends only on the state, not on the records.
    SnapshotWithoutRecords,
    /// A reopened machine contains exactly the entries that its records state, or it is empty and
    /// has no records.
    Reopening,
    /// A snapshot contains the state at its capture, even if entries are applied while it is
    /// written.
    SnapshotOfOneMoment,
    /// A snapshot that cannot be written returns an error, and an abandoned one leaves no trace.
    SnapshotAbandoned,
    /// A machine restored from a snapshot writes the same snapshot again.
    RoundTrip,
    /// A restored machine behaves like the one that wrote the snapshot.
    ApplyAfterRestore,
    /// Restoring removes all earlier state and records.
    RestoreReplaces,
    /// Restoring from an unreadable source returns an error, and leaves the old state with the old
    /// records, or no records.
    FailedRestore,
    /// A reset removes all state and records.
    Reset,
    /// Every value of a typed machine's commands, replies, state and rows can be stored.
    Types,
    /// A new version arrives at the same state, whichever snapshot of the old one it converts, and
    /// gives old commands the same replies.
    Upgrade,
}

impl fmt::Display for Law {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Law::FreshIsEmpty => "a machine in an empty directory has no records",
            Law::NoPanic => "no command makes a machine panic",
            Law::OneReplyPerEntry => {
                "each entry has one reply, with which the records are asked for"
            }
            Law::Determinism => "the same entries have the same effect on every machine",
            Law::Batches => "it does not matter how entries are divided into batches",
            Law::Records => "records change as they are told and stay otherwise",
            Law::SnapshotWithoutRecords => "an image does not depend on the records",
            Law::Reopening => "records tell which entries a machine opened again contains",
            Law::SnapshotOfOneMoment => "an image is of the moment it was captured at",
            Law::SnapshotAbandoned => "an image that fails is an error and leaves no trace",
            Law::RoundTrip => "what is restored from an image writes the same image",
            Law::ApplyAfterRestore => "a restored machine goes on as the one that wrote the image",
            Law::RestoreReplaces => "restoring leaves nothing of what was before",
            Law::FailedRestore => "a restore that fails leaves the old state or no records",
            Law::Reset => "a reset leaves nothing",
            Law::Types => "every value is read back as it was written",
            Law::Upgrade => "it does not matter when a member is upgraded",
        })
    }
}

/// A violated law. `Debug` shows the same text as `Display`, for `unwrap` in a test.
#[derive(Clone, PartialEq, Eq, Error)]
#[error(
    "broken law: \"{law}\" ({law:?}) must hold, but does not: {what}; to repeat: \
     RAFT_TEST_SEED={seed}"
)]
pub struct BrokenLaw {
    /// The law.
    pub law: Law,
    /// Description of the violation.
    pub what: String,
    /// Seed of the commands.
    pub seed: u64,
}

impl fmt::Debug for BrokenLaw {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
