//! Answers the network sweeps of other nodes, if configured.

use raft_core_net::discovery::{DiscoveryError, DiscoveryReply, Responder};

use crate::formation::state::FormationState;
use crate::identity::Identity;
use crate::identity::cluster_line::NO_CLUSTER;
use crate::runtime::task_errors::TaskErrors;

/// Answered instead of a cluster id by a node without a cluster.
const FRESH: &str = "none";

/// Responder for sweeps, if configured. Stops when dropped.
#[derive(Debug)]
pub(crate) struct SweepResponder(Option<Responder>);

impl SweepResponder {
    /// Starts to answer sweeps, if configured. If the port is not available, the node reports that
    /// and runs on, because sweeps are just one of several ways to be found.
    pub(crate) async fn start(
        formation_state: &FormationState,
        identity: Identity,
        errors: &TaskErrors,
    ) -> SweepResponder {
        let Some(listen) = formation_state.settings.answer_sweeps_at else {
            return SweepResponder(None);
        };
        let started = match answer(formation_state, identity) {
            Ok(answer) => Responder::bind(listen, answer).await.map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        if let Err(error) = &started {
            let said = format!(
                "failed to answer sweeps at {listen}: {error}; free that UDP port, and restart"
            );
            errors.fail("discovery", said);
            tracing::warn!(
                error,
                %listen,
                "failed to start the discovery responder; sweeps will not find this node. Check \
                 that its UDP port is free, then restart the node"
            );
        }
        SweepResponder(started.ok())
    }

    /// Announces the cluster, once the node belongs to one.
    pub(crate) fn renew(&self, formation_state: &FormationState, identity: Identity) {
        if let (Some(responder), Ok(answer)) = (&self.0, answer(formation_state, identity)) {
            responder.announce(answer);
        }
    }
}

fn answer(
    formation_state: &FormationState,
    identity: Identity,
) -> Result<DiscoveryReply, DiscoveryError> {
    let address = &formation_state.own.member.address;
    let port = address.rsplit_once(':').and_then(|(_, port)| port.parse().ok());
    let cluster = match identity.cluster_id {
        NO_CLUSTER => FRESH.to_owned(),
        cluster => cluster.to_string(),
    };
    DiscoveryReply::new(port.unwrap_or_default(), &cluster)
}
