//! Configuration of a node, with the reason for each default.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use raft_core_wire::limits::{ENTRY_BYTES, NESTING_LEVELS};
use raft_core_wire::member::{ClusterId, Member, NodeId};
use raft_core_wire::position::Position;
use raft_core_wire::tls::Tls;
use thiserror::Error;
use tokio::sync::watch;

use crate::types::assembly::Assembly;
use crate::types::formation_veto::FormationVeto;
use crate::types::level::{Level, Readable};

/// Upper bound for `max_entry_bytes` and `max_append_bytes`, in bytes (8 MiB). An entry is one
/// command, and many entries share one append request and one write group.
const ENTRY_MAX_BYTES: usize = 8 << 20;

/// Maximum number of members in a static list. Beyond it, elections and appends cost more than the
/// additional copies are worth.
pub(crate) const MEMBERS_MAX: usize = 31;

/// Round trip that the default timing allows. A leader has one heartbeat under way to each member,
/// so two round trips must fit into its lease.
const DEFAULT_ROUND_TRIP: Duration = Duration::from_millis(150);

/// Advised values are multiples of this many milliseconds.
const ADVICE_STEP_MS: u128 = 50;

/// Number of entries between two snapshots where the bytes of the log cannot decide alone.
pub(crate) const SNAPSHOT_ENTRIES: u64 = 50_000;

/// Number of streams of queries that a connection may always have.
pub(crate) const QUERY_STREAMS: u16 = 32;

/// All settings of a node. [`NodeBuilder::from`](crate::NodeBuilder) starts one with them. Releases
/// add fields, so end a literal with `..Config::default()`.
///
/// `node_id`, `data_dir` and `members` have no useful default. `tls` is required unless
/// `allow_plaintext` is set.
#[derive(Clone, Debug)]
pub struct Config {
    /// Id of this node in `members`. Must not be 0, except with `assembly`, where it must be 0.
    pub node_id: NodeId,
    /// Directory for all data of this node. Only one process can use it at a time.
    pub data_dir: PathBuf,
    /// Address on which the node accepts connections from other members. With port 0 the system
    /// chooses a free port.
    pub listen: SocketAddr,
    /// All members of the cluster, including this node. Every member must be given the same list.
    /// Must be empty with `assembly`.
    pub members: Vec<Member>,
    /// Settings for a node that finds or forms its cluster by itself instead of taking a static
    /// list of `members`. The node then also generates its own id. Default `None`.
    pub assembly: Option<Assembly>,
    /// Credentials for mutual TLS. `None` is rejected unless `allow_plaintext` is set.
    pub tls: Option<Tls>,
    /// Allows members to communicate without TLS. Anyone who can reach the port can then write to
    /// the cluster.
    pub allow_plaintext: bool,
    /// Refuses every caller whose certificate is not a member's. By default, another certificate of
    /// the CA allows the calls of a [remote client](crate::guide::cluster#certificates). Without
    /// TLS, this has no effect.
    pub members_only: bool,

    /// Interval between the leader's heartbeats; default 100 ms. Shorter than
    /// `election_timeout_min` (paper §5.6). The node shortens it to a third of
    /// `election_timeout_max` if it is longer, so that one lost packet does not hide the leader.
    pub heartbeat_interval: Duration,
    /// Minimum election timeout, on top of the leader lease of `election_timeout_max`. The lease
    /// protects a leader that is merely slow. One follower campaigns after this time, and the
    /// others after a random time up to the maximum. Default 120 ms.
    pub election_timeout_min: Duration,
    /// Maximum election timeout, and the length of the leader lease; default 350 ms.
    pub election_timeout_max: Duration,
    /// Time for which a leader stops sending once no quorum has answered for
    /// `election_timeout_max`, so that the followers it still reaches can elect another leader
    /// (openraft#2080). It then sends for as long, and so on. Also the time without an answer after
    /// which it no longer reports itself as leader. At least twice `election_timeout_max`; default
    /// 700 ms.
    pub quorum_loss_probe_interval: Duration,
    /// Timeout for opening a connection, including the TLS handshake; default 1 s. On the
    /// connection for entries and snapshots, the handshake gets a few seconds more.
    pub connect_timeout: Duration,
    /// Maximum number of authenticated connections from members and clients; default 4,096. At the
    /// limit, a new connection replaces the one that has been silent longest. The node lowers the
    /// limit, and logs a warning at start, if the process may not open enough files. Count two for
    /// each other member: the node adds half, at most 30, for their third connections.
    pub max_connections: usize,
    /// Maximum number of connections that are not authenticated yet; default 256. Anyone who can
    /// reach the port can open them, so at the limit a new connection replaces the one that has
    /// been silent longest.
    pub max_handshakes: usize,
    /// Time without progress after which the transfer of a snapshot or of large entries is aborted,
    /// to be resumed later; default 10 s.
    pub snapshot_stall_timeout: Duration,

