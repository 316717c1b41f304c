//! Delivers events to subscribers and to the log output.

use std::fmt;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use raft_core_wire::member::{Member, NodeId};
use raft_core_wire::rpc::certificate::in_words;
use tokio::sync::broadcast;
use tracing::{debug, error, info, warn};

use crate::telemetry::awaited::Awaited;
use crate::telemetry::decisions;
use crate::telemetry::event::Event;
use crate::telemetry::metrics::Metrics;
use crate::telemetry::throttle::Throttle;

/// Number of events buffered for a slow subscriber. One that falls further behind learns how many
/// it missed. Events are rare: they concern leaders, members and snapshots, never single commands.
const KEPT: usize = 1024;

/// Remaining validity of a certificate below which its expiry is logged as an error.
const LAST_WEEK: Duration = Duration::from_secs(7 * 24 * 3600);

/// Finds the name of a member for the log output.
pub(crate) trait MemberNames: fmt::Debug + Send + Sync {
    /// Returns the member with this id, or `None` if it is unknown.
    fn member(&self, id: NodeId) -> Option<Member>;
}

/// Delivers events to subscribers and to the log output; cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct Events {
    sender: broadcast::Sender<Event>,
    /// Buffers events until the first subscriber takes it over.
    first: Arc<Mutex<Option<broadcast::Receiver<Event>>>>,
    /// Provides the names of members. Until it is set, members are logged by id only.
    names: Arc<OnceLock<Arc<dyn MemberNames>>>,
    /// Conditions that were reported recently.
    lasting: Arc<Throttle<Event>>,
    /// Reason why the node belongs to no cluster.
    pub(crate) awaited: Arc<Awaited>,
    metrics: Arc<Metrics>,
}

impl Events {
    /// Creates a hub without subscribers that counts decisions in `metrics`.
    pub(crate) fn new(metrics: Arc<Metrics>) -> Events {
        let (sender, first) = broadcast::channel(KEPT);
        let first = Arc::new(Mutex::new(Some(first)));
        Events {
            sender,
            first,
            names: Arc::default(),
            lasting: Arc::default(),
            awaited: Arc::default(),
            metrics,
        }
    }

    /// Sets what provides the names of members for the log output.
    pub(crate) fn name_by(&self, names: Arc<dyn MemberNames>) {
        // A node has only one registry, so it cannot already be set to another.
        let _ = self.names.set(names);
    }

    /// Logs an event and sends it to all subscribers.
    pub(crate) fn emit(&self, event: Event) {
        if let Some(kind) = decisions::kind(&event) {
            self.metrics.decisions.one(kind);
        }
        self.awaited.record(&event);
        self.log(&event);
        // An error only means that there is no subscriber.
        let _ = self.sender.send(event);
    }

    /// Emits an event for a condition that lasts, unless the same one was emitted in the last five
    /// seconds.
    pub(crate) fn emit_lasting(&self, event: Event) {
        self.awaited.record(&event);
        if self.lasting.passes(event.clone()) {
            self.emit(event);
        }
    }

    /// Subscribes to events. The first subscriber receives all events since the start, later ones
    /// only new events.
    pub(crate) fn listen(&self) -> broadcast::Receiver<Event> {
        let first = self.first.lock().unwrap_or_else(PoisonError::into_inner).take();
        first.unwrap_or_else(|| self.sender.subscribe())
    }

    fn who(&self, id: NodeId) -> String {
        let member = self.names.get().and_then(|names| names.member(id));
        shown(&Member { id, ..member.unwrap_or_default() })
    }

