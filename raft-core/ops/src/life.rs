//! One life of a node, from its start to its stop. Manager, host and embedders all run theirs here.
//!
//! `start.rs` prepares the data directory and opens the socket. [`Life`] then runs the tasks that
//! every node has, and stops the node. `service.rs` answers the operator, and `act.rs` records what
//! the operator does. `serve.rs` has the loop of a whole process, which may run several lives.

pub mod act;
pub mod serve;
pub mod service;
pub mod start;
mod system;

use std::future::pending;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use futures_util::FutureExt as _;
use raft_core::error::{BootstrapError, StopReason};
use raft_core::{Config, Node, Tls};
use raft_core_base::metrics::{Family, Page};
use rustls::ServerConfig;
use telegraph_proto::admin::{Check, ManagerStatus};
use tokio::net::UnixListener;
use tokio::sync::SetOnce;
use tokio::task::coop::unconstrained;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tonic::Request;
use tonic::service::Routes;
use tonic::transport::Server;
use tonic::transport::server::UdsConnectInfo;

use crate::admin::rivals::{Neighbourhood, rivals_of};
use crate::admin::status::{self, Describe};
use crate::admin::{departure, observations, socket};
use crate::backup::recipients_file;
use crate::backup::scheduler::{BackupPlan, WATCH};
use crate::backup::store::directory::HOLDS_BACKUPS;
use crate::certs::tls::TlsError;
use crate::exit::Replaced;
use crate::http::listener::Listener;
use crate::life::act::{Act, Record, Recorded};
use crate::program::Program;
use crate::tasks::Tasks;

/// Name of the task that serves the socket.
pub const ADMIN_SOCKET: &str = "admin-socket";

/// Time between two searches for another cluster.
const RIVAL_PAUSE: Duration = Duration::from_secs(15);

/// The reason why a node cannot go on.
#[derive(Debug)]
pub enum End {
    Refused(Arc<BootstrapError>),
    Stopped(StopReason),
    /// A vital task has ended.
    Failed(String),
}

/// A running node, with its tasks and the progress of its stop.
#[derive(Debug)]
pub struct Life {
    pub node: Node,
    pub program: Program,
    pub data_dir: PathBuf,
    pub backups: BackupPlan,
    pub tasks: Tasks,
    /// Cancelled once callers should use another node.
    pub stopping: CancellationToken,
    /// Time in which a quorum should answer, also across an election.
    pub quorum_timeout: Duration,
    record: Record,
    neighbourhood: Neighbourhood,
    /// Nodes of other clusters that have answered the last search.
    rival_nodes: AtomicUsize,
    /// Tells the others that this node stops as soon as they can do without it.
    stop_requested: AtomicBool,
    refusal: SetOnce<Arc<BootstrapError>>,
}

impl Life {
    pub fn new(
        node: Node,
        program: Program,
        record: Record,
        config: &Config,
        backups: BackupPlan,
        quorum_timeout: Duration,
    ) -> Arc<Life> {
        let tasks = Tasks::new(node.task_errors().clone());
        Arc::new(Life {
            node,
            program,
            data_dir: config.data_dir.clone(),
            backups,
            stopping: tasks.stopping.clone(),
            tasks,
            quorum_timeout,
            record,
            neighbourhood: Neighbourhood::of(config),
            rival_nodes: AtomicUsize::new(0),
            stop_requested: AtomicBool::new(false),
            refusal: SetOnce::new(),
        })
    }

    /// Forms or joins the cluster, however long its members take to start, and then runs `formed`.
    pub fn form_cluster(self: &Arc<Self>, formed: impl Future<Output = ()> + Send + 'static) {
        let life = Arc::clone(self);
        let forming = async move {
            match Box::pin(life.node.bootstrap()).await {
                Ok(()) => formed.await,
                // The node reports the reason.
                Err(BootstrapError::Stopped(_)) => {}
                Err(error) => {
                    tracing::error!(
                        %error,
                        "failed to form or join the cluster, and stopping; correct the cause, then \
                         start again"
                    );
                    life.stopping.cancel();
                    life.refusal.set(Arc::new(error)).expect("a node is formed once");
                }
            }
            pending::<()>().await;
        };
        let forming = self.tasks.stop.clone().run_until_cancelled_owned(forming);
        self.tasks.spawn_vital("formation", forming.map(drop));
        self.tasks.spawn("rival-search", Arc::clone(self).count_rivals());
    }

