//! Settings of a [`NodeBuilder`](crate::NodeBuilder) that the exhaustive `Config` cannot take.

use raft_core_types::limits::NESTING_LEVELS;

use crate::types::formation_veto::FormationVeto;

/// Each field is documented at the builder's method of the same name.
#[derive(Clone, Debug)]
pub(crate) struct StartOptions {
    pub(crate) never_votes: bool,
    pub(crate) veto_formation: Option<FormationVeto>,
    pub(crate) max_nesting: u32,
    pub(crate) max_query_streams: u16,
}

impl Default for StartOptions {
    fn default() -> StartOptions {
        StartOptions {
            never_votes: false,
            veto_formation: None,
            max_nesting: NESTING_LEVELS,
            max_query_streams: 32,
        }
    }
}