    /// Maximum size of a command, in bytes; default 1 MiB.
    pub max_entry_bytes: usize,
    /// Number of levels to which commands and queries may be [nested](crate::guide::types#nesting);
    /// default 256. A lower value has no effect. The leader decides for commands, so give all
    /// members the same value.
    pub max_nesting: u32,
    /// Maximum number of streams of queries on one connection; default 32. A lower value has no
    /// effect. Each stream whose client does not read can hold one more answer in memory.
    pub max_query_streams: u16,
    /// Maximum size of the entries in one append request, in bytes; default 1 MiB. A single larger
    /// entry is still sent.
    pub max_append_bytes: usize,
    /// Maximum number of append requests in flight to one member; default 128, so that commands
    /// seldom wait for a distant member's replies. None is sent while 16 MiB are in flight.
    pub append_window: usize,
    /// Maximum number of commands that this node has accepted as leader and that are not applied
    /// yet, even if their callers no longer wait; default 16,384. Further ones fail at once with
    /// [`ProposeError::Overloaded`](crate::error::ProposeError::Overloaded). A slow state machine
    /// needs no lower value, because the leader also
    /// [judges each command by its deadline](crate::guide::guarantees#overload).
    pub max_pending_proposals: usize,
    /// Size of these commands at which further ones fail in the same way, in bytes; default
    /// 128 MiB. The last one that is accepted may exceed it. This bounds the memory of a leader
    /// whose disk does not keep up.
    pub max_pending_bytes: usize,
    /// Highest command version that this node's state machine can read; default 1, which is also
    /// the minimum. A leader proposes commands of a version only once every voter can read it. A
    /// node stops when it encounters a committed command of a higher version than its own.
    /// [`NodeBuilder::start`](crate::NodeBuilder::start) sets it to
    /// [`StateMachine::VERSION`](crate::StateMachine::VERSION). If it is 1, the version of a
    /// [`Declaration`](crate::state_machine::Declaration) takes its place.
    pub readable_version: u32,
    /// Number of entries after which a snapshot is written, however large the state is.
    ///
    /// With the default of 0, `snapshot_after_bytes` decides, and the node writes a snapshot
    /// earlier in two cases:
    ///
    /// - Applying the entries since the last one has taken 10 s, and a second for each 10 MB of
    ///   that snapshot. A replay would take about as long.
    /// - Their stored replies fill half of `keep_reply_bytes`.
    ///
    /// Both wait for 50,000 entries if a snapshot would end the rollback to an older version of the
    /// state machine. A store can
    /// [turn all this off](crate::state_machine::OnDiskStateMachine::paces_snapshots).
    pub snapshot_after_entries: u64,
    /// Size of commands, including their envelopes, after which a snapshot is written, in bytes;
    /// default 64 MiB. Each entry counts for at least 64 bytes.
    ///
    /// A large state is written less often: while the disk has room, the next snapshot waits until
    /// the new commands have half the size of the last one.
    pub snapshot_after_bytes: u64,
    /// Share of time, in percent, that snapshot writing may use while entries are being applied;
    /// from 1 to 100, default 25. It pauses for the rest, because commands need the same
    /// processors, disk and state machine. It does not pause while no entries are applied.
    ///
    /// With the default, a snapshot under load takes at least four times as long as at full speed,
    /// and the log keeps growing during that time.
    pub snapshot_share_percent: u8,
    /// Number of entries kept in the log behind a snapshot, so that a member that was briefly away
    /// can catch up without one; default 10,000. Of large entries, fewer are kept: the newest that
    /// make up one to two times `snapshot_after_bytes`. On a low disk, none may be kept.
    pub keep_entries: u64,
    /// Size of the log that is kept behind the newest snapshot at least, in bytes, so that
    /// [subscribers](crate::guide::guarantees#subscriptions) can resume after a longer absence. The
    /// default is 0, with which only `keep_entries` applies. A low disk overrides both.
    pub keep_log_bytes: u64,
    /// Maximum size of the replies that a typed service keeps on disk for the commands in its log;
    /// default 256 MB. Each takes 25 bytes more than its encoding, and they are removed in files of
    /// about 1 MiB. A low disk lowers the limit to 1 MiB. Zero stores none, and removes those on
    /// disk.
    pub keep_reply_bytes: u64,
    /// Free space on the file system of the data directory, in bytes, below which a leader rejects
    /// commands; default 1 GiB, which is more than a second of writing at full speed. 0 disables
    /// the check.
    pub low_disk_bytes: u64,
    /// Free space on the same file system, in percent of its size, below which a leader rejects
    /// commands; default 5. The smaller of this and `low_disk_bytes` applies.
    pub low_disk_percent: u8,
    /// Whether to measure at start if the disk is fast enough for the timeouts, and to warn if it
    /// is not; default true. Takes at most a quarter of a second.
    pub disk_check: bool,
    /// Size of one log file, in bytes; default 16 MiB.
    pub segment_bytes: u64,
    /// Maximum number of purged log files that are kept and written again; default 8, 0 for none.
    /// That saves a third to a half of the time for groups of 64 to 256 small entries, and a tenth
    /// for smaller groups. Enough are those that the log fills between two snapshots. They are
    /// removed when the disk is nearly low, and at a purge that finds less than 2 GiB, or twice
    /// `low_disk_bytes`, free. Programs that are older than this setting cannot open a log that has
    /// used such a file.
    pub spare_segments: usize,
    /// Id of a running cluster that this node is to join, instead of the cluster that `members`
    /// would form. `members` then needs only this node and some members of that cluster. The node
    /// does not start if its data directory belongs to a different cluster.
    ///
    /// Default `None`: the id stored in the data directory, or for a new directory the id derived
    /// from `members`.
    pub cluster_id: Option<ClusterId>,
    /// Maximum number of entries that a learner may lag behind the leader's log and still be
    /// promoted to voter; default 1,000. The missing entries should arrive within an election
    /// timeout, because commits may have to wait for them.
    pub promote_max_lag: u64,
    /// Time for which a learner must stay within `promote_max_lag` without interruption before it
    /// is promoted; default 10 s. A learner that keeps up only briefly would delay commits later.
    pub promote_after: Duration,
    /// Makes this member the [preferred leader](crate::guide::operations#preferred-leader) among
    /// voters of a lower priority; default 0. Elections ignore it: their winner hands over.
    pub leader_priority: u8,
    /// Keeps this node a learner. Leaders refuse to promote it, and with an [`Assembly`] it only
    /// joins a cluster that others have formed. A node that has a vote already keeps it.
    pub never_votes: bool,
    /// Keeps a new cluster from forming while it gives a reason; default `None`.
    pub veto_formation: Option<FormationVeto>,

