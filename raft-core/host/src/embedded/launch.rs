//! Checks the settings of a node, and starts it with all guards.

use anyhow::{Context as _, bail};
use clap::ArgMatches;
use raft_core::error::StartError;
use raft_core::offline::rejoin;
use raft_core::{Config, Node, NodeBuilder};
use raft_core_ops::admin::log_filter::NOT_OURS;
use raft_core_ops::admin::socket;
use raft_core_ops::backup::plan::BackupPlan;
use raft_core_ops::program::Program;

use crate::embedded::admin::{Admin, SetLogFilter};
use crate::embedded::error::{WrongSettings, require};
use crate::embedded::flags::{ClusterFlags, ServeFlags};
use crate::embedded::inspection::Inspector;
use crate::embedded::life::{Life, set_aside};
use crate::embedded::replica::Replica;
use crate::embedded::switches::{
    KEEP_LOG_BYTES, KEEP_REPLY_BYTES, NEVER_VOTES, NO_FENCE, WAIT_FOR_RESTORE,
};

/// Settings that are known to fit together.
pub(crate) struct Launch<'a> {
    pub(crate) set_log_filter: SetLogFilter,
    config: Config,
    program: Program,
    cluster: &'a ClusterFlags,
    switches: &'a ArgMatches,
    backups: BackupPlan,
}

/// A node that runs the application's state machine.
pub(crate) struct Started<T> {
    pub(crate) node: Node,
    pub(crate) inspector: Inspector,
    /// What the program needs to serve its callers.
    pub(crate) own: T,
}

impl<'a> Launch<'a> {
    /// Checks all settings, and changes no data.
    pub(crate) fn new(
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

        Ok(Launch {
            config,
            set_log_filter: |_| bail!(NOT_OURS),
            program,
            cluster,
            switches,
            backups,
        })
    }

    pub(crate) async fn start<T, F: Future<Output = Result<Started<T>, StartError>>>(
        &self,
        start: impl FnOnce(NodeBuilder) -> F,
    ) -> anyhow::Result<(Life, T)> {
        let data_dir = &self.config.data_dir;
        if rejoin::is_interrupted(data_dir) {
            set_aside(data_dir).await?;
        }

        let admin = Admin::new(self.program, &self.config, self.set_log_filter);
        let builder = self.builder().services(admin.for_nodes());
        let Started { node, inspector, own } = start(builder).await?;

        // The node has locked the directory, so no other process loses its socket here.
        socket::forget_removal(data_dir);
        let socket = socket::listen(data_dir).context(
            "failed to create the admin socket (--data-dir needs free space and must support \
             sockets)",
        )?;
        let replica = Replica::new(node, self.program, self.cluster, self.backups.clone());
        let services = admin.for_owner_of(&replica, inspector);
        Ok((Life::begin(replica, socket, services, self.cluster.stop_wait), own))
    }

    fn builder(&self) -> NodeBuilder {
        let keep_log_bytes = KEEP_LOG_BYTES.size(self.switches).unwrap_or(0);
        let mut builder = NodeBuilder::from(self.config.clone())
            .leader_priority(self.cluster.node.leader_priority)
            .keep_log_bytes(keep_log_bytes.max(self.backups.keep_log_bytes()))
            .never_votes(NEVER_VOTES.is_on(self.switches))
            .no_fence(NO_FENCE.is_on(self.switches))
            .terms_from_clock(true);
        if let Some(bytes) = KEEP_REPLY_BYTES.size(self.switches) {
            builder = builder.keep_reply_bytes(bytes);
        }
        if WAIT_FOR_RESTORE.is_on(self.switches) {
            builder = self.backups.wait_for_restore(builder, self.program);
        }
        builder
    }
}
