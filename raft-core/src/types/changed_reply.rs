//! The refusal of a build that would rewrite what was acknowledged, and the operator's override.

use raft_core_wire::position::Position;
use thiserror::Error;

use crate::types::build_id::BuildId;

/// The environment variable that overrides the refusal up to a position.
pub(crate) const POSITION_VARIABLE: &str = "RAFT_ACCEPT_CHANGED_REPLIES";

/// The environment variable that overrides the refusal between the builds that it lists. It is a
/// second one, because 0.1.3 does not start if the first has anything but a position.
pub(crate) const BUILDS_VARIABLE: &str = "RAFT_ACCEPT_CHANGED_BUILDS";

/// The first command of a replay that
/// [gets another reply](crate::guide::evolution#if-a-build-is-refused) than when it was applied.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error(
    "the command at {position} was answered with {stored}, but this build answers {replayed}. {}",
    self.advice()
)]
#[non_exhaustive]
pub struct ChangedReply {
    /// Position of the command.
    pub position: Position,
    /// The reply that it got, as text for people.
    pub stored: String,
    /// The reply of this build.
    pub replayed: String,
    /// Position of the last stored reply. Accepting the changes up to it lets the node start.
    pub last: Position,
    /// `None` if this same build has given the stored reply.
    pub(crate) change: Option<BuildChange>,
}

/// The builds between which a reply has changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BuildChange {
    /// The last other build that has given replies here.
    pub(crate) previous: BuildId,
    pub(crate) build: BuildId,
    /// The value of [`BUILDS_VARIABLE`] that lets the node start.
    pub(crate) builds: String,
}

impl ChangedReply {
    fn advice(&self) -> String {
        let last = self.last;
        let Some(BuildChange { previous, build, builds }) = &self.change else {
            return format!(
                "The same build gave both replies, so `apply` depends on more than its commands, \
                 such as a setting, a shared library or the order of a `HashMap`. Nothing is lost, \
                 so undo that change and start again. Then let a command change such a setting. \
                 See \"If a build is refused\" in raft-core's guide. To change acknowledged \
                 results, set {POSITION_VARIABLE}={last}"
            );
        };
        format!(
            "Nothing is lost, so start the previous build ({previous}) again. Then raise VERSION, \
             and let `apply` keep its old effect for commands of older versions. If the other \
             members are serving with this build ({build}), as in a rollback, and have a quorum \
             without this node, take their state instead: move the data directory aside, and the \
             store too if it lies elsewhere, and start this build as a new member. See \"If a \
             build is refused\" in raft-core's guide. To change acknowledged results, set \
             {BUILDS_VARIABLE}={builds} on all members, or on this one alone \
             {POSITION_VARIABLE}={last}"
        )
    }
}

/// The changes of replies that the operator accepts.
#[derive(Clone, Debug, Default)]
pub(crate) struct AcceptedChanges {
    /// Any build may change the replies up to here.
    pub(crate) upto: Option<Position>,
    /// Each of these may change the replies of the others.
    pub(crate) builds: Vec<BuildId>,
}

impl AcceptedChanges {
    pub(crate) fn cover_position(&self, at: Position) -> bool {
        // Both numbers count, so that a position of a lost history covers no later command.
        self.upto.is_some_and(|upto| at.term <= upto.term && at.index <= upto.index)
    }

    pub(crate) fn cover_builds(&self, one: BuildId, other: BuildId) -> bool {
        self.builds.contains(&one) && self.builds.contains(&other)
    }

    /// Returns the list of builds with some more, as the variable takes it.
    pub(crate) fn list_with(&self, more: impl IntoIterator<Item = BuildId>) -> String {
        let mut builds = self.builds.clone();
        builds.extend(more);
        builds.sort_unstable();
        builds.dedup();
        Vec::from_iter(builds.iter().map(BuildId::to_string)).join(",")
    }
}
