//! Derives openraft's configuration from the node's configuration.

use std::time::Duration;

use openraft::SnapshotPolicy;

use crate::config::Config;
use crate::error::StartError;
use crate::runtime::planted::PlantedBug;

/// Maximum number of entries in one append request. It applies in addition to the limit in bytes,
/// and keeps the framing of small entries small.
const APPEND_ENTRIES: u64 = 4096;

/// Size of the applier's queue. Each commit adds a job, and a full queue holds up heartbeats and
/// votes. `max_pending_proposals` does not bound it on a follower. Unused room takes no memory.
const APPLY_JOBS: u64 = 1 << 24;

/// Returns openraft's configuration. Fails if openraft rejects the values.
pub(crate) fn settings(config: &Config) -> Result<openraft::Config, StartError> {
    let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    let settings = openraft::Config {
        cluster_name: String::new(),
        heartbeat_interval: millis(config.heartbeat_interval),
        election_timeout_min: millis(config.election_timeout_min),
        election_timeout_max: millis(config.election_timeout_max),
        max_payload_entries: APPEND_ENTRIES,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(config.snapshot_after_entries),
        // openraft never purges on its own: `snapshot/compaction.rs` does it.
        max_in_snapshot_log_to_keep: u64::MAX,
        quorum_loss_probe_interval: Some(millis(config.quorum_loss_probe_interval)),
        state_machine_channel_size: Some(APPLY_JOBS),
        enable_pre_vote: Some(true),
        // A leader that restarts does not know what happened meanwhile, so it has to win an
        // election. In its old term, it could also give a new entry the position of one that it
        // had sent and not yet synced.
        enable_leader_restore: Some(PlantedBug::RestoredLeader.is_planted()),
        // A member that has lost entries receives them again. It has a record of the loss. Until it
        // has the entries, it neither leads nor votes for candidates that lack them
        // (`log/lost_entries.rs`).
        allow_log_reversion: Some(true),
        ..openraft::Config::default()
    };
    settings.validate().map_err(|error| StartError::Engine(error.into()))
}
