//! The manager's names and needs, for the parts that it shares with other services.

use std::time::Duration;

use raft_core_ops::internal::program::{Program, Task};

use crate::config::swarm;

/// The view of the accounts, in the data directory.
pub(crate) const VIEW: &str = "view";

/// The newest `SignedCheckpoint` of this manager, in the data directory.
pub(crate) const KEY_LOG_HEAD: &str = "key-log.head";

/// Advice when the other managers refuse to take a manager back.
pub(crate) const LOST_DATA: &str = "\
    A manager whose data directory is lost, damaged or a copy cannot rejoin as it is. First check \
    that the other managers have a leader; if not, follow the runbook instead. If this manager \
    uses --name, move its whole data directory aside and start it again, and it takes its former \
    place. If it uses --member, replace it by a manager with a new node id: `telegraph-manager \
    member add`, `member replace`";

/// Advice when two managers have data of different clusters.
pub(crate) const OTHER_CLUSTER: &str = "\
    The two managers have data of different clusters, for example from before and after a \
    `recover` or `restore`. Run `telegraph-manager status` on both, and decide which cluster to \
    keep. Then stop the manager that is not in that cluster, and move its data directory aside";

pub(crate) const PROGRAM: Program = Program {
    name: "telegraph-manager",
    command: "telegraph-manager",
    noun: "manager",
    authority: "Telegraph cluster authority",
    machine_files: &[VIEW, KEY_LOG_HEAD],
    // Only a disk that hangs takes this long.
    stop_timeout: Duration::from_secs(20),
    advise: advice_on_refusal,
    scripted: swarm::scripted,
};

/// Returns advice for a manager whose data is lost, damaged or a copy.
#[must_use]
pub fn advice_on_lost_data() -> &'static str {
    PROGRAM.steps(Task::DropData, LOST_DATA)
}

/// Returns advice on a refusal by another manager, if its reason is the data of one of them.
pub(crate) fn advice_on_refusal(why: &str) -> Option<&'static str> {
    if why.contains("another cluster") {
        return Some(PROGRAM.steps(Task::DropRival, OTHER_CLUSTER));
    }
    let is_lost = ["wiped", "copy of its data"].iter().any(|words| why.contains(words));
    is_lost.then(advice_on_lost_data)
}
