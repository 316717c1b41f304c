//! Known bugs that a simulation plants, to show that it finds them. Without the cargo feature
//! `planted-bugs`, their code is compiled to nothing.

#![cfg_attr(
    not(feature = "planted-bugs"),
    allow(unreachable_pub, reason = "public with the feature `planted-bugs`")
)]

/// A safeguard of a node that is left out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlantedBug {
    /// The checksum of a stored snapshot is not compared.
    UncheckedSnapshots,
    /// Readers share a confirmation that began before they came.
    LateReaders,
    /// A leader that restarts leads on, without knowing what it had committed.
    RestoredLeader,
    /// A member that cannot be called counts as holding the entries.
    FalseQuorum,
    /// Data directories have no identity of their own.
    UnnoticedWipe,
    /// The ids of removed members are forgotten.
    ReusedIds,
    /// A new start of a member is accepted while the former one runs.
    UnnoticedTwin,
    /// An empty node forms a cluster without asking the others.
    SecondBootstrap,
    /// A start is accepted because its number is higher than the last known one.
    CountedStarts,
    /// An interrupted start erases the record of the earlier ones.
    ForgottenStarts,
    /// A leader may replace entries that are committed here.
    UnguardedCommits,
    /// A node ends when a wiped member calls it.
    FatalRefusals,
}

#[cfg(feature = "planted-bugs")]
thread_local! {
    static PLANTED: std::cell::Cell<Option<PlantedBug>> = const { std::cell::Cell::new(None) };
}

impl PlantedBug {
    /// Gives the bug to all nodes that are simulated on this thread, instead of an earlier one.
    #[cfg(feature = "planted-bugs")]
    pub fn plant(self) {
        PLANTED.set(Some(self));
    }

    pub(crate) fn is_planted(self) -> bool {
        #[cfg(feature = "planted-bugs")]
        let planted = PLANTED.get();
        #[cfg(not(feature = "planted-bugs"))]
        let planted = None;
        planted == Some(self)
    }
}
