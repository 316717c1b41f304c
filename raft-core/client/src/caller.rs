//! The caller: finds the leader and sends it the call, until it is processed.

use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Shared};
use raft_core_net::discovery::Discovery;
use raft_core_net::lookup_problem;
use raft_core_wire::error::ProposeError;
use raft_core_wire::member::ClusterId;
use raft_core_wire::rpc::propose::{Patience, RETRY_PAUSE};
use raft_core_wire::rpc::reply::{NotProcessed, Outcome};
use raft_core_wire::schema::Schema;
use telegraph_proto::raft;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};
use tracing::{debug, warn};

use crate::call::{Call, LeaderClue, Proposal};
use crate::config::ClientConfig;
use crate::connection::{Connection, Connector};
use crate::error::ConnectError;
use crate::route::Route;
use crate::search::Search;
use crate::tls::Dialer;

/// Sends calls to the leader. Cheap to clone; clones share connections.
#[derive(Clone)]
pub(crate) struct Caller {
    inner: Arc<Inner>,
}

struct Inner {
    config: ClientConfig,
    dialer: Option<Dialer>,
    connector: Option<Connector>,
    route: Mutex<Route>,
    /// Connections being made, by address, so that a thousand calls starting at once make one
    /// connection and not a thousand.
    connecting: Mutex<HashMap<String, Attempt>>,
}

/// Result of a task that connects to a member.
type Attempt = Shared<BoxFuture<'static, Result<Arc<Connection>, String>>>;

impl fmt::Debug for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Caller").field("route", &*self.route()).finish_non_exhaustive()
    }
}

impl Caller {
    /// Creates a caller and connects it to the first member that answers.
    pub(crate) async fn connect(
        config: ClientConfig,
        connector: Option<Connector>,
        deadline: Instant,
    ) -> Result<Caller, ConnectError> {
        config.validate()?;
        let dialer = config.tls.as_ref().map(Dialer::new).transpose()?;
        let route = Mutex::new(Route::new(config.cluster_id));
        let connecting = Mutex::default();
        let inner = Arc::new(Inner { config, dialer, connector, route, connecting });
        let caller = Caller { inner };
        match caller.next_member(&mut Search::new(deadline)).await {
            Ok(_) => Ok(caller),
            Err(detail) => Err(ConnectError::Unreachable { detail }),
        }
    }

    /// Id of the cluster that the caller is connected to.
    pub(crate) fn cluster_id(&self) -> Option<ClusterId> {
        self.route().cluster_id()
    }

    /// Returns the longest round trip to a connected member.
    pub(crate) fn round_trip(&self) -> Duration {
        self.route().round_trip()
    }

    /// Returns the types of the leader, or else of the member that described them last.
    pub(crate) fn schema(&self) -> Option<Arc<Schema>> {
        let route = self.route();
        route.leader().and_then(|leader| leader.schema.clone()).or_else(|| route.schema.clone())
    }

    /// Proposes a command. Sends it again only while it certainly was not proposed.
    pub(crate) async fn propose(&self, command: raft::Command, patience: Patience) -> Outcome {
        let (bytes, limit) = (command.payload.len(), self.inner.config.max_entry_bytes);
        if bytes > limit {
            return Err(ProposeError::TooLarge { bytes, limit });
        }
        let outcome = self.run(&Proposal { command, patience }, patience.deadline).await;
        outcome.unwrap_or_else(|detail| Err(ProposeError::NoLeader { detail }))
    }

    /// Makes one call: finds the leader and sends it the call, until it is processed. If that fails
    /// until the deadline, returns the result of the last attempt, for a human.
    pub(crate) async fn run<C: Call>(
        &self,
        call: &C,
        deadline: Instant,
    ) -> Result<C::Output, String> {
        let mut search = Search::new(deadline);
        loop {
            let leader = self.route().leader().filter(|_| search.is_new());
            let member = match leader {
                Some(leader) => leader,
                // Boxed, because the state of a handshake would be copied with every call.
                None => Box::pin(self.next_member(&mut search)).await?,
            };
            let is_hasty = Instant::now() + member.round_trip > deadline;
            // A deadline that left no time for a reply says nothing about the connection.
            let lose = || {
                if !is_hasty || Instant::now() < deadline {
                    self.route().lose(&member);
                }
            };
            match call.ask(&member, deadline).await {
                Ok(output) => {
                    match C::clue(&output) {
                        LeaderClue::Leads => self.found_leader(&member.address).await,
                        LeaderClue::Lost => lose(),
                        LeaderClue::Nothing => {}
                    }
                    return Ok(output);
                }
                Err(NotProcessed::NotLeader(hint)) if member.is(hint.leader_node_id) => {
                    search.met_new_leader(&member.address);
                    sleep_until(deadline.min(Instant::now() + RETRY_PAUSE)).await;
                }
                Err(NotProcessed::NotLeader(hint)) => {
                    self.route().unseat(&member.address);
                    let address = Some(hint.leader_address).filter(|known| !known.is_empty());
                    search.met_follower(&member.address, address);
                }
                Err(NotProcessed::Unavailable(why)) => {
                    debug!(address = %member.address, %why, "asking another member");
                    lose();
                    search.failed(&member.address, why);
                }
            }
        }
    }

