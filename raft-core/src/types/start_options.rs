//! Settings of a [`NodeBuilder`](crate::NodeBuilder) that the exhaustive `Config` cannot take.

use std::time::Duration;

use raft_core_wire::limits::NESTING_LEVELS;
use tokio::sync::watch;

use crate::types::changed_reply::AcceptedChanges;
use crate::types::formation_veto::FormationVeto;

/// Each field is documented at the builder's method of the same name.
#[derive(Clone, Debug)]
pub(crate) struct StartOptions {
    pub(crate) members_only: bool,
    pub(crate) never_votes: bool,
    pub(crate) no_fence: bool,
    pub(crate) no_timers: bool,
    pub(crate) reads_through_node: bool,
    /// Only the test kit sets this, to get a cluster like one from before 0.1.2.
    pub(crate) keep_old_rules: bool,
    /// Only the test kit turns this off, to get positions that are short and repeatable.
    pub(crate) terms_from_clock: bool,
    /// Only the test kit sets this, to make the state machine take so long for each entry.
    pub(crate) apply_time: Option<watch::Receiver<Duration>>,
    pub(crate) veto_formation: Option<FormationVeto>,
    pub(crate) max_nesting: u32,
    pub(crate) max_query_streams: u16,
    pub(crate) keep_log_bytes: u64,
    pub(crate) keep_reply_bytes: u64,
    pub(crate) accept_changed_replies: AcceptedChanges,
}

impl Default for StartOptions {
    fn default() -> StartOptions {
        StartOptions {
            members_only: false,
            never_votes: false,
            veto_formation: None,
            no_fence: false,
            no_timers: false,
            reads_through_node: false,
            keep_old_rules: false,
            terms_from_clock: true,
            apply_time: None,
            max_nesting: NESTING_LEVELS,
            max_query_streams: 32,
            keep_log_bytes: 0,
            keep_reply_bytes: 256_000_000,
            accept_changed_replies: AcceptedChanges::default(),
        }
    }
}
