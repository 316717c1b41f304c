//! One identity manager, with the order in which its parts start and stop.

mod administration;
mod backups;
mod departure;
pub(crate) mod error;
mod followers;
mod formation;
mod key_log;
mod relays;
mod start;
pub(crate) mod tasks;
mod trust;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use identity_store::IdentityReader;
use raft_core::Node;
use raft_core::error::{BootstrapError, StopReason};
use raft_core::membership::Role;
use raft_core_discovery::Responder;
use raft_core_net::descriptors;
use raft_core_ops::certs::tls;
use raft_core_ops::http::client_threads::ClientThreads;
use raft_core_ops::http::connection::Purpose;
use raft_core_ops::http::listener::Listener;
use tokio::net::TcpListener;
use tokio::sync::{Mutex, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tonic_health::server::HealthReporter;

use crate::admin::service::AdminHandle;
use crate::admin::socket;
use crate::api::Api;
use crate::api::group_commit::GroupCommit;
use crate::api::key_log::PAGE_LIMIT;
use crate::config::exposure::Exposure;
use crate::config::{ConfigError, ManagerConfig};
use crate::edge::state::Edge;
use crate::edge::{self, grpc, openapi, operations};
use crate::limits::limiter::Limiter;
use crate::presence::handle::PresenceHandle;
use crate::presence::worker::PresenceWorker;
use crate::server::error::ManagerError;
use crate::server::followers::{renew_certificate, report_health, set_health};
use crate::server::formation::form_cluster;
use crate::server::start::{bind_discovery, bind_https, prepare};
use crate::server::tasks::Tasks;
use crate::storage::data_dir;
use crate::telemetry::metrics::Metrics;

const LOG: &str = "telegraph_manager::server";

/// Maximum time for requests in progress at a shutdown: a consensus deadline and a password check.
/// It does not grow with distance, because a supervisor waits no longer; clients ask elsewhere.
const REQUEST_DRAIN_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum time for the node to stop. Only a disk that hangs takes this long.
const NODE_STOP_TIMEOUT: Duration = Duration::from_secs(20);

/// Maximum time for the last task of a stopped manager to release the view.
const TASK_STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// A running identity manager.
///
/// - [`shutdown`](Manager::shutdown) or [`halt`](Manager::halt) stops it. Another manager of the
///   same process can use its directory only once it is stopped *and* dropped. Until then, the
///   manager and the handles that it gave out read the view.
#[derive(Debug)]
pub struct Manager {
    edge: Edge,
    https: Listener,
    admin: AdminHandle,
    rest_addr: SocketAddr,
    operations_addr: Option<SocketAddr>,
    discovery: Arc<Mutex<Option<Responder>>>,
    discovery_addr: Option<SocketAddr>,
    health: HealthReporter,
    stop: CancellationToken,
    tasks: Tasks,
    _client_threads: ClientThreads,
    refusal: watch::Receiver<Option<Arc<BootstrapError>>>,
}

impl Manager {
    /// Starts a manager. It accepts requests when this returns. Forming or joining the cluster
    /// waits for other managers and continues in the background: until then, `/readyz` reports that
    /// the manager is not ready. If it fails, [`join`](Manager::join) returns the error.
    ///
    /// If a later step fails, everything that was started is stopped again.
    pub async fn bind(config: ManagerConfig) -> Result<Self, ManagerError> {
        Self::bind_with(config, Exposure { needs_discovery: true, ..Exposure::default() }).await
    }

    /// Works like [`Manager::bind`], but only warns if the address for discovery is taken. Its
    /// default port is also that of mDNS.
    pub async fn bind_with_optional_discovery(config: ManagerConfig) -> Result<Self, ManagerError> {
        Self::bind_with(config, Exposure::default()).await
    }

    /// Works like [`Manager::bind`], with further settings.
    pub fn bind_with(
        config: ManagerConfig,
        exposure: Exposure,
    ) -> BoxFuture<'static, Result<Self, ManagerError>> {
        Box::pin(start::mending_view(config, move |config| Self::start(config, exposure.clone())))
    }

    async fn start(config: ManagerConfig, exposure: Exposure) -> Result<Self, ManagerError> {
        config.validate()?;
        let backups = backups::plan(&config, &exposure)?;
        let unusable = |why| ConfigError { field: "client-addresses", why };
        let client_addresses = exposure.checked_addresses().map_err(unusable)?;
        let missing = ConfigError { field: "tls", why: "is missing".into() };
        let tls = tls::server_config(config.node.tls.as_ref().ok_or(missing)?)?;
        descriptors::raise();
        // A port in use is the most common failure, so this comes before any change of data.
        let operations = config.operations_listen.map(|at| bind_https("operators", at));
        let client_threads =
            ClientThreads::start().map_err(|it| ManagerError::Internal(it.to_string()))?;
        let (clients, rest_addr) = {
            let _runtime = client_threads.handle.enter();
            bind_https("HTTPS", config.rest_listen)?
        };
        let listeners =
            Listeners { clients, rest_addr, client_threads, operations: operations.transpose()? };
        let prepared = prepare(&config).await?;
        let metrics = Arc::new(Metrics::default());
        let presence = PresenceHandle::new(config.lease, Arc::clone(&metrics));
        let (services, health) = grpc::services(presence.clone());
        let admin = AdminHandle::default();
        let services =
            services.add_service(admin.for_managers()).add_service(admin.for_checkpoints());
        set_health(&health, false).await;
        let node = start::node(&config, &exposure, &backups).services(services);
        let node = node.start_on_disk(prepared.store).await?;
        presence.attach(node.clone());
        let api = Api {
            announcements: GroupCommit::new(node.clone(), config.consensus_deadline),
            node: node.clone(),
            reader: prepared.reader,
            passwords: prepared.passwords,
            caller_limits: config.connections.clone(),
            by_name: Limiter::new(config.login_limit),
            by_address: Limiter::new(config.network_limit.half()),
            by_network: Limiter::new(config.network_limit),
            key_pages: Limiter::new(PAGE_LIMIT),
            notary: Default::default(),
            witnesses: Default::default(),
            key_news: Default::default(),
            client_addresses,
            backups,
            registration: config.registration,
            relays: watch::Sender::new(None),
            presence,
            metrics,
            deadline: config.consensus_deadline,
            session_lifetime: config.session_lifetime,
        };
        let manager =
            Self::serve(&config, api, listeners, tls, health, admin, exposure.needs_discovery)
                .await;
        if manager.is_err() {
            node.halt().await;
        }
        manager
    }

    async fn serve(
        config: &ManagerConfig,
        api: Api,
        Listeners { clients, rest_addr, client_threads, operations }: Listeners,
        tls: rustls::ServerConfig,
        health: HealthReporter,
        admin: AdminHandle,
        needs_discovery: bool,
    ) -> Result<Self, ManagerError> {
        let discovery = bind_discovery(config, rest_addr, &api.node, needs_discovery).await?;
        let discovery_addr = discovery.as_ref().map(Responder::local_addr);
        let discovery = Arc::new(Mutex::new(discovery));
        let (stop, tasks, tracker) =
            (CancellationToken::new(), Tasks::default(), TaskTracker::new());
        let worker = PresenceWorker::new(
            api.presence.clone(),
            api.node.clone(),
            api.reader.clone(),
            config.presence_interval,
            config.consensus_deadline,
        );
        let edge = Edge::new(api, config, tracker, discovery_addr, &openapi::document());
        administration::start(config, &edge, admin.clone(), &tasks, &stop);
        key_log::start(&edge, &tasks, &stop);
        let https = Listener::new(
            edge.limits.clone(),
            edge.tracker.clone(),
            edge::router(edge.clone()),
            Some(tls),
        );
        let runtime = client_threads.handle.enter();
        tasks.spawn("the REST listener", https.clone().run(clients, Purpose::Clients));
        drop(runtime);
        let operations_addr = operations.map(|(listener, address)| {
            tasks.spawn("the operator listener", https.clone().run(listener, Purpose::Operations));
            address
        });
        tasks.spawn_fallible("presence", worker.run(stop.clone()));
        let reporting = report_health(edge.clone(), health.clone(), stop.clone());
        tasks.spawn_finite("the readiness reporter", reporting);
        let renewing = renew_certificate(edge.api.node.clone(), https.clone(), stop.clone());
        tasks.spawn_finite("the certificate reloader", renewing);
        let plan = edge.api.backups.clone();
        let making = backups::run(plan, edge.api.node.clone());
        let making = stop.clone().run_until_cancelled_owned(making);
        tasks.spawn_finite("backups", async { making.await.unwrap_or_default() });
        let (sender, refusal) = watch::channel(None);
        let forming = form_cluster(edge.clone(), Arc::clone(&discovery), rest_addr, sender);
        let forming = stop.clone().run_until_cancelled_owned(forming);
        tasks.spawn_finite("cluster formation", async { forming.await.unwrap_or_default() });
        let node_id = edge.api.node.status().node_id;
        tracing::info!(
            target: LOG, node_id, %rest_addr, raft_addr = %edge.api.node.local_addr(), "serving"
        );
        Ok(Self {
            edge,
            https,
            admin,
            rest_addr,
            operations_addr,
            discovery,
            discovery_addr,
            health,
            stop,
            tasks,
            _client_threads: client_threads,
            refusal,
        })
    }

    /// Also takes the owner's commands at a socket in an existing directory. Commands accept that
    /// as their data directory, unless they read files. Fails if it cannot listen there.
    pub fn listen_in(&self, directory: &std::path::Path) -> std::io::Result<()> {
        let errors = self.node().task_errors().clone();
        let serving = socket::serve(
            socket::listen(directory)?,
            self.admin.clone(),
            errors,
            self.stop.clone(),
        );
        self.tasks.spawn_finite("the second socket", serving);
        Ok(())
    }

    /// Address at which clients' HTTPS requests are accepted.
    pub fn rest_addr(&self) -> SocketAddr {
        self.rest_addr
    }

    /// Address at which operators' HTTPS requests are accepted, if they have their own.
    pub fn operations_addr(&self) -> Option<SocketAddr> {
        self.operations_addr
    }

    /// Address at which other managers' calls are accepted.
    pub fn raft_addr(&self) -> SocketAddr {
        self.node().local_addr()
    }

    /// Address at which discovery requests are answered; `None` if discovery is off.
    pub fn discovery_addr(&self) -> Option<SocketAddr> {
        self.discovery_addr
    }

    /// This manager's node in the cluster.
    pub fn node(&self) -> &Node {
        &self.edge.api.node
    }

    /// Reader of this manager's copy of the accounts.
    pub fn reader(&self) -> &IdentityReader {
        &self.edge.api.reader
    }

    /// Returns the page of `/metrics`; `None` if the view cannot be read.
    pub fn metrics(&self) -> Option<String> {
        operations::render(&self.edge).ok()
    }

    /// Waits until `/readyz` would succeed, or the manager stops. It does not wait for the voters
    /// that a restored cluster needs before it takes writes, which may be started afterwards.
    pub async fn wait_until_ready(&self) {
        operations::wait_until_ready(&self.edge).await;
    }

    /// Waits until the manager has ended or must be shut down, and returns the reason:
    ///
    /// - [`ManagerError::Stopped`]: the node has stopped, by itself or on request.
    /// - [`ManagerError::ClusterNotFormed`]: this manager has no place in its cluster.
    /// - [`ManagerError::Internal`]: a part of the manager has failed.
    ///
    /// In the last two cases, the manager still runs but is not reliable, and must be shut down.
    pub async fn join(&self) -> ManagerError {
        let mut refusal = self.refusal.clone();
        let refused = async move {
            // No sender and no error: the cluster is formed, and this branch is no longer needed.
            refusal.wait_for(Option::is_some).await.ok().and_then(|error| error.clone())
        };
        tokio::select! {
            biased;
            Some(error) = refused => ManagerError::ClusterNotFormed(error),
            reason = self.node().stopped() => ManagerError::Stopped(reason),
            why = self.tasks.failed() => ManagerError::Internal(why),
        }
    }

    /// Waits while the other managers would be too few to decide anything, although they are enough
    /// together with this one, and one that is away may return. Of managers that wait for each
    /// other, the one with the lowest id is the first to go on.
    ///
    /// Call this before [`Manager::shutdown`], with a time limit.
    pub async fn wait_until_expendable(&self) {
        departure::wait_until_expendable(&self.edge).await;
    }

    /// Stops in order: new clients are sent elsewhere, requests in progress are answered,
    /// leadership is handed over, and everything is flushed. Fails if the node had failed before,
    /// fails to close, or has not stopped after 20 seconds ([`Node::shutdown_within`]).
    pub async fn shutdown(&self) -> Result<(), StopReason> {
        self.tasks.allow_exit();
        // 1. Sends no new clients here.
        self.edge.set_stopping();
        if matches!(self.edge.stop_reason(), Some(StopReason::Removed)) {
            data_dir::note_removal(&self.edge.data_dir);
        }
        set_health(&self.health, false).await;
        if let Some(responder) = self.discovery.lock().await.take() {
            responder.shutdown().await;
        }
        // 2. Lets requests in progress end, while the node can still answer them. Another manager
        // leads meanwhile, so that writes go on elsewhere.
        self.https.close();
        self.edge.tracker.close();
        let draining = tokio::time::timeout(REQUEST_DRAIN_TIMEOUT, self.edge.tracker.wait());
        let (drained, ()) = tokio::join!(draining, self.hand_over());
        if drained.is_err() {
            tracing::warn!(
                target: LOG,
                "shutdown timed out waiting for requests in flight; closing their connections. No \
                 action is needed"
            );
            self.https.abort();
            let _ = tokio::time::timeout(TASK_STOP_TIMEOUT, self.edge.tracker.wait()).await;
        }
        // 3. Stops the tasks. No client is left that needs them.
        self.stop_tasks().await;
        // 4. Stops the node last, because everything above needs it.
        self.node().shutdown_within(NODE_STOP_TIMEOUT).await
    }

    /// Hands leadership over, if this manager leads and another one can.
    async fn hand_over(&self) {
        if self.node().status().role == Role::Leader
            && let Err(error) = self.node().transfer_leadership(None).await
        {
            tracing::debug!(target: LOG, %error, "failed to transfer leadership before shutdown");
        }
    }

    /// Stops at once, like a killed process: cuts connections and hands nothing over.
    pub async fn halt(&self) {
        self.tasks.allow_exit();
        self.https.abort();
        self.discovery.lock().await.take();
        self.stop.cancel();
        self.node().halt().await;
        self.edge.tracker.close();
        // Waits only so that their memory is released. A killed process would not wait for them.
        let _ = tokio::time::timeout(TASK_STOP_TIMEOUT, self.edge.tracker.wait()).await;
        self.stop_tasks().await;
    }

    async fn stop_tasks(&self) {
        self.stop.cancel();
        if !self.tasks.end(TASK_STOP_TIMEOUT).await {
            tracing::warn!(
                target: LOG,
                "shutdown timed out waiting for background tasks; stopping without them. No action \
                 is needed, but report it as a bug if it repeats"
            );
        }
    }
}

/// Listeners for HTTPS, with their addresses.
struct Listeners {
    clients: TcpListener,
    rest_addr: SocketAddr,
    client_threads: ClientThreads,
    operations: Option<(TcpListener, SocketAddr)>,
}
