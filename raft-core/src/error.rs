//! Errors, one type for each kind of call.

use std::error::Error as StdError;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

pub use raft_core_wire::answer::ReplyError;
pub use raft_core_wire::error::{CommandError, ProposeError};
use raft_core_wire::member::Member;
use raft_core_wire::position::Position;
pub use raft_core_wire::rpc::tls::TlsError;
pub use raft_core_wire::schema::SchemaChange;
pub use raft_core_wire::stop_reason::StopReason;
use thiserror::Error;

pub use crate::config::ConfigError;
pub use crate::runtime::applying::ApplyPanic;
pub use crate::state_machine::MachineError;
pub use crate::types::changed_reply::ChangedReply;
pub use crate::types::key_limits::KeyLimitsError;
pub use crate::types::log_time::AcceptClockError;
pub use crate::types::membership::{ChangeError, Unsuitable};
pub(crate) use crate::types::rejection::CallerRejected;
pub use crate::types::rejection::RejectionReason;
pub use crate::types::strict_mode::StrictModeError;

/// Error of starting a node.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum StartError {
    /// The configuration is invalid.
    #[error("invalid configuration: {0}")]
    Config(#[from] ConfigError),
    /// The data directory is in use by another process, or by another node in this process.
    #[error(
        "{} is in use by another node; stop that node or use another data directory",
        path.display()
    )]
    Locked {
        /// Path of the data directory.
        path: PathBuf,
    },
    /// The data directory belongs to another node or another cluster.
    #[error("{} belongs to {found}, not to {expected}; use another directory", path.display())]
    Foreign {
        /// Path of the data directory.
        path: PathBuf,
        /// Owner found in the directory.
        found: String,
        /// Owner expected by the configuration.
        expected: String,
    },
    /// This node was retired permanently ([`StopReason::Retired`]). Starting it again could lose
    /// writes that other members have acknowledged. Replace it with a new node that starts from an
    /// empty directory.
    #[error(
        "{} must not be started again: {why} (see Replacing a node in the operations guide)",
        path.display()
    )]
    Retired {
        /// Path of the data directory.
        path: PathBuf,
        /// Reason for the retirement.
        why: String,
    },
    /// A file in the data directory cannot be read or written.
    #[error("{}: {source}", path.display())]
    Io {
        /// Path of the file or directory.
        path: PathBuf,
        /// Error of the operating system.
        source: io::Error,
    },
    /// A file in the data directory is damaged, and acknowledged writes may be lost with it.
    /// Replace the node with a new one that starts from an empty directory.
    #[error("the node cannot start (see Corruption in the operations guide): damaged data: {0}")]
    Damaged(Box<dyn StdError + Send + Sync>),
    /// The log or the state contains commands that only a newer build of the application can read.
    /// Nothing is damaged or changed: start the newer build.
    #[error("{0}")]
    TooNew(Arc<dyn StdError + Send + Sync>),
    /// The TLS credentials are invalid.
    #[error("failed to load the TLS credentials: {0}; check the certificate, key and CA files")]
    Tls(#[from] TlsError),
    /// The node cannot listen at the configured address.
    #[error("cannot listen at {address}: {source}; free the port or use another address")]
    Bind {
        /// Configured address.
        address: SocketAddr,
        /// Error of the operating system.
        source: io::Error,
    },
    /// The state machine failed. Log and snapshots are intact, so **keep the data directory**; see
    /// [the runbook](crate::guide::operations#a-panic-in-apply).
    #[error(transparent)]
    Machine(#[from] MachineError),
    /// The consensus engine did not start.
    #[error(
        "failed to start the consensus engine: {0}; check the thread and memory limits, or else \
         report this as a bug"
    )]
    Engine(Box<dyn StdError + Send + Sync>),
    /// The types of this build cannot read the stored data, which is unchanged and not damaged.
    #[error("cannot start this build, because the types differ from the stored data: {0}")]
    Schema(#[from] SchemaChange),
    /// A replay of the log by this build would change a reply. The previous build finds the state
    /// unchanged, or rebuilds a store of the application's own.
    #[error("cannot start this build: {0}")]
    ChangedReply(#[from] ChangedReply),
    /// A new migration of this build fails on the stored data, or the data has had other migrations
    /// than this build has. The previous build finds the state unchanged.
    #[error("cannot start this build: {0}")]
    Migration(String),
    /// The state machine holds data that the data directory cannot rebuild. It is unchanged.
    #[error("the state machine's store was left as it is, because {0}")]
    ForeignStore(&'static str),
}

impl StartError {
    /// Returns `true` if the node was retired permanently. A supervisor must then not restart it.
    /// Other errors may need an operator, too: see [`StartError::Damaged`].
    #[must_use]
    pub fn is_final(&self) -> bool {
        matches!(self, StartError::Retired { .. })
    }
}

/// Error of forming a cluster.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum BootstrapError {
    /// This node already belongs to a cluster with other members.
    #[error(
        "cannot bootstrap: already a member of a cluster of {} voters, which differ from the \
         configured members; correct the member list, or check that this is the right data \
         directory",
        members.len()
    )]
    OtherMembers {
        /// Voters of that cluster.
        members: Vec<Member>,
    },
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] StopReason),
}

