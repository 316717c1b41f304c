//! What keeps a node from serving, from voting, or from forming a cluster.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::config::Config;
use crate::identity::fence::Fence;
use crate::identity::hold;
use crate::identity::text_file::DataFiles;
use crate::types::formation_veto::FormationVeto;

/// Guards of a node. There is no default, because one would permit everything.
#[derive(Debug)]
pub(crate) struct Guards {
    /// Whether this replica has differed from a majority.
    pub(crate) fence: Arc<Fence>,
    /// Whether this node holds commands back after a restore (`identity/hold.rs`).
    pub(crate) is_held: AtomicBool,
    /// Whether this node must stay a learner.
    pub(crate) never_votes: bool,
    /// Whether a cluster that this node forms takes its first term from the clock.
    pub(crate) terms_from_clock: bool,
    /// The application's objection to a new cluster.
    pub(crate) formation_veto: Option<FormationVeto>,
}

impl Guards {
    /// Returns the guards with which a node starts.
    pub(crate) fn load(config: &Config, files: &DataFiles) -> Guards {
        Guards {
            fence: Arc::new(Fence::load(files, config.no_fence)),
            is_held: hold::holds(config, files).into(),
            never_votes: config.never_votes,
            terms_from_clock: !config.internal.terms_from_one,
            formation_veto: config.veto_formation.clone(),
        }
    }

    /// Returns whether this node must not propose the application's commands.
    pub(crate) fn refuse_commands(&self) -> bool {
        self.is_held.load(Ordering::Relaxed) || self.fence.is_up()
    }
}
