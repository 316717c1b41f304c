//! State shared by all requests.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bytes::Bytes;
use raft_core::membership::Member;
use raft_core_net::Admission;
use raft_core_ops::internal::http::listener::Slots;
use raft_core_ops::internal::life::Life;
use serde_json::Value;
use tokio::sync::Semaphore;
use tokio_util::task::TaskTracker;

use crate::api::Api;
use crate::config::ManagerConfig;
use crate::telemetry::metrics::Metrics;

/// Maximum number of requests that wait until the manager is ready.
const READINESS_PLACES: usize = 16;

/// Silence of a request or its reader after which another one can take its slot, if all are taken.
/// A body follows its head without a round trip, so distance does not count.
const EVICTABLE_AFTER: Duration = Duration::from_secs(1);

/// Number of extra connection slots for health checks, which remain when all others are taken.
const HEALTH_CHECK_CONNECTIONS: usize = 16;

/// Number of connection slots at the operators' port.
const OPERATIONS_CONNECTIONS: usize = 64;

fn slots(config: &ManagerConfig) -> Slots {
    let slots = |total| Admission::new(config.shares_of(total));
    let requests = config.shares_of(config.max_requests);
    Slots {
        connections: Admission::new(config.affordable_connections()),
        requests: Admission::with_min_idle(requests, EVICTABLE_AFTER),
        health_checks: slots(HEALTH_CHECK_CONNECTIONS),
        operations: config.operations_listen.map(|_| slots(OPERATIONS_CONNECTIONS)),
        idle_timeout: config.idle_timeout,
    }
}

/// Handle of the state shared by all requests; cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct Edge(Arc<Shared>);

#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) api: Api,
    pub(crate) life: Arc<Life>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) limits: Slots,
    /// Time limit for a whole request.
    pub(crate) request_timeout: Duration,
    /// Requests and connections that a shutdown waits for.
    pub(crate) tracker: TaskTracker,
    /// Configured members, reported by `/cluster` until the cluster is formed.
    pub(crate) members: Vec<Member>,
    /// Address at which discovery requests are answered, if any.
    pub(crate) discovery_addr: Option<SocketAddr>,
    /// OpenAPI document, generated once and shared by all responses. It is passed in, because it is
    /// generated from the table of routes, which refers to the handler that serves it.
    pub(crate) document: Bytes,
    /// Latest metrics page, and the time at which it was rendered.
    pub(crate) metrics_page: Mutex<Option<(Instant, Bytes)>>,
    /// Places of requests that wait until the manager is ready.
    pub(crate) readiness_places: Semaphore,
}

impl std::ops::Deref for Edge {
    type Target = Shared;
    fn deref(&self) -> &Shared {
        &self.0
    }
}

impl Edge {
    pub(crate) fn new(
        api: Api,
        life: Arc<Life>,
        config: &ManagerConfig,
        discovery_addr: Option<SocketAddr>,
        document: &Value,
    ) -> Self {
        let metrics = Arc::clone(&api.metrics);
        // Enough for a body, a password hash, and the rounds of consensus of the longest action.
        let request_timeout = Duration::from_secs(15) + api.deadline * 5;
        let (document, metrics_page) = (document.to_string().into(), Mutex::default());
        Self(Arc::new(Shared {
            api,
            life,
            metrics,
            limits: slots(config),
            request_timeout,
            tracker: TaskTracker::new(),
            members: config.node.members.clone(),
            discovery_addr,
            document,
            metrics_page,
            readiness_places: Semaphore::new(READINESS_PLACES),
        }))
    }

    /// Returns `true` once clients should use another manager.
    pub(crate) fn is_stopping(&self) -> bool {
        self.life.stopping.is_cancelled()
    }
}