/// Error of reading the state.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ReadError {
    /// No leader was found before the deadline.
    #[error("no leader was found in time; check that a quorum of voters is reachable")]
    NoLeader,
    /// The leader could not confirm its leadership, or this node could not catch up, before the
    /// deadline.
    #[error("timeout: the read was not confirmed in time; it is safe to retry")]
    Timeout,
    /// The local state may be older than the read allows and could not be updated before the
    /// deadline. Read from another member, or allow a greater age.
    #[error(
        "this member's state may be older than the read allows: {}; read from another member or \
         allow a greater age",
        confirmed(.age)
    )]
    TooOld {
        /// Maximum age of the local state; `None` if it has not been confirmed since the node
        /// started.
        age: Option<Duration>,
    },
    /// The position of [`ReadLevel::AtLeast`](crate::ReadLevel::AtLeast) belongs to another history
    /// than this cluster's, so no member will ever have its write.
    #[error(
        "{0} is a position that a restore has lost, or one of an earlier installation; read \
         without it, and use the position of that answer"
    )]
    LostPosition(Position),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] StopReason),
    /// This replica is [fenced](crate::guide::operations#diverged-replicas).
    #[error(
        "this replica is fenced, because its replies or its state have differed from a majority's; \
         use another node. To rebuild it, stop it while the others have a quorum, and move its \
         data directory aside, and its store too if that lies elsewhere. Then start the same build \
         as a new member, with an empty data directory (see Replacing a node in the operations \
         guide)"
    )]
    Fenced,
}

/// Error of a subscription, which then ends.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum SubscriptionError {
    /// The next commands are no longer in this node's log, or the state machine was restored from a
    /// snapshot, which does not record the commands it contains. A typed service can follow its
    /// log behind such a snapshot as far as it has stored the replies.
    ///
    /// Read the state itself and subscribe again from its position, or from `resume_from`.
    #[error(
        "the next commands are no longer in this node's log; subscribe again after {resume_from}"
    )]
    Purged {
        /// Position from which a subscription can certainly deliver every command.
        resume_from: Position,
    },
    /// The start position is not in this log. It belongs to another cluster or was never committed.
    #[error("cannot subscribe: {position} is not in this log; use a position of this cluster")]
    OtherLog {
        /// Start position of the subscription.
        position: Position,
    },
    /// The log could not be read.
    #[error("the subscription ended because the log cannot be read: {source}; check the disk")]
    Unreadable {
        /// Error of the operating system.
        source: io::Error,
    },
    /// This replica is [fenced](crate::guide::operations#diverged-replicas).
    #[error("this replica is fenced, so its replies may be wrong; subscribe at another node")]
    Fenced,
}

/// Error of an operator request, such as a snapshot or a leadership transfer.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum OperatorError {
    /// This node is not the leader.
    #[error("not the leader; the leader is {}. Retry at the leader", known(.leader))]
    NotLeader {
        /// Current leader, if known.
        leader: Option<Member>,
    },
    /// A snapshot would be empty, because nothing was applied yet.
    #[error("cannot take a snapshot: nothing was applied yet; retry after the first write")]
    NothingApplied,
    /// The snapshot was discarded; see [`Event::SnapshotUnreadable`](crate::Event).
    #[error(
        "the snapshot cannot be read back: {why} (see Unreadable snapshots in the operations \
         guide)"
    )]
    SnapshotUnreadable {
        /// Cause and remedy.
        why: String,
    },
    /// The requested successor is this node or no voter, or there is no other voter.
    #[error(
        "cannot transfer leadership: the target must be another voter; choose one, or add one \
         first"
    )]
    NoOtherVoter,
    /// The requested successor, or every other voter, has not answered this leader recently.
    #[error(
        "cannot transfer leadership: no eligible voter has answered recently; retry later. A \
         voter that is fenced or has fallen behind is not eligible"
    )]
    NoSuccessor,
    /// The members of this node are configured, so it has promised nothing.
    #[error(
        "releasing a formation promise is not available with a static member list; such a node \
         makes no promise to form a cluster, so no action is needed"
    )]
    NotAssembled,
    /// A file of the data directory cannot be changed. The log line names the error.
    #[error(
        "failed to write to the data directory; see the node's log for the cause, check the disk \
         and retry"
    )]
    Storage,
    /// The request did not complete in time.
    #[error("the request timed out; it may still complete, so check before retrying")]
    Timeout,
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] StopReason),
}

fn confirmed(age: &Option<Duration>) -> String {
    match age {
        Some(age) => format!("it was confirmed {} ms ago", age.as_millis()),
        None => "nothing has confirmed it since this node was started".into(),
    }
}

fn known(leader: &Option<Member>) -> String {
    leader.as_ref().map_or("unknown".into(), |member| format!("node {}", member.id))
}
