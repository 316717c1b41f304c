//! Checks the settings of a node, and starts it with all guards.

use std::sync::Arc;

use anyhow::Context as _;
use futures_util::FutureExt as _;
use raft_core::error::StartError;
use raft_core::{Config, Node, NodeBuilder};
use tokio_util::sync::DropGuard;
use tonic::service::Routes;

use crate::backup::scheduler::BackupPlan;
use crate::embedded::admin::Additions;
use crate::embedded::flags::{ClusterFlags, ServeFlags};
use crate::embedded::inspection::{Inspector, RunSql};
use crate::embedded::key_limits;
use crate::embedded::replica::Replica;
use crate::exit::WrongSettings;
use crate::life::service::Admin;
use crate::life::start::Starting;
use crate::program::Program;
use crate::settings::backups::Backups;

/// Settings that are known to fit together.
pub struct Launch<'a> {
    config: Config,
    program: Program,
    cluster: &'a ClusterFlags,
    backups: Backups,
    plan: BackupPlan,
}

/// A node that runs the application's state machine.
pub struct Started<T> {
    pub node: Node,
    pub inspector: Inspector,
    pub run_sql: Option<RunSql>,
    /// What the program needs to serve its callers.
    pub own: T,
}

/// Dropping it ends the tasks, and the node halts with its last handle.
pub struct Launched {
    pub replica: Arc<Replica>,
    _tasks: DropGuard,
}

impl<'a> Launch<'a> {
    /// Checks all settings, and changes no data.
    pub fn new(program: Program, flags: &'a impl ServeFlags) -> Result<Launch<'a>, WrongSettings> {
        let cluster = flags.cluster();
        let config = flags.config(program)?;
        let backups = cluster.node.backups()?;
        let plan = backups.plan().and_then(BackupPlan::with_credentials);
        let plan = plan.map_err(WrongSettings::new)?;
        Ok(Launch { config, program, cluster, backups, plan })
    }

    pub async fn start<T, F: Future<Output = Result<Started<T>, StartError>>>(
        &self,
        start: impl FnOnce(NodeBuilder) -> F,
    ) -> anyhow::Result<(Launched, T)> {
        let &Launch { program, ref config, cluster, .. } = self;
        let starting = Starting::begin(program, config).await?;
        let admin = Admin::new(program);
        let builder = self.backups.prepare(NodeBuilder::from(config.clone()), program, &self.plan);
        let builder = builder.services(Routes::new(admin.for_nodes()));
        let Started { node, inspector, run_sql, own } = start(builder).await?;

        let replica = Replica::new(node, program, config, self.plan.clone(), cluster.key_flags());
        let additions = Additions { replica: Arc::clone(&replica), inspector, run_sql };
        starting.finish(&replica, additions.add_to(admin.for_owner_of(&replica))).context(
            "failed to create the admin socket (--data-dir needs free space and must support \
             sockets)",
        )?;

        replica.form_cluster(async {});
        replica.make_backups(program.name);
        // This task may have nothing to do, so only its panic counts.
        let applying = key_limits::apply_flags(Arc::clone(&replica));
        replica.tasks.spawn("key-limits", applying.then(|()| std::future::pending()));

        let _tasks = replica.tasks.stop.clone().drop_guard();
        Ok((Launched { replica, _tasks }, own))
    }
}