    /// Lifts this node's [fence](crate::guide::operations#diverged-replicas), and lets it take no
    /// new one while it runs. **A replica that differs from the others then gives wrong answers,
    /// and can pass its state on to new members.**
    pub no_fence: bool,
    /// Position up to which this build may [reply differently](crate::error::ChangedReply) to
    /// commands; default `None`. **Results that callers were told then change.** The environment
    /// variable `RAFT_ACCEPT_CHANGED_REPLIES` does the same without a new build, and
    /// `RAFT_ACCEPT_CHANGED_BUILDS` covers
    /// [a whole rollout](crate::guide::evolution#if-a-build-is-refused).
    pub accept_changed_replies: Option<Position>,
    /// Declares that the application looks at its own store only after
    /// [`Node::wait_for_read`](crate::Node::wait_for_read) or
    /// [`Node::applied`](crate::Node::applied), and that nobody waits for a side effect of `apply`.
    /// A state in memory and tables are always treated in this way.
    ///
    /// Until somebody first reads, subscribes or watches the status on this node, it then needs
    /// fewer messages as a follower, and may apply the last of frequent commands 10 ms late.
    pub reads_through_node: bool,

    /// Settings for this project's own tools and tests.
    #[doc(hidden)]
    pub internal: InternalSettings,
}

/// Settings that no service needs.
#[derive(Clone, Debug, Default)]
pub struct InternalSettings {
    /// Proposes no wake-ups and sorts no tables, so that the copy of a backup keeps its state while
    /// it is inspected.
    pub no_timers: bool,
    /// Marks the node of a trial or of the test kit, whose store takes no share of the memory.
    pub is_temporary: bool,
    /// Leaves out the switch to the present rules for keys, as the logs from before 0.1.2 do.
    pub keep_old_rules: bool,
    /// Takes the place of this release's level, so that a test can mix builds.
    pub level: Option<Level>,
    /// Begins at term 1 instead of the time, which makes positions short and repeatable.
    pub(crate) terms_from_one: bool,
    /// Makes the state machine take so long for each entry.
    pub(crate) apply_time: Option<watch::Receiver<Duration>>,
}