    /// Logs events about leadership, settings and storage.
    fn log(&self, event: &Event) {
        match event {
            Event::LeaderElected { term, leader } => {
                info!(term, leader = self.who(*leader), "the leader is known");
            }
            Event::LeaderLost { term, leader } => {
                warn!(
                    term,
                    leader = self.who(*leader),
                    "lost the leader; waiting for an election. If none succeeds, check that a \
                     quorum of voters is reachable"
                );
            }
            Event::TermChanged { term } => debug!(term, "a later term has begun"),
            Event::RoleChanged { term, role } => info!(term, ?role, "the node's role has changed"),
            Event::LowDiskEntered { free_bytes, mark_bytes } => {
                warn!(free_bytes, mark_bytes, "disk space is low; free some or enlarge the disk");
            }
            Event::LowDiskLeft { free_bytes } => {
                info!(free_bytes, "disk space is no longer low");
            }
            Event::DiskSlow { append, election_timeout_min } => {
                warn!(
                    ?append,
                    ?election_timeout_min,
                    "a slow disk may cause needless elections; use a faster disk or raise the \
                     election timeout"
                );
            }
            Event::CertificateEnds { .. }
            | Event::CertificateRenewed { .. }
            | Event::CertificateRefused { .. }
            | Event::ListDiffers { .. } => log_settings(event),
            Event::LogTailCut { bytes } => {
                info!(bytes, "truncated an incomplete write at the end of the log");
            }
            Event::EntriesLost { had, has } => {
                error!(
                    %had,
                    %has,
                    "the log has lost entries: this node cannot become leader until they are \
                     replicated to it again. The leader resends them; check this node's disk"
                );
            }
            Event::EntriesRegained { has } => info!(%has, "recovered the lost log entries"),
            Event::MemberLostEntries { member, had } => {
                warn!(
                    member = self.who(*member), %had,
                    "a member has lost log entries; resending them, check its disk"
                );
            }
            Event::ReplicaDiffers => error!(
                "this replica differs from the leader's; see Diverged replicas in the \
                 operations guide"
            ),
            Event::MachineRebuilt => warn!(
                "rebuilding the state machine to match the log. This is expected after a restore, \
                 a recovery, a change of version, or a crash before the first snapshot; \
                 otherwise check the disk if this recurs"
            ),
            others => self.log_health(others),
        }
    }

    /// Logs events about connections to peers, stopping, and failed snapshots.
    fn log_health(&self, event: &Event) {
        match event {
            Event::MemberConnected { member } => {
                info!(member = self.who(*member), "a member is reachable");
            }
            Event::MemberUnreachable { member, why } => {
                warn!(
                    member = self.who(*member),
                    why, "a member cannot be reached; retrying, check its process and the network"
                );
            }
            Event::CallerRejected { caller, from, why, .. } => {
                let from = from.map(tracing::field::display);
                warn!(
                    caller = self.who(*caller),
                    from,
                    why,
                    "calls from a peer are refused; if this persists, check that peer's addresses \
                     and data directory"
                );
            }
            Event::Refused { by, why } => {
                warn!(
                    by = self.who(*by),
                    why,
                    "another node refuses this one; check the member addresses and this node's \
                     data directory"
                );
            }
            Event::Stopping { failure: None } => info!("the node is shutting down"),
            Event::Stopping { failure: Some(why) } => error!(
                why,
                "the node stops on a failure; keep its data, and see `why` for what to correct or \
                 whether to replace the node"
            ),
            Event::Removed => warn!(
                "this node was removed from the cluster; it stops permanently. To use this machine \
                 again, add it as a new node with an empty data directory"
            ),
            Event::SnapshotDelayed => {
                warn!("snapshot postponed: not enough disk space; free some or enlarge the disk")
            }
            Event::SnapshotUnreadable { why } => {
                error!(
                    why,
                    "snapshots cannot be read back, so the log cannot be compacted; correct the \
                     state's type"
                );
            }
            others => self.log_formation(others),
        }
    }

    /// Logs events about forming and joining a cluster.
    fn log_formation(&self, event: &Event) {
        match event {
            Event::Waiting { why } => info!(why = why.to_string(), "the node waits for a cluster"),
            Event::Blocked { why } => warn!(
                why = why.to_string(),
                "cannot join a cluster; waiting until an operator resolves the cause"
            ),
            Event::Promised { cluster_id, members } => {
                let cluster = cluster_id.to_string();
                info!(cluster, members = list(members), "promised to form a cluster");
            }
            Event::Formed { cluster_id, members } => {
                info!(cluster = cluster_id.to_string(), members = list(members), "cluster formed");
            }
            Event::Joining { cluster_id, by } => {
                info!(cluster = cluster_id.to_string(), by, "asking to join a cluster");
            }
            Event::Joined { cluster_id } => info!(cluster = cluster_id.to_string(), "joined"),
            Event::JoinRefused { member, detail, .. } => {
                warn!(
                    member = shown(member),
                    why = detail,
                    "refused a join request; that node stays outside the cluster until the cause \
                     is resolved"
                );
            }
            others => self.log_further(others),
        }
    }

