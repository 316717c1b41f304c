//! One identity manager, with the order in which its parts start and stop.

mod administration;
pub(crate) mod error;
mod followers;
mod relays;
mod start;
mod trust;

use std::net::SocketAddr;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use identity_store::IdentityReader;
use raft_core::Node;
use raft_core::error::StopReason;
use raft_core::membership::Role;
use raft_core::metric::Family;
use raft_core_net::descriptors;
use raft_core_net::discovery::Responder;
use raft_core_ops::internal::certs::tls;
use raft_core_ops::internal::http::client_threads::ClientThreads;
use raft_core_ops::internal::http::connection::Purpose;
use raft_core_ops::internal::http::listener::Listener;
use raft_core_ops::internal::life::serve::Server;
use raft_core_ops::internal::life::service::Served;
use raft_core_ops::internal::life::start::Starting;
use raft_core_ops::internal::life::{End, Life};
use telegraph_proto::admin::checkpoint_service_server::CheckpointServiceServer;
use tokio::net::TcpListener;
use tokio::sync::{Mutex, watch};
use tonic_health::server::HealthReporter;

use crate::admin::accounts::{Admin, Administration};
use crate::admin::audit_log::record;
use crate::admin::trust::Checkpoints;
use crate::api::Api;
use crate::api::group_commit::GroupCommit;
use crate::api::key_log::PAGE_LIMIT;
use crate::config::program::PROGRAM;
use crate::config::{ConfigError, ManagerConfig, wrong_plan};
use crate::edge::state::Edge;
use crate::edge::{self, grpc, openapi, operations};
use crate::limits::limiter::Limiter;
use crate::log_target::LOG;
use crate::presence::handle::PresenceHandle;
use crate::presence::worker::PresenceWorker;
use crate::server::error::ManagerError;
use crate::server::followers::{report_health, set_health};
use crate::server::start::{announce, bind_discovery, bind_https, prepare};
use crate::telemetry::metrics::Metrics;

/// A running identity manager.
///
/// - [`shutdown`](Manager::shutdown) or [`halt`](Manager::halt) stops it. Another manager of the
///   same process can use its directory only once it is stopped *and* dropped. Until then, the
///   manager and the handles that it gave out read the view.
#[derive(Debug)]
pub struct Manager {
    edge: Edge,
    https: Listener,
    /// Keeps the admin service connected with this manager.
    admin: Arc<Administration>,
    rest_addr: SocketAddr,
    operations_addr: Option<SocketAddr>,
    discovery: Arc<Mutex<Option<Responder>>>,
    health: HealthReporter,
    _client_threads: ClientThreads,
}