impl Default for Config {
    fn default() -> Config {
        Config {
            node_id: 0,
            data_dir: PathBuf::new(),
            listen: SocketAddr::from((Ipv4Addr::LOCALHOST, 0)),
            members: Vec::new(),
            assembly: None,
            tls: None,
            allow_plaintext: false,
            members_only: false,
            heartbeat_interval: Duration::from_millis(100),
            election_timeout_min: Duration::from_millis(120),
            election_timeout_max: Duration::from_millis(350),
            quorum_loss_probe_interval: Duration::from_millis(700),
            connect_timeout: Duration::from_secs(1),
            max_connections: 4096,
            max_handshakes: 256,
            snapshot_stall_timeout: Duration::from_secs(10),
            max_entry_bytes: ENTRY_BYTES,
            max_nesting: NESTING_LEVELS,
            max_query_streams: QUERY_STREAMS,
            max_append_bytes: 1 << 20,
            append_window: 128,
            max_pending_proposals: 16_384,
            max_pending_bytes: 128 << 20,
            readable_version: 1,
            snapshot_after_entries: 0,
            snapshot_after_bytes: 64 << 20,
            snapshot_share_percent: 25,
            keep_entries: 10_000,
            keep_log_bytes: 0,
            keep_reply_bytes: 256_000_000,
            low_disk_bytes: 1 << 30,
            low_disk_percent: 5,
            disk_check: true,
            segment_bytes: 16 << 20,
            spare_segments: 8,
            cluster_id: None,
            promote_max_lag: 1000,
            promote_after: Duration::from_secs(10),
            leader_priority: 0,
            never_votes: false,
            veto_formation: None,
            no_fence: false,
            accept_changed_replies: None,
            reads_through_node: false,
            internal: InternalSettings::default(),
        }
    }
}

/// Error of [`Config::validate`]: a field with an invalid value.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{field}: {why}")]
pub struct ConfigError {
    /// Name of the invalid field.
    pub field: &'static str,
    /// Reason why the value is invalid.
    pub why: String,
}

impl Config {
    /// Returns the limits of what this node applies.
    pub(crate) fn readable(&self) -> Readable {
        let level = self.internal.level.unwrap_or(Level::PRESENT);
        Readable { version: self.readable_version, level }
    }

    /// Returns the description of this node for the member list.
    pub(crate) fn own_member(&self) -> Member {
        match &self.assembly {
            Some(assembly) => Member {
                id: self.node_id,
                address: assembly.address.clone(),
                service_address: assembly.service_address.clone(),
                name: assembly.name.clone(),
            },
            None => self.this_member().cloned().unwrap_or_default(),
        }
    }

    /// Returns this node's own entry in `members`.
    #[must_use]
    pub fn this_member(&self) -> Option<&Member> {
        self.members.iter().find(|member| member.id == self.node_id)
    }

    /// Checks the configuration and reports the first invalid field.
    pub fn validate(&self) -> Result<(), ConfigError> {
        self.validate_members()?;
        self.validate_timing()?;
        self.validate_limits()
    }

    /// Scales all timing for members with this round trip between them. The defaults allow 150 ms;
    /// for 300 ms, every timeout doubles, and so does the time to replace a silent leader. Never
    /// shortens a time. Give all members the same value, after setting `assembly`.
    pub fn fit_round_trip(&mut self, round_trip: Duration) {
        let (scale, usual) = (TimeScale(round_trip), Config::default());
        let raise = |time: &mut Duration, usual| *time = scale.of(usual).max(*time);
        raise(&mut self.heartbeat_interval, usual.heartbeat_interval);
        raise(&mut self.election_timeout_min, usual.election_timeout_min);
        raise(&mut self.election_timeout_max, usual.election_timeout_max);
        raise(&mut self.connect_timeout, usual.connect_timeout);
        raise(&mut self.snapshot_stall_timeout, usual.snapshot_stall_timeout);
        let silence = self.election_timeout_max.saturating_mul(2);
        self.quorum_loss_probe_interval = self.quorum_loss_probe_interval.max(silence);
        if let Some(assembly) = &mut self.assembly {
            // A member that answers in time must not seem to be away.
            assembly.replace_after = assembly.replace_after.max(silence);
            assembly.dead_after = assembly.dead_after.max(silence);
        }
    }