    /// Only counts them. If one cluster stopped another, a trial restore could stop production.
    async fn count_rivals(self: Arc<Self>) {
        loop {
            sleep(RIVAL_PAUSE).await;
            let limit = status::answer_timeout(&self.node);
            let mut addresses = self.neighbourhood.nearby(limit).await;

            // Members are no rivals. Those that DNS lists by another address are still asked.
            for record in self.node.members().iter() {
                addresses.remove(&record.member.address);
            }
            let rivals = rivals_of(&self.node, &addresses, limit).await;
            let count = rivals.iter().map(|it| it.addresses.len()).sum();
            self.rival_nodes.store(count, Ordering::Relaxed);
        }
    }

    /// Returns the metrics that every program has under the same names.
    pub fn node_metrics(&self) -> String {
        self.node.metrics() + &self.own_metrics().finish()
    }

    /// Returns the content of [`Life::node_metrics`] as values.
    pub fn node_metric_families(&self) -> Vec<Family> {
        [self.node.metric_families(), self.own_metrics().into_families()].concat()
    }

    fn own_metrics(&self) -> Page {
        let mut page = Page::new("raft_");
        let help = "Nodes of other clusters that have answered this node's last search.";
        page.gauge("rival_nodes", "", help, self.rival_nodes.load(Ordering::Relaxed));
        page
    }

    /// Makes the scheduled backups. The names of plain files begin with `name`. It also leaves the
    /// public keys for the backups of the stopped node.
    pub fn make_backups(&self, name: &'static str) {
        let saved = recipients_file::save(&self.data_dir, self.backups.public_keys());
        let attempt = "record the keys of backups in the data directory";
        if let Some(error) = self.node.task_errors().record("backup-keys", attempt, &saved) {
            tracing::error!(
                %error,
                "`backup` will need --backup-recipients while this node is stopped; check the \
                 disk, and restart the node"
            );
        }

        if !self.backups.is_empty() {
            let making = self.backups.clone().run(self.node.clone(), self.tasks.clone(), name);
            self.tasks.spawn(WATCH, making);
        }
    }

    /// Serves the owner's commands at a socket.
    pub fn serve(&self, listener: Arc<UnixListener>, services: Routes) {
        let (callers, stop) = (socket::connections(listener), self.tasks.stop.clone());
        let server = Server::builder().add_routes(services);
        let serving = server.serve_with_incoming_shutdown(callers, stop.cancelled_owned());
        self.tasks.supervise(ADMIN_SOCKET, false, serving);
    }

    /// Gives the listener for callers the node's certificate, whenever that is renewed.
    pub fn renew_certificate(
        &self,
        https: Listener,
        configure: fn(&Tls) -> Result<ServerConfig, TlsError>,
    ) {
        const TASK: &str = "https-reload";
        let errors = self.node.task_errors().clone();
        let mut in_force = self.node.watch_tls();
        self.tasks.spawn(TASK, async move {
            while in_force.changed().await.is_ok() {
                let renewed = in_force.borrow_and_update().as_ref().map(configure);
                let Some(renewed) = renewed else { continue };
                errors.record(TASK, "renew the HTTPS certificate", &renewed);
                match renewed {
                    Ok(tls) => https.replace_certificate(tls),
                    Err(error) => tracing::error!(
                        %error,
                        "failed to renew the HTTPS certificate; still using the old one, so check \
                         the files of --cert and --key"
                    ),
                }
            }
            // The node has no certificate, or has stopped.
            pending().await
        });
    }

    /// Returns the conditions under which this node is ready, and whether they are met. Other nodes
    /// compare their names.
    pub fn checks(&self) -> [Check; 4] {
        let check = |name: &str, is_met, detail| Check { name: name.into(), is_met, detail };
        let [mut running, mut member, leader, mut applied] =
            self.node.readiness().map_conditions(check);

        // Only the program knows of its stop and its flags.
        running.is_met &= !self.stopping.is_cancelled();
        let refusal = self.node.internal().refusals().into_iter().next();
        if let Some(advice) = refusal.and_then(|(_, why)| (self.program.advise)(&why)) {
            member.detail = format!("{}. {advice}", member.detail);
        }
        if self.node.internal().is_fenced() {
            applied.detail += ". --no-fence overrides the fence";
        }
        [running, member, leader, applied]
    }

