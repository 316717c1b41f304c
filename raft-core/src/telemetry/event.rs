//! Events of a node and its cluster.

use std::net::SocketAddr;
use std::time::Duration;

use raft_core_wire::member::{ClusterId, Member, NodeId};
use raft_core_wire::position::Position;

use crate::error::RejectionReason;
use crate::types::status::Role;
use crate::types::waiting::{BlockReason, JoinRejection, WaitReason};

/// An event of a node or its cluster. Every decision about the membership is reported as one.
///
/// Members are identified by id. Their names are in [`Status::voters`](crate::Status::voters), and
/// also appear in the log output.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// A leader is known.
    LeaderElected {
        /// Term of the leader.
        term: u64,
        /// Id of the leader.
        leader: NodeId,
    },
    /// The leader is no longer reachable, or this node is no longer the leader.
    LeaderLost {
        /// Term of the former leader.
        term: u64,
        /// Id of the former leader.
        leader: NodeId,
    },
    /// This node has entered a later term, because a candidate started an election or was elected.
    TermChanged {
        /// Current term.
        term: u64,
    },
    /// The role of this node has changed.
    RoleChanged {
        /// Current term.
        term: u64,
        /// Current role.
        role: Role,
    },
    /// Free disk space has fallen below the water mark. While this node leads, it rejects commands.
    LowDiskEntered {
        /// Free space on the file system of the data directory, in bytes.
        free_bytes: u64,
        /// Water mark, in bytes.
        mark_bytes: u64,
    },
    /// There is enough free disk space again.
    LowDiskLeft {
        /// Free space on the file system of the data directory, in bytes.
        free_bytes: u64,
    },
    /// Appends take so long to become durable that they can cause elections by themselves. Use a
    /// faster disk or longer timeouts.
    ///
    /// The disk check at start reports this if `election_timeout_min` is less than ten times
    /// `append`, or `heartbeat_interval` is less than `append`. A running node reports it if
    /// appends take longer than half of `election_timeout_min`.
    DiskSlow {
        /// Duration of a slow append: the 90th percentile of the check at start, or the 99th
        /// percentile of the last few seconds while running.
        append: Duration,
        /// Configured minimum election timeout.
        election_timeout_min: Duration,
    },
    /// The certificate of this node expires soon or has expired. After expiry no new connection can
    /// be made with it, and the node does not start again. Reported once a day, starting 30 days
    /// before expiry or, if that is shorter, in the last third of the certificate's lifetime.
    CertificateEnds {
        /// Time until expiry; zero once the certificate has expired.
        left: Duration,
    },
    /// The files of [`Tls::from_files`](crate::Tls::from_files) contain newer credentials. All new
    /// connections use them from now on.
    CertificateRenewed {
        /// End of the certificate's validity, in seconds since 1970.
        until_unix_s: u64,
    },
    /// The credential files have changed, but their new content is invalid. The previous
    /// credentials stay in use. Reported once for each change.
    CertificateRefused {
        /// Reason why the new credentials are invalid.
        why: String,
    },
    /// A crash interrupted the last write to the log, and the incomplete tail was removed. Nothing
    /// in it had been acknowledged.
    LogTailCut {
        /// Size of the removed tail, in bytes.
        bytes: u64,
    },
    /// The log of this node is shorter than it is known to have been. Until the entries are
    /// restored, the node does not lead, and votes only for candidates that have them. The cause is
    /// a disk that loses synced data, or files that were truncated or replaced.
    EntriesLost {
        /// Last entry that the log is known to have contained.
        had: Position,
        /// Last entry that the log contains now.
        has: Position,
    },
    /// All entries that this node's log had lost are restored.
    EntriesRegained {
        /// Last entry that the log contains now.
        has: Position,
    },
    /// This node, as leader, has found that a member lacks entries that the member had
    /// acknowledged. They are sent again. Check the disk of that member.
    MemberLostEntries {
        /// Id of the member.
        member: NodeId,
        /// Last entry that the member had acknowledged.
        had: Position,
    },
    /// This replica has received different commands than the leader's, or has replied to them
    /// differently. One of the two replicas is wrong and stays wrong. Reported once for each
    /// leader.
    ReplicaDiffers,
    /// The state machine did not match the log and was rebuilt from snapshot and log.
    MachineRebuilt,
    /// This node has written a snapshot of its state machine.
    SnapshotBuilt {
        /// Last entry contained in the snapshot.
        upto: Position,
        /// Size of the snapshot, in bytes.
        bytes: u64,
        /// Time taken to write it.
        took: Duration,
    },
    /// A member has received and installed a snapshot from this node.
    SnapshotSent {
        /// Id of the member.
        to: NodeId,
        /// Last entry contained in the snapshot.
        upto: Position,
        /// Number of bytes sent; less than the size of the snapshot if the transfer was resumed.
        bytes: u64,
        /// Time taken by the transfer.
        took: Duration,
    },
    /// An interrupted snapshot transfer to or from a member was resumed.
    SnapshotResumed {
        /// Id of the other member.
        member: NodeId,
        /// Number of bytes that had already been transferred.
        offset_bytes: u64,
    },
    /// This node has replaced its state with a snapshot from a leader.
    SnapshotInstalled {
        /// Last entry contained in the snapshot.
        upto: Position,
        /// Size of the snapshot, in bytes.
        bytes: u64,
        /// Time taken to install it, without the transfer.
        took: Duration,
    },
    /// There is not enough disk space for a snapshot. The node tries again every few seconds. Until
    /// then the log keeps growing if the snapshot is its own, or the node stays behind if it comes
    /// from the leader. Reported once, until there is enough space.
    SnapshotDelayed,
    /// The typed state cannot be restored from a snapshot, so none is kept. The node goes on and
    /// loses nothing, but its log grows until the types are corrected. Reported for each attempt,
    /// and at start if the types already show it.
    SnapshotUnreadable {
        /// Cause and remedy.
        why: String,
    },
    /// A member answers calls, for the first time or again.
    MemberConnected {
        /// Id of the member.
        member: NodeId,
    },
    /// A member cannot be reached or does not answer in time. Reported when this begins, at most
    /// once every few seconds for each member.
    MemberUnreachable {
        /// Id of the member.
        member: NodeId,
        /// Error of the last call.
        why: String,
    },
    /// This node rejects calls because of the caller's identity. Reported at most once every few
    /// seconds for each reason, and not while this node belongs to no cluster.
    CallerRejected {
        /// Id that the caller claims to have; 0 if it gave none.
        caller: NodeId,
        /// Remote address of the caller's connection, if known.
        from: Option<SocketAddr>,
        /// Kind of the reason.
        reason: RejectionReason,
        /// Reason for the rejection, in words.
        why: String,
    },
    /// This node is stopping.
    Stopping {
        /// Error that caused the stop; `None` if it was requested.
        failure: Option<String>,
    },
    /// A membership was committed.
    MembersChanged {
        /// All voters, sorted by id.
        voters: Vec<Member>,
        /// All learners, sorted by id.
        learners: Vec<Member>,
    },
    /// The members given at start ([`Config::members`](crate::Config::members)) differ from those
    /// of the cluster. The cluster keeps its members, because the list is only used to form it.
    /// Reported once.
    ListDiffers {
        /// Description of the differences.
        why: String,
        /// Current members of the cluster, sorted by id.
        members: Vec<Member>,
    },
    /// Another node rejects this one, or the wrong node answers at a member's address. This node's
    /// data was wiped, was copied or belongs to another cluster, or an address leads to the wrong
    /// node.
    Refused {
        /// Id of the node that was called.
        by: NodeId,
        /// Reason for the rejection.
        why: String,
    },
    /// This node was removed from the cluster permanently and stops.
    Removed,
    /// This node does not belong to a cluster and is waiting. Reported when the reason changes, and
    /// every five seconds.
    Waiting {
        /// Reason for waiting, including the nodes it waits for.
        why: WaitReason,
    },
    /// This node has promised to form this cluster and no other.
    Promised {
        /// Id of the cluster.
        cluster_id: ClusterId,
        /// Initial members of the cluster, sorted by id.
        members: Vec<Member>,
    },
    /// All initial members have given their promise, and the cluster is formed.
    Formed {
        /// Id of the cluster.
        cluster_id: ClusterId,
        /// Initial members of the cluster, sorted by id.
        members: Vec<Member>,
    },
    /// This node is asking to join a cluster.
    Joining {
        /// Id of the cluster.
        cluster_id: ClusterId,
        /// Address (`host:port`) of the member that receives the request.
        by: String,
    },
    /// This node has joined a cluster.
    Joined {
        /// Id of the cluster.
        cluster_id: ClusterId,
    },
    /// This node cannot join or form a cluster until an operator intervenes. Reported as often as
    /// [`Event::Waiting`].
    Blocked {
        /// Problem that the operator has to resolve.
        why: BlockReason,
    },
    /// This node, as leader, has rejected a node that asked to join. Reported once for all attempts
    /// within five seconds.
    JoinRefused {
        /// Rejected node.
        member: Member,
        /// Reason for the rejection.
        reason: JoinRejection,
        /// Detail for a human.
        detail: String,
    },
    /// This node, as leader, has admitted a new member as a learner.
    Admitted {
        /// New member.
        member: Member,
    },
    /// This node, as leader, has promoted a learner to voter.
    Promoted {
        /// Promoted member.
        member: Member,
    },
    /// This node, as leader, has given the vote of a silent member to a standby, because it was
    /// silent for long or another voter has to stop. If the silent member returns, it is a standby
    /// itself.
    VotePassed {
        /// Id of the silent member.
        from: NodeId,
        /// Standby that has the vote now.
        to: Member,
    },
    /// This node, as leader, has admitted a member that will replace its former self once it has
    /// caught up.
    ReplacementStarted {
        /// Name that both members share.
        name: String,
        /// Id of the former member, which is silent.
        old: NodeId,
        /// Id of the new member.
        new: NodeId,
    },
    /// This node, as leader, has replaced a member with its successor of the same name.
    Replaced {
        /// Name that both members share.
        name: String,
        /// Id of the former member, which is rejected permanently from now on.
        old: NodeId,
        /// Id of the new member.
        new: NodeId,
    },
}