impl Manager {
    /// Starts a manager. It accepts requests when this returns. Forming or joining the cluster
    /// waits for other managers and continues in the background: until then, `/readyz` reports that
    /// the manager is not ready. If it fails, [`join`](Manager::join) returns the error.
    ///
    /// If a later step fails, everything that was started is stopped again.
    pub fn bind(config: ManagerConfig) -> BoxFuture<'static, Result<Self, ManagerError>> {
        Box::pin(start::mending_view(config, Self::start))
    }

    async fn start(config: ManagerConfig) -> Result<Self, ManagerError> {
        config.validate()?;
        let backups = config.backup_plan()?.with_credentials().map_err(wrong_plan)?;
        let client_addresses = config.checked_addresses()?;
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
        let operations = operations.transpose()?;
        let admin = raft_core_ops::internal::life::service::Admin::new(PROGRAM);
        let prepared = prepare(&config).await?;
        let metrics = Arc::new(Metrics::default());
        let presence = PresenceHandle::new(config.lease, Arc::clone(&metrics));
        let (services, health) = grpc::services(presence.clone());
        let checkpoints = CheckpointServiceServer::new(Checkpoints(Arc::clone(&admin)));
        let services = services.add_service(admin.for_nodes()).add_service(checkpoints);
        set_health(&health, false).await;
        let node = start::node(&config, &backups).services(services);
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
            registration: config.registration,
            relays: watch::Sender::new(None),
            presence,
            metrics,
            deadline: config.consensus_deadline,
            session_lifetime: config.session_lifetime,
        };
        let life = Life::new(node.clone(), PROGRAM, record, &config.node, backups, api.deadline);
        let listeners = Listeners {
            clients,
            rest_addr,
            client_threads,
            operations,
            tls,
            socket: prepared.starting,
        };
        let manager = Self::serve(&config, api, life, listeners, health, admin).await;
        if manager.is_err() {
            node.halt().await;
        }
        manager
    }

    async fn serve(
        config: &ManagerConfig,
        api: Api,
        life: Arc<Life>,
        Listeners { clients, rest_addr, client_threads, operations, tls, socket }: Listeners,
        health: HealthReporter,
        admin: Admin,
    ) -> Result<Self, ManagerError> {
        let discovery = bind_discovery(config, rest_addr, &api.node).await?;
        let discovery_addr = discovery.as_ref().map(Responder::local_addr);
        let discovery = Arc::new(Mutex::new(discovery));
        let worker = PresenceWorker::new(
            api.presence.clone(),
            api.node.clone(),
            api.reader.clone(),
            config.presence_interval,
            config.consensus_deadline,
        );
        let edge = Edge::new(api, Arc::clone(&life), config, discovery_addr, &openapi::document());
        let tasks = &life.tasks;
        let admin = administration::start(config, &edge, &admin, socket);
        tasks.supervise("key-log", true, administration::keep_key_log(edge.clone()));

        let https = Listener::new(
            edge.limits.clone(),
            edge.tracker.clone(),
            edge::router(edge.clone()),
            Some(tls),
        );
        let runtime = client_threads.handle.enter();
        tasks.spawn_vital("http-listener", https.clone().run(clients, Purpose::Clients));
        drop(runtime);
        let operations_addr = operations.map(|(listener, address)| {
            tasks.spawn_vital(
                "operations-listener",
                https.clone().run(listener, Purpose::Operations),
            );
            address
        });

        tasks.supervise("presence", true, worker.run(tasks.stop.clone()));
        tasks.spawn("grpc-health", report_health(edge.clone(), health.clone()));
        life.renew_certificate(https.clone(), tls::server_config);
        life.make_backups("telegraph");
        life.form_cluster(announce(life.node.clone(), Arc::clone(&discovery), rest_addr));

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
            health,
            _client_threads: client_threads,
        })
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
        self.edge.discovery_addr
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

    /// Returns the same as values; none if the view cannot be read.
    pub fn metric_families(&self) -> Vec<Family> {
        operations::families(&self.edge).unwrap_or_default()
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
        match self.edge.life.ended().await {
            End::Refused(error) => ManagerError::ClusterNotFormed(error),
            End::Stopped(reason) => ManagerError::Stopped(reason),
            End::Failed(why) => ManagerError::Internal(why),
        }
    }

    /// Stops in order: new clients are sent elsewhere, requests in progress are answered,
    /// leadership is handed over, and everything is flushed. Fails if the node had failed before,
    /// fails to close, or has not stopped after 20 seconds ([`Node::shutdown_within`]).
    pub async fn shutdown(&self) -> Result<(), StopReason> {
        self.edge.life.stopping.cancel();
        Server::drain(self).await;
        self.edge.life.stop().await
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
        self.edge.life.tasks.stop.cancel();
        self.https.abort();
        self.discovery.lock().await.take();
        self.node().halt().await;
        // Waits only so that their memory is released. A killed process would not wait for them.
        self.https.drain().await;
        self.edge.life.stop_tasks().await;
    }
}

impl Server for Manager {
    fn served(&self) -> &impl Served {
        &*self.admin
    }

    async fn drain(&self) {
        set_health(&self.health, false).await;
        if let Some(responder) = self.discovery.lock().await.take() {
            responder.shutdown().await;
        }

        // Another manager leads meanwhile, so that writes go on elsewhere.
        let (is_drained, ()) = tokio::join!(self.https.drain(), self.hand_over());
        if !is_drained {
            tracing::warn!(
                target: LOG,
                "shutdown timed out waiting for requests in flight; closing their connections. No \
                 action is needed"
            );
        }
    }
}

/// What is opened before the node starts, and served afterwards.
struct Listeners {
    clients: TcpListener,
    rest_addr: SocketAddr,
    client_threads: ClientThreads,
    operations: Option<(TcpListener, SocketAddr)>,
    tls: rustls::ServerConfig,
    socket: Starting,
}