    /// Returns the member to ask next: the one from the hint, the last known leader, or one not yet
    /// tried in this lap. Once all were tried, searches for more addresses, pauses, and starts
    /// over.
    pub(crate) async fn next_member(&self, search: &mut Search) -> Result<Arc<Connection>, String> {
        loop {
            if search.is_late() {
                return Err(search.give_up());
            }
            let address = match search.take_hint() {
                Some(hint) => Some(hint),
                None => self.route().untried(search.tried()),
            };
            let Some(address) = address else {
                self.look_around(search).await?;
                continue;
            };
            let left = search.deadline().saturating_duration_since(Instant::now());
            let patience = left.min(self.inner.config.connect_timeout);
            match timeout(patience, self.connection(&address)).await {
                Ok(Ok(connection)) => return Ok(connection),
                Ok(Err(why)) => search.failed(&address, why),
                Err(_) => {
                    let why =
                        lookup_problem(&address).unwrap_or_else(|| "no answer in time".into());
                    search.postponed(&address, format!("{address}: {why}"));
                    if patience == left {
                        return Err(search.give_up());
                    }
                }
            }
        }
    }

    /// Returns the connection to `address`. An attempt to make one outlives this future, so that a
    /// distant member serves a later lap or call.
    async fn connection(&self, address: &str) -> Result<Arc<Connection>, String> {
        let attempt = {
            let mut connecting = self.connecting();
            if let Some(connection) = self.route().connection(address) {
                return Ok(connection);
            }
            // A task that ended with its runtime has not removed itself.
            connecting.retain(|_, attempt| attempt.peek().is_none());
            connecting.entry(address.to_owned()).or_insert_with(|| self.attempt(address)).clone()
        };
        attempt.await
    }

    fn attempt(&self, address: &str) -> Attempt {
        let (caller, address) = (self.clone(), address.to_owned());
        let task = tokio::spawn(async move {
            let opened = Box::pin(caller.open(&address)).await;
            caller.connecting().remove(&address);
            opened
        });
        task.map(|ended| ended.unwrap_or_else(|error| Err(error.to_string()))).boxed().shared()
    }

    async fn open(&self, address: &str) -> Result<Arc<Connection>, String> {
        let expected = self.route().cluster_id();
        let (config, dialer) = (&self.inner.config, self.inner.dialer.as_ref());
        let connector = self.inner.connector.as_ref();
        let connection = Connection::open(address, config, dialer, connector, expected).await?;
        let connection = Arc::new(connection);
        let mut route = self.route();
        route.learn(address);
        match route.keep(&connection) {
            true => {
                route.schema = connection.schema.clone().or(route.schema.take());
                Ok(connection)
            }
            false => Err(format!("{address}: it belongs to another cluster")),
        }
    }

    /// Ends a lap. Runs the discovery stages until one returns an untried address; if none does,
    /// pauses before the next lap.
    async fn look_around(&self, search: &mut Search) -> Result<(), String> {
        let deadline = search.deadline();
        let looking = async {
            let mut stages = self.inner.config.discovery.stages();
            while let Some(candidates) = stages.next().await {
                let mut route = self.route();
                candidates.iter().for_each(|candidate| route.learn(&candidate.address));
                if route.untried(search.tried()).is_some() {
                    return;
                }
            }
            sleep_until(deadline.min(Instant::now() + search.next_lap())).await;
        };
        let outcome = timeout_at(deadline, looking).await;
        search.unresolved(self.inner.config.discovery.lookup_problem());
        if outcome.is_err() || Instant::now() >= deadline {
            return Err(search.give_up());
        }
        Ok(())
    }

    async fn found_leader(&self, address: &str) {
        let addresses: Vec<String> = {
            let mut route = self.route();
            if !route.crown(address) {
                return;
            }
            route.addresses().cloned().collect()
        };
        Box::pin(remember(&self.inner.config.discovery, &addresses)).await;
    }

    fn connecting(&self) -> MutexGuard<'_, HashMap<String, Attempt>> {
        self.inner.connecting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn route(&self) -> MutexGuard<'_, Route> {
        // No panic can occur between two changes that belong together.
        self.inner.route.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Stores the addresses for the next start. A failure is only logged, because the call itself
/// succeeded.
async fn remember(discovery: &Discovery, addresses: &[String]) {
    if let Err(error) = discovery.remember(addresses).await {
        warn!(
            %error,
            "failed to save the members' addresses to the cache; calls still work, but check that \
             the cache file is writable"
        );
    }
}