    /// Logs events about snapshots and the membership. The others are logged above.
    fn log_further(&self, event: &Event) {
        match event {
            Event::SnapshotBuilt { upto, bytes, took } => {
                info!(%upto, bytes, ?took, "a snapshot was written");
            }
            Event::SnapshotSent { to, upto, bytes, took } => {
                info!(to = self.who(*to), %upto, bytes, ?took, "a snapshot was sent");
            }
            Event::SnapshotResumed { member, offset_bytes } => {
                info!(member = self.who(*member), offset_bytes, "resumed a snapshot transfer");
            }
            Event::SnapshotInstalled { upto, bytes, took } => {
                info!(%upto, bytes, ?took, "a snapshot was installed");
            }
            Event::MembersChanged { voters, learners } => {
                info!(voters = list(voters), learners = list(learners), "the members have changed");
            }
            Event::Admitted { member } => info!(member = shown(member), "added a learner"),
            Event::Promoted { member } => info!(member = shown(member), "promoted to voter"),
            Event::ReplacementStarted { name, old, new } => {
                info!(name, old, new, "replacing a member with a new node of the same name");
            }
            Event::VotePassed { from, to } => {
                warn!(
                    from = self.who(*from),
                    to = shown(to),
                    "replaced an unreachable voter; repair or remove that node"
                );
            }
            Event::Replaced { name, old, new } => info!(name, old, new, "replaced a member"),
            Event::LeaderElected { .. }
            | Event::LeaderLost { .. }
            | Event::Waiting { .. }
            | Event::Blocked { .. }
            | Event::Promised { .. }
            | Event::Formed { .. }
            | Event::Joining { .. }
            | Event::Joined { .. }
            | Event::JoinRefused { .. }
            | Event::TermChanged { .. }
            | Event::RoleChanged { .. }
            | Event::LowDiskEntered { .. }
            | Event::LowDiskLeft { .. }
            | Event::DiskSlow { .. }
            | Event::CertificateEnds { .. }
            | Event::CertificateRenewed { .. }
            | Event::CertificateRefused { .. }
            | Event::ListDiffers { .. }
            | Event::LogTailCut { .. }
            | Event::EntriesLost { .. }
            | Event::EntriesRegained { .. }
            | Event::MemberLostEntries { .. }
            | Event::ReplicaDiffers
            | Event::MachineRebuilt
            | Event::MemberConnected { .. }
            | Event::MemberUnreachable { .. }
            | Event::CallerRejected { .. }
            | Event::Refused { .. }
            | Event::Stopping { .. }
            | Event::Removed
            | Event::SnapshotUnreadable { .. }
            | Event::SnapshotDelayed => {}
        }
    }
}

/// Logs events about settings given at start that no longer hold. Expiry of a certificate is logged
/// as an error in its last week, the last chance to renew it.
fn log_settings(event: &Event) {
    const RENEW: &str = "replace the certificate and key files with renewed ones";
    match event {
        Event::CertificateEnds { left } if left.is_zero() => {
            error!("the certificate has expired, so new TLS connections fail: {RENEW}");
        }
        Event::CertificateEnds { left } if *left <= LAST_WEEK => {
            error!("the certificate expires in {}: {RENEW}", in_words(*left));
        }
        Event::CertificateEnds { left } => {
            warn!("the certificate expires in {}: {RENEW}", in_words(*left));
        }
        Event::CertificateRenewed { until_unix_s } => {
            info!(until_unix_s, "reloaded the TLS credentials");
        }
        Event::CertificateRefused { why } => {
            error!(
                why,
                "failed to reload the TLS files; still using the old credentials, so check the \
                 certificate, key and CA files"
            );
        }
        Event::ListDiffers { why, members } => {
            let in_force = members.iter().map(|it| format!("{} at {}", it.id, it.address));
            let in_force = in_force.collect::<Vec<_>>().join(", ");
            warn!(
                why,
                in_force,
                "the configured member list differs from the cluster's membership, which takes \
                 precedence; update the configured list"
            );
        }
        _ => {}
    }
}

/// Formats a member as its id, with its name if it has one.
fn shown(member: &Member) -> String {
    match member.name.as_str() {
        "" => member.id.to_string(),
        name => format!("{} ({name})", member.id),
    }
}

fn list(members: &[Member]) -> String {
    members.iter().map(shown).collect::<Vec<_>>().join(", ")
}