    /// Returns the longest round trip between members that this timing is made for.
    #[must_use]
    pub fn max_round_trip(&self) -> Duration {
        let usual = Config::default();
        let allowed = |time, usual| scaled(DEFAULT_ROUND_TRIP, time, usual);
        let limit = allowed(self.election_timeout_max, usual.election_timeout_max)
            .min(allowed(self.connect_timeout, usual.connect_timeout));
        Duration::new(limit.as_secs(), limit.subsec_millis() * 1_000_000)
    }

    /// Returns the value for [`fit_round_trip`](Config::fit_round_trip) that suits a measured round
    /// trip; `None` if the present timing does. A tenth more than its limit counts as jitter.
    #[must_use]
    pub fn advised_round_trip(&self, measured: Duration) -> Option<Duration> {
        let limit = self.max_round_trip();
        let advised = measured.as_millis().next_multiple_of(ADVICE_STEP_MS);
        let advised = Duration::from_millis(advised.try_into().unwrap_or(u64::MAX));
        (measured > limit + limit / 10).then_some(advised)
    }

    /// Returns the scale for timeouts that have no setting of their own.
    pub(crate) fn time_scale(&self) -> TimeScale {
        TimeScale(self.max_round_trip())
    }

    /// Returns `snapshot_after_entries`, unless it is left to the node.
    pub(crate) fn chosen_snapshot_entries(&self) -> Option<u64> {
        (self.snapshot_after_entries > 0).then_some(self.snapshot_after_entries)
    }

    /// Returns the interval at which heartbeats are really sent.
    pub(crate) fn effective_heartbeat_interval(&self) -> Duration {
        self.heartbeat_interval.min(self.election_timeout_max / 3)
    }

    fn validate_members(&self) -> Result<(), ConfigError> {
        require(!self.data_dir.as_os_str().is_empty(), "data_dir", "must be given")?;
        require(
            self.tls.is_some() || self.allow_plaintext,
            "tls",
            "is missing, and plaintext is not allowed; set TLS credentials or allow_plaintext",
        )?;
        let Some(assembly) = &self.assembly else { return self.validate_list() };
        require(self.node_id == 0, "node_id", "must be 0 with automatic assembly")?;
        require(self.members.is_empty(), "members", "must be empty with automatic assembly")?;
        require(self.cluster_id.is_none(), "cluster_id", "must be unset with automatic assembly")?;
        assembly.check(MEMBERS_MAX).map_err(|(field, why)| ConfigError { field, why })
    }

    fn validate_list(&self) -> Result<(), ConfigError> {
        require(self.node_id != 0, "node_id", "must not be 0")?;
        require(self.this_member().is_some(), "members", "must include this node")?;
        require(self.members.len() <= MEMBERS_MAX, "members", "must have at most 31 entries")?;
        let ids: BTreeSet<NodeId> = self.members.iter().map(|member| member.id).collect();
        require(!ids.contains(&0), "members", "no member may have the id 0")?;
        require(ids.len() == self.members.len(), "members", "must have unique ids")?;
        let addresses: BTreeSet<&str> = self.members.iter().map(|m| m.address.as_str()).collect();
        require(addresses.len() == self.members.len(), "members", "must have unique addresses")?;
        for member in &self.members {
            let port = member.address.rsplit_once(':').map(|(host, port)| (host, port.parse()));
            let sound = matches!(port, Some((host, Ok(1_u16..))) if !host.is_empty());
            if !sound && self.members.len() > 1 {
                let why = format!("{:?} is not host:port", member.address);
                return Err(ConfigError { field: "members", why });
            }
        }
        Ok(())
    }

    fn validate_timing(&self) -> Result<(), ConfigError> {
        let millis = |time: Duration| time.as_millis();
        require(
            millis(self.heartbeat_interval) >= 5,
            "heartbeat_interval",
            "must be at least 5 ms",
        )?;
        require(
            millis(self.election_timeout_min) > millis(self.heartbeat_interval),
            "election_timeout_min",
            "must exceed heartbeat_interval",
        )?;
        require(
            self.election_timeout_max > self.election_timeout_min,
            "election_timeout_max",
            "must exceed election_timeout_min, or votes split for ever",
        )?;
        require(
            self.quorum_loss_probe_interval >= self.election_timeout_max * 2,
            "quorum_loss_probe_interval",
            "must be at least twice election_timeout_max",
        )?;
        require(
            self.election_timeout_max <= Duration::from_secs(60),
            "election_timeout_max",
            "must be at most 60 s",
        )?;
        require(!self.connect_timeout.is_zero(), "connect_timeout", "must not be 0")?;
        require(!self.snapshot_stall_timeout.is_zero(), "snapshot_stall_timeout", "must not be 0")
    }