    /// Returns the part of the status that every program has.
    pub fn describe(&self) -> ManagerStatus {
        let mut observations = observations::of(&self.node, self.program);
        observations.extend(self.backups.observations(&self.node));
        if self.node.waiting_for().is_some_and(|why| why.contains(HOLDS_BACKUPS)) {
            let detail = "none forms until a backup is restored".into();
            observations.push(Check { name: "new-cluster".into(), is_met: false, detail });
        }

        let stop_requested = self.stop_requested.load(Ordering::Relaxed);
        ManagerStatus {
            observations,
            backup_recipients: self.backups.public_keys().to_vec(),
            ..status::describe(&self.node, self.checks(), stop_requested)
        }
    }

    /// Describes the act of a request at the socket.
    pub fn act<T>(&self, request: &Request<T>, name: &'static str, subject: &str) -> Recorded {
        let peer = request.extensions().get::<UdsConnectInfo>().and_then(|info| info.peer_cred);
        let pid = peer.and_then(|peer| peer.pid()?.try_into().ok());
        let act = Act::new(name, subject.into(), peer.map(|peer| peer.uid()), pid);
        Recorded { act, data_dir: self.data_dir.clone(), record: self.record }
    }

    /// Waits until the node cannot go on.
    pub async fn ended(&self) -> End {
        // A task can fail because the node has stopped, so the node's reason comes first.
        tokio::select! {
            biased;
            error = self.refusal.wait() => End::Refused(Arc::clone(error)),
            reason = self.node.stopped() => End::Stopped(reason),
            why = self.tasks.end_of(|it| it.is_vital) => End::Failed(why),
        }
    }

    /// Returns what [`Life::ended`] would return at once.
    fn end(&self) -> Option<End> {
        unconstrained(self.ended()).now_or_never()
    }

    fn was_removed(&self) -> bool {
        matches!(self.end(), Some(End::Stopped(StopReason::Removed)))
    }

    /// Returns whether the node has ended because another one has taken its name.
    fn was_replaced(&self) -> bool {
        self.was_removed() && self.node.internal().is_replaced()
    }

    /// Announces the stop to the others, and waits up to `limit` while the quorum needs this node.
    pub(crate) async fn linger(&self, describe: Describe<'_>, limit: Duration) {
        self.stop_requested.store(true, Ordering::Relaxed);
        let waiting =
            Box::pin(departure::wait_until_expendable(&self.node, self.program, describe));
        tokio::select! {
            biased;
            _ = self.ended() => {}
            _ = timeout(limit, waiting) => {}
        }
    }

    /// Stops the node, and returns its failure if it had one. After [`Replaced`], call
    /// [`set_aside`](start::set_aside), so that the next start joins the cluster again.
    pub(crate) async fn conclude(&self) -> anyhow::Result<()> {
        // Neither this stop nor an earlier one may be taken for a failure.
        let failure = self.end().filter(|_| !self.tasks.stop.is_cancelled());
        let stopped = self.stop().await;

        let noun = self.program.noun;
        match failure {
            None => Ok(stopped?),
            Some(_) if self.was_replaced() => Err(Replaced { noun }.into()),
            Some(End::Stopped(reason)) => Err(reason.into()),
            Some(End::Refused(error)) => Err(error).context("the cluster was not formed"),
            Some(End::Failed(why)) => Err(anyhow!("the {noun} must be restarted: {why}")),
        }
    }

    /// Ends the tasks, and then stops the node, which they need.
    pub async fn stop(&self) -> Result<(), StopReason> {
        // Before the socket closes, so that a command always learns of the removal.
        if self.was_removed() && !self.node.internal().is_replaced() {
            socket::note_removal(&self.data_dir);
        }

        let began = Instant::now();
        if self.end().is_none() && !self.tasks.stop.is_cancelled() {
            self.backups.archive_last_writes(&self.node).await;
        }
        let left = self.program.stop_timeout.saturating_sub(began.elapsed());
        self.stop_tasks().await;
        self.node.shutdown_within(left).await
    }

    pub async fn stop_tasks(&self) {
        if !self.tasks.end().await {
            tracing::warn!(
                "shutdown timed out waiting for a task or an operator's command; stopping anyway"
            );
        }
    }
}
