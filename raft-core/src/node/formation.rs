//! Setup of a node that finds its cluster itself.

use std::sync::Arc;

use tokio::sync::watch;

use crate::config::Config;
use crate::error::StartError;
use crate::formation::hello::HelloClient;
use crate::formation::joiner::ClusterJoiner;
use crate::formation::membership_controller::{CHANGE_TIMEOUT, MembershipController};
use crate::formation::next_change::DesiredMembership;
use crate::formation::peer::Peer;
use crate::formation::promise::Promises;
use crate::formation::state::FormationState;
use crate::identity::DataDir;
use crate::identity::cluster_line::NO_CLUSTER;
use crate::node::parts::NodeParts;
use crate::runtime::random::RandomSource;
use crate::server::FormationService;
use crate::types::status::Status;

/// Opens the state of cluster formation, including the node's promise. `None` if the members are
/// configured.
pub(crate) fn formation_state(
    config: &Config,
    directory: &DataDir,
    random: &Arc<dyn RandomSource>,
) -> Result<Option<Arc<FormationState>>, StartError> {
    let Some(settings) = config.assembly.clone() else { return Ok(None) };
    let identity = directory.identity;
    let own = Peer {
        member: config.own_member(),
        incarnation: identity.incarnation,
        readable_version: config.readable_version,
    };
    let promises = Promises::open(&directory.files, identity.cluster_id != NO_CLUSTER)?;
    Ok(Some(Arc::new(FormationState::new(settings, own, promises, Arc::clone(random)))))
}

/// Creates the formation state and the membership controller for the service; `None` if the members
/// are configured.
pub(crate) fn assembling(parts: &NodeParts) -> Option<FormationService> {
    let formation_state = parts.formation_state.clone()?;
    let settings = &formation_state.settings;
    let controller = MembershipController {
        engine: parts.engine.clone(),
        aims: DesiredMembership {
            expect: usize::try_from(settings.bootstrap_expect).unwrap_or(usize::MAX),
            promote_after: parts.config.promote_after,
            replace_after: settings.replace_after,
            dead_after: settings.dead_after.max(settings.replace_after),
        },
        max_lag: parts.config.promote_max_lag,
        change_timeout: parts.config.time_scale().of(CHANGE_TIMEOUT),
        leading: Arc::default(),
        events: parts.storage.observer.events.clone(),
    };
    Some(FormationService { formation_state, controller })
}

/// Starts the task that brings the node into its cluster.
pub(crate) fn assemble(
    assembling: &FormationService,
    parts: &NodeParts,
    status: &watch::Sender<Status>,
) {
    let (state, members) = (&assembling.formation_state, &parts.members);
    let timeout = parts.config.connect_timeout;
    let joiner = ClusterJoiner {
        formation_state: Arc::clone(state),
        registry: Arc::clone(&members.registry),
        engine: parts.engine.clone(),
        hello_client: HelloClient::new(Arc::clone(state), members.clone(), timeout),
        events: parts.storage.observer.events.clone(),
        status: status.clone(),
        files: parts.storage.directory.files.clone(),
    };
    parts.tasks.spawn(joiner.run());
}
