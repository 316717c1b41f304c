//! The running node, and how far its stop has come.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use raft_core::Node;
use raft_core::membership::Role;
use raft_core_metrics::Page;
use raft_core_ops::admin::{observations, status};
use raft_core_ops::backup::plan::BackupPlan;
use raft_core_ops::backup::request::noted_backup;
use raft_core_ops::program::Program;
use telegraph_proto::admin::{Check, KeyFlags, ManagerStatus};
use tokio_util::sync::CancellationToken;

use crate::embedded::flags::ClusterFlags;

pub(crate) struct Replica {
    pub(crate) node: Node,
    pub(crate) program: Program,
    pub(crate) data_dir: PathBuf,
    pub(crate) backups: BackupPlan,
    /// The limits of idempotency keys that this node's flags ask for.
    pub(crate) key_flags: Option<KeyFlags>,
    /// Tells the others that this node stops as soon as they can do without it.
    pub(crate) stop_requested: AtomicBool,
    /// Cancelled once callers should use another node.
    pub(crate) stopping: CancellationToken,
}

impl Replica {
    pub(crate) fn new(
        node: Node,
        program: Program,
        flags: &ClusterFlags,
        backups: BackupPlan,
    ) -> Arc<Replica> {
        Arc::new(Replica {
            node,
            program,
            data_dir: flags.node.data.path(),
            backups,
            key_flags: flags.key_flags(),
            stop_requested: false.into(),
            stopping: CancellationToken::new(),
        })
    }

    /// Returns the metrics of the node and its backups, followed by the program's own.
    pub(crate) fn metrics(&self, add_own: impl FnOnce(&mut Page)) -> String {
        let mut page = Page::new("host_");
        self.backups.expose(&self.node, &mut page);
        if let Some(newest) = noted_backup(&self.data_dir).max(self.backups.newest()) {
            let help = "Time of this node's newest backup, since 1970.";
            page.gauge("last_backup_timestamp_seconds", "", help, newest.as_secs());
        }

        add_own(&mut page);
        self.node.metrics() + &page.finish()
    }

    pub(crate) fn describe(&self) -> ManagerStatus {
        let stop_requested = self.stop_requested.load(Ordering::Relaxed);
        let mut observations = observations::of(&self.node, self.program);
        observations.extend(self.unfinished_upgrade());
        observations.extend(self.other_key_limits());
        observations.extend(self.backups.observations(&self.node));
        ManagerStatus {
            observations,
            key_flags: self.key_flags,
            ..status::describe(&self.node, self.checks(), stop_requested)
        }
    }

    /// Fails with the reason while a restored cluster takes no writes.
    pub(crate) fn takes_writes(&self) -> Result<(), String> {
        observations::hold(&self.node, self.program).map_or(Ok(()), |hold| Err(hold.detail))
    }

    /// Fails with the reasons unless the node passes its checks.
    pub(crate) fn readiness(&self) -> Result<(), String> {
        readiness(&self.checks())
    }

    /// Returns the limits of idempotency keys that are in force, unless they are the defaults.
    pub(crate) fn key_limits(&self) -> Option<KeyFlags> {
        let limits = self.node.key_limits()?;
        Some(KeyFlags { keys: limits.keys, ttl_seconds: limits.keep_for.as_secs() })
    }

    fn other_key_limits(&self) -> Option<Check> {
        let in_force = self.key_limits();
        let wanted = self.key_flags.filter(|wanted| Some(*wanted) != in_force)?;
        let in_words = |it: KeyFlags| format!("{} keys for {} s", it.keys, it.ttl_seconds);
        let detail = format!(
            "the flags of this node ask for {}, but the cluster has {}; give all nodes the same \
             --idempotency-keys and --idempotency-ttl",
            in_words(wanted),
            in_force.map_or("the defaults".into(), in_words)
        );
        Some(Check { name: "keys".into(), is_met: false, detail })
    }

    fn unfinished_upgrade(&self) -> Option<Check> {
        // A node that is catching up may not have reached the switch, and neither has a cluster
        // that is being formed, which has no log time yet.
        let knows = self.node.status().role == Role::Leader && self.node.log_time().is_some();
        let detail = format!(
            "an outage can still let an idempotency key expire. Once all nodes are upgraded for \
             good, run `{} upgrade finish`",
            self.program.command
        );
        let check = Check { name: "upgrade".into(), is_met: false, detail };
        (knows && !self.node.is_upgrade_finished()).then_some(check)
    }

    fn checks(&self) -> [Check; 4] {
        status::checks(&self.node, self.stopping.is_cancelled(), |_| None)
    }
}

/// Fails with the checks that are not met.
pub(crate) fn readiness(checks: &[Check]) -> Result<(), String> {
    let unmet = checks.iter().filter(|check| !check.is_met);
    let unmet = Vec::from_iter(unmet.map(|check| format!("{}: {}", check.name, check.detail)));
    if unmet.is_empty() {
        Ok(())
    } else {
        Err(format!("the node is not ready ({})", unmet.join("; ")))
    }
}
