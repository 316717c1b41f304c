//! Checks the settings of a node, starts it with all guards, and stops it.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use clap::ArgMatches;
use futures_util::FutureExt as _;
use raft_core::error::{StartError, StopReason};
use raft_core::{Config, Node, NodeBuilder};
use tokio::sync::OnceCell;
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use tokio_util::sync::DropGuard;
use tonic::service::Routes;

use crate::backup::scheduler::BackupPlan;
use crate::embedded::admin::Additions;
use crate::embedded::error::{Replaced, WrongSettings, require};
use crate::embedded::flags::{ClusterFlags, ServeFlags};
use crate::embedded::hooks::HOOKS;
use crate::embedded::inspection::Inspector;
use crate::embedded::key_limits;
use crate::embedded::replica::Replica;
use crate::embedded::switches::{
    KEEP_LOG_BYTES, KEEP_REPLY_BYTES, NEVER_VOTES, NO_FENCE, WAIT_FOR_RESTORE,
};
use crate::life::End;
use crate::life::service::Admin;
use crate::life::start::Starting;
use crate::program::Program;

/// Settings that are known to fit together.
pub struct Launch<'a> {
    config: Config,
    program: Program,
    cluster: &'a ClusterFlags,
    switches: &'a ArgMatches,
    backups: BackupPlan,
}

/// A node that runs the application's state machine.
pub struct Started<T> {
    pub node: Node,
    pub inspector: Inspector,
    /// What the program needs to serve its callers.
    pub own: T,
}

/// Dropping it ends the tasks, and the node halts with its last handle.
pub struct Launched {
    pub replica: Arc<Replica>,
    stop_wait: Duration,
    has_lingered: OnceCell<()>,
    _tasks: DropGuard,
}

impl<'a> Launch<'a> {
    /// Checks all settings, and changes no data.
    pub fn new(
        program: Program,
        flags: &'a impl ServeFlags,
        switches: &'a ArgMatches,
    ) -> Result<Launch<'a>, WrongSettings> {
        let cluster = flags.cluster();
        let config = flags.config(program, switches)?;
        let backups = cluster.backups(switches)?;

        let has_location = !backups.is_empty() || !WAIT_FOR_RESTORE.is_on(switches);
        require(has_location, "--wait-for-restore needs --backup-dir or --backup-url")?;
        let has_voter = !(cluster.dev && NEVER_VOTES.is_on(switches));
        require(has_voter, "--dev runs a single node, so leave out --never-votes")?;

        Ok(Launch { config, program, cluster, switches, backups })
    }

    pub async fn start<T, F: Future<Output = Result<Started<T>, StartError>>>(
        &self,
        start: impl FnOnce(NodeBuilder) -> F,
    ) -> anyhow::Result<(Launched, T)> {
        let &Launch { program, ref config, cluster, .. } = self;
        let starting = Starting::begin(program, &HOOKS, config).await?;
        let admin = Admin::new(program);
        let builder = self.builder().services(Routes::new(admin.for_nodes()));
        let Started { node, inspector, own } = start(builder).await?;

        let replica =
            Replica::new(node, program, config, self.backups.clone(), cluster.key_flags());
        let additions = Additions { replica: Arc::clone(&replica), inspector };
        starting.finish(&replica, additions.add_to(admin.for_owner_of(&replica))).context(
            "failed to create the admin socket (--data-dir needs free space and must support \
             sockets)",
        )?;

        replica.form_cluster(async {});
        replica.make_backups(program.name);
        // This task may have nothing to do, so only its panic counts.
        let applying = key_limits::apply_flags(Arc::clone(&replica));
        replica.tasks.spawn("key-limits", applying.then(|()| std::future::pending()));

        let (has_lingered, _tasks) = (OnceCell::new(), replica.tasks.stop.clone().drop_guard());
        Ok((Launched { replica, stop_wait: cluster.stop_wait, has_lingered, _tasks }, own))
    }

    fn builder(&self) -> NodeBuilder {
        let keep_log_bytes = KEEP_LOG_BYTES.size(self.switches).unwrap_or(0);
        let mut builder = NodeBuilder::from(self.config.clone())
            .leader_priority(self.cluster.node.leader_priority)
            .keep_log_bytes(keep_log_bytes.max(self.backups.keep_log_bytes()))
            .never_votes(NEVER_VOTES.is_on(self.switches))
            .no_fence(NO_FENCE.is_on(self.switches));
        if let Some(bytes) = KEEP_REPLY_BYTES.size(self.switches) {
            builder = builder.keep_reply_bytes(bytes);
        }
        if !WAIT_FOR_RESTORE.is_off(self.switches) {
            builder = self.backups.wait_for_restore(builder, self.program);
        }
        builder
    }
}

impl Launched {
    /// Goes on while the quorum needs this node, for at most `--stop-wait`. All calls share one
    /// wait.
    pub async fn linger(&self, on_wait: fn()) {
        let replica = &self.replica;
        let describe = || replica.describe();
        let wait = || async {
            tokio::select! {
                biased;
                _ = replica.ended() => {}
                _ = timeout(self.stop_wait, replica.wait_until_expendable(&describe, on_wait)) => {}
            }
        };
        self.has_lingered.get_or_init(wait).await;
    }

    /// Stops the node, and returns its failure if it had one. After [`Replaced`], the next start
    /// joins the cluster again.
    pub async fn stop(&self) -> anyhow::Result<()> {
        let replica = &self.replica;
        // Neither this stop nor an earlier one may be taken for a failure.
        let failure = replica.end().filter(|_| !replica.tasks.stop.is_cancelled());
        let stopped = replica.stop().await;

        match failure {
            None => Ok(stopped?),
            Some(End::Stopped(StopReason::Removed)) if replica.node.internal().is_replaced() => {
                let data_dir = replica.data_dir.clone();
                spawn_blocking(move || (HOOKS.set_aside)(&data_dir)).await??;
                Err(Replaced.into())
            }
            Some(End::Stopped(reason)) => Err(reason.into()),
            Some(End::Refused(error)) => Err(error.into()),
            Some(End::Failed(why)) => Err(anyhow!("the node must be restarted: {why}")),
        }
    }
}
