//! Kills of the nodes. After each, all nodes are checked before a later snapshot can hide damage.

use std::time::Duration;

use super::service::Service;
use crate::nemesis::faults::{self, Fault};
use crate::nemesis::target::{NODES, Target as _};

pub(crate) const KILLS: &[Fault<Service>] = &[
    ("kill-leader", |service| kill(service, 1)),
    ("kill-two", |service| kill(service, 2)),
    ("kill-all", |service| kill(service, 5)),
    ("kill-after-snapshot", kill_after_snapshot),
];

/// Hits the leader, and so many nodes in all.
fn kill(service: &mut Service, count: usize) -> Duration {
    let hosts = service.leader_first();
    kill_and_audit(service, &hosts[..count])
}

/// Hits a node that has just installed the leader's snapshot.
fn kill_after_snapshot(service: &mut Service) -> Duration {
    let host = service.draw(&NODES);
    service.catch_up_by_snapshot(host);
    kill_and_audit(service, &[host])
}

fn kill_and_audit(service: &mut Service, hosts: &[u8]) -> Duration {
    let wait = faults::kill(service, hosts);
    service.audit();
    wait
}
