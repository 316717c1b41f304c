//! Derives openraft's configuration from the node's configuration.

use std::time::Duration;

use openraft::{SnapshotPolicy, StepDownPolicy};

use crate::config::{Config, SNAPSHOT_ENTRIES};
use crate::error::StartError;

/// Maximum number of entries in one append request. It applies in addition to the limit in bytes,
/// and keeps the framing of small entries small.
const APPEND_ENTRIES: u64 = 4096;

/// Size of the applier's queue. Each commit adds a job, and a full queue holds up heartbeats and
/// votes. `max_pending_proposals` does not bound it on a follower. Unused room takes no memory.
const APPLY_JOBS: u64 = 1 << 24;

/// Returns openraft's configuration. Fails if openraft rejects the values.
pub(crate) fn settings(config: &Config) -> Result<openraft::Config, StartError> {
    let millis = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
    let snapshot_entries = config.chosen_snapshot_entries().unwrap_or(SNAPSHOT_ENTRIES);
    let settings = openraft::Config {
        cluster_name: String::new(),
        heartbeat_interval: millis(config.heartbeat_interval),
        election_timeout_min: millis(config.election_timeout_min),
        election_timeout_max: millis(config.election_timeout_max),
        max_payload_entries: APPEND_ENTRIES,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(snapshot_entries),
        // openraft never purges on its own: `snapshot/compaction.rs` does it.
        max_in_snapshot_log_to_keep: u64::MAX,
        // `timer.rs` silences a leader that has lost its quorum.
        quorum_loss_probe_interval: None,
        // Time for the news of the commit to reach the others.
        removed_leader_step_down: StepDownPolicy::After(millis(config.max_round_trip())),
        state_machine_channel_size: Some(APPLY_JOBS),
        enable_pre_vote: Some(true),
        // A former leader would campaign at its start, without a pre-vote and even if it has lost
        // entries.
        enable_leader_restore: Some(false),
        // A member that has lost entries receives them again. It has a record of the loss. Until it
        // has the entries, it neither leads nor votes for candidates that lack them
        // (`log/lost_entries.rs`).
        allow_log_reversion: Some(true),
        ..openraft::Config::default()
    };
    settings.validate().map_err(|error| StartError::Engine(error.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `Volume::pace` replaces the number for a store that paces its snapshots.
    #[test]
    fn without_pacing_a_snapshot_follows_50_000_entries_unless_a_number_is_set() {
        let policy = |config: Config| settings(&config).unwrap().snapshot_policy;
        assert_eq!(policy(Config::default()), SnapshotPolicy::LogsSinceLast(50_000));
        let few = Config { snapshot_after_entries: 70, ..Config::default() };
        assert_eq!(policy(few), SnapshotPolicy::LogsSinceLast(70));
    }
}
