//! The running node, with what a service adds to its status.

use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use raft_core::{Config, Node};
use raft_core_base::metrics::Page;
use telegraph_proto::admin::{Check, KeyFlags, ManagerStatus};

use crate::admin::observations;
use crate::backup::request::noted_backup;
use crate::backup::scheduler::BackupPlan;
use crate::life::service::Served;
use crate::life::{Life, act};
use crate::program::Program;

/// Time in which a quorum should answer, also across an election.
pub(super) const QUORUM_TIMEOUT: Duration = Duration::from_secs(10);

pub struct Replica {
    life: Arc<Life>,
    /// The limits of idempotency keys that this node's flags ask for.
    pub key_flags: Option<KeyFlags>,
}

impl Deref for Replica {
    type Target = Arc<Life>;

    fn deref(&self) -> &Arc<Life> {
        &self.life
    }
}

impl Served for Replica {
    fn life(&self) -> &Arc<Life> {
        &self.life
    }

    fn describe(&self) -> ManagerStatus {
        Replica::describe(self)
    }
}

impl Replica {
    pub fn new(
        node: Node,
        program: Program,
        config: &Config,
        backups: BackupPlan,
        key_flags: Option<KeyFlags>,
    ) -> Arc<Replica> {
        let life = Life::new(node, program, act::log, config, backups, QUORUM_TIMEOUT);
        Arc::new(Replica { life, key_flags })
    }

    /// Returns the metrics of the node and its backups, followed by the program's own.
    pub fn metrics(&self, add_own: impl FnOnce(&mut Page)) -> String {
        let mut page = Page::new("host_");
        self.backups.expose(&self.node, &mut page);
        if let Some(newest) = noted_backup(&self.data_dir).max(self.backups.newest()) {
            let help = "Time of this node's newest backup, since 1970.";
            page.gauge("last_backup_timestamp_seconds", "", help, newest.as_secs());
        }

        add_own(&mut page);
        self.node_metrics() + &page.finish()
    }

    pub fn describe(&self) -> ManagerStatus {
        let mut status = self.life.describe();
        status.observations.extend(self.other_key_limits());
        ManagerStatus { key_flags: self.key_flags, ..status }
    }

    /// Fails with the reason while a restored cluster takes no writes.
    pub fn takes_writes(&self) -> Result<(), String> {
        observations::hold(&self.node, self.program).map_or(Ok(()), |hold| Err(hold.detail))
    }

    /// Fails with the reasons unless the node passes its checks.
    pub fn readiness(&self) -> Result<(), String> {
        let unmet = self.checks().into_iter().filter(|check| !check.is_met);
        let unmet = Vec::from_iter(unmet.map(|check| format!("{}: {}", check.name, check.detail)));
        if unmet.is_empty() {
            Ok(())
        } else {
            Err(format!("the node is not ready ({})", unmet.join("; ")))
        }
    }

    /// Returns the limits of idempotency keys that are in force, unless they are the defaults.
    pub fn key_limits(&self) -> Option<KeyFlags> {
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
}
