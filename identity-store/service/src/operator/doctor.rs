//! The checks of `doctor` that only managers have: discovery, keys and roster.

pub mod relays;

use std::net::{SocketAddr, UdpSocket};

use raft_core_ops::internal::doctor::finding::Finding::{self, Doubtful, Fine, Wrong};
use raft_core_ops::internal::doctor::running::State;
use raft_core_ops::internal::doctor::{self, network};
use telegraph_proto::admin::ClusterStatus;

use crate::config::ManagerConfig;
use crate::config::program::PROGRAM;
use crate::operator::overview;

/// Memory that each account takes, in bytes: 0.7 GB for a million.
const ACCOUNT_MEMORY: u64 = 640;

const DISCOVERY_ADVICE: &str = "Choose another with --discovery-listen, or `off`: only clients \
    that search the network by UDP need it";

/// Checks the surroundings of a manager with these settings, running or not.
pub async fn examine(config: &ManagerConfig) -> Vec<(String, Finding)> {
    let state = State::of(PROGRAM, &config.node.data_dir).await;
    let memory = state.own().map_or(0, |own| own.accounts) * ACCOUNT_MEMORY;
    let mut all =
        doctor::examine(PROGRAM, &config.node, Some(config.rest_listen), &state, memory).await;
    if let Some(address) = config.discovery_listen {
        all.push(("port (UDP)".into(), discovery(address, &state, config.needs_discovery)));
    }
    if let State::Running(cluster) = &state {
        let keys = overview::keys(cluster).into_iter();
        all.extend(keys.map(|(key, manager)| ("key".into(), Fine(format!("{key}  {manager}")))));
        all.extend(roster(cluster).map(|it| ("roster".into(), it)));
    }
    all
}

/// Checks the port for discovery, which may be taken unless it is needed.
fn discovery(at: SocketAddr, state: &State, is_needed: bool) -> Finding {
    if state.own().is_some_and(|own| own.lacks_discovery) {
        return Doubtful(format!("{at} is not served by the running manager. {DISCOVERY_ADVICE}"));
    }
    let taken = if is_needed { Wrong } else { Doubtful };
    network::port(PROGRAM, at, state, || UdpSocket::bind(at).map(drop), taken, DISCOVERY_ADVICE)
}

fn roster(cluster: &ClusterStatus) -> Option<Finding> {
    let count = overview::confirmation(cluster)?;
    // Without a cause, nodes may only be starting.
    let has_cause = ["roster", "key-log"].iter().any(|it| overview::asks_for(cluster, it));
    Some(match count.to_string() {
        said if count.confirming < count.needed && has_cause => Wrong(said),
        said if count.confirming < count.managers => Doubtful(said),
        said => Fine(said),
    })
}