    fn validate_limits(&self) -> Result<(), ConfigError> {
        let entry = (1..=ENTRY_MAX_BYTES).contains(&self.max_entry_bytes);
        require(entry, "max_entry_bytes", "must be between 1 byte and 8 MiB")?;
        let append = (1..=ENTRY_MAX_BYTES).contains(&self.max_append_bytes);
        require(append, "max_append_bytes", "must be between 1 byte and 8 MiB")?;
        require((1..=256).contains(&self.append_window), "append_window", "must be 1 to 256")?;
        require(self.max_connections > 0, "max_connections", "must not be 0")?;
        require(self.max_handshakes > 0, "max_handshakes", "must not be 0")?;
        require(self.max_pending_proposals > 0, "max_pending_proposals", "must not be 0")?;
        require(self.max_pending_bytes > 0, "max_pending_bytes", "must not be 0")?;
        require(self.readable_version > 0, "readable_version", "must not be 0")?;
        require(self.snapshot_after_bytes > 0, "snapshot_after_bytes", "must not be 0")?;
        let share = (1..=100).contains(&self.snapshot_share_percent);
        require(share, "snapshot_share_percent", "must be between 1 and 100")?;
        require(self.low_disk_percent < 100, "low_disk_percent", "must be below 100")?;
        require(self.segment_bytes >= 4096, "segment_bytes", "must be at least 4 KiB")
    }
}

/// Factor by which a node's timing is slower than the default; at least 1.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TimeScale(Duration);

impl TimeScale {
    /// Scales a time that suits the default round trip.
    pub(crate) fn of(self, time: Duration) -> Duration {
        scaled(time, self.0, DEFAULT_ROUND_TRIP).max(time)
    }
}

/// Returns `time * by / per`, saturating.
fn scaled(time: Duration, by: Duration, per: Duration) -> Duration {
    let nanos = time.as_nanos().saturating_mul(by.as_nanos()).div_ceil(per.as_nanos());
    Duration::from_nanos(nanos.try_into().unwrap_or(u64::MAX))
}

pub(crate) fn require(holds: bool, field: &'static str, why: &str) -> Result<(), ConfigError> {
    if holds { Ok(()) } else { Err(ConfigError { field, why: why.into() }) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(id: NodeId, address: &str) -> Member {
        Member { id, address: address.into(), ..Member::default() }
    }

    fn sound() -> Config {
        Config {
            node_id: 1,
            data_dir: "data".into(),
            members: vec![member(1, "a:1"), member(2, "b:1")],
            allow_plaintext: true,
            ..Config::default()
        }
    }

    #[test]
    fn the_defaults_are_sound() {
        assert_eq!(sound().validate(), Ok(()));
    }

    #[test]
    fn each_unworkable_field_is_named() {
        type Spoil = fn(&mut Config);
        let faults: [(&str, Spoil); 16] = [
            ("node_id", |c| c.node_id = 0),
            ("data_dir", |c| c.data_dir = PathBuf::new()),
            ("members", |c| c.node_id = 3),
            ("members", |c| c.members[1].id = 1),
            ("members", |c| c.members[1].id = 0),
            ("members", |c| c.members[1].address = "a:1".into()),
            ("members", |c| c.members[1].address = "b".into()),
            ("members", |c| c.members[1].address = "b:0".into()),
            ("tls", |c| c.allow_plaintext = false),
            ("election_timeout_min", |c| c.election_timeout_min = c.heartbeat_interval),
            ("election_timeout_max", |c| c.election_timeout_max = c.election_timeout_min),
            ("quorum_loss_probe_interval", |c| c.quorum_loss_probe_interval = Duration::ZERO),
            ("max_entry_bytes", |c| c.max_entry_bytes = usize::MAX),
            ("append_window", |c| c.append_window = 0),
            ("max_pending_bytes", |c| c.max_pending_bytes = 0),
            ("snapshot_share_percent", |c| c.snapshot_share_percent = 0),
        ];
        for (field, spoil) in faults {
            let mut config = sound();
            spoil(&mut config);
            assert_eq!(config.validate().unwrap_err().field, field);
        }
    }
}
