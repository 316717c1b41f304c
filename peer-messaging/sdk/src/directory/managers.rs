//! Client for the managers as one service: any manager may answer, and requests that may be
//! repeated are repeated.

mod body;
pub(crate) mod connection;
pub(crate) mod distance;
mod endpoint;
pub mod error;
mod heartbeat;
pub(crate) mod keys;
pub(crate) mod owner;
mod presence;
pub(crate) mod pulse;
mod race;
mod requests;
mod roster;
mod search;
mod session;
mod time;
pub mod unavailability;

use std::ops::ControlFlow::{self, Break};
use std::ops::Deref;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use raft_core_net::discovery::Discovery;
use reqwest::Method;
use serde::Serialize;
use serde::de::DeserializeOwned;
use telegraph_proto::rest::{self, EndReason, Secret};
use telegraph_proto::roster::Roster;
use tokio::sync::watch;

use crate::directory::managers::body::Body;
use crate::directory::managers::connection::with_proxy_note;
use crate::directory::managers::distance::{Distance, FIRST_SIGN};
use crate::directory::managers::endpoint::{Call, Endpoint, READ_TIMEOUT};
use crate::directory::managers::error::{AttemptError, ManagerError};
use crate::directory::managers::owner::{Refusal, SessionOwner};
use crate::directory::managers::race::{Finish, Race};
use crate::directory::managers::search::Search;
use crate::directory::managers::unavailability::Cause;
use crate::event::ClientEvent;
use crate::log_target::LOG;
use crate::trust::{Trust, TrustError};

/// Time for a manager that has to write: it may wait for a leader, and checking a password takes a
/// while.
const WRITE_TIMEOUT: Duration = Duration::from_secs(8);
/// First delay after all managers were tried without success. It doubles each time, and half of it
/// is random.
const MIN_RETRY_DELAY: Duration = Duration::from_millis(100);
/// Maximum delay of this kind.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(1);
/// Maximum number of managers kept: more than any cluster has.
const MAX_ENDPOINTS: usize = 64;

/// Sends requests to managers in the order in which they were found, starting with the last one
/// that worked.
///
/// - A request whose answer was lost is sent again. All are idempotent: the managers recognise a
///   login by its key, and other changes by what the account holds.
/// - The time limit of a request grows while its reply arrives.
/// - A clone is the same client.
#[derive(Debug, Clone)]
pub struct ManagerClient {
    inner: Arc<Inner>,
}

/// The calls of a [`ManagerClient`] that only this project's programs make.
#[derive(Debug, Clone, Copy)]
pub struct ManagerInternals<'a>(&'a ManagerClient);

/// Saves certificates of authorities that the managers have named.
type AuthorityKeeper = Box<dyn Fn(&[u8]) + Send + Sync>;

struct Inner {
    keep_authority: AuthorityKeeper,
    search: Search,
    distance: Distance,
    state: Mutex<State>,
    /// Locked while a session is resumed. It holds the last refusal of that.
    resuming: tokio::sync::Mutex<Option<Refusal>>,
    pulses: watch::Sender<Option<pulse::Pulse>>,
    key_news: watch::Sender<rest::KeyNews>,
    /// Maximum time for a request, with all its attempts.
    timeout: Duration,
}

impl std::fmt::Debug for Inner {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ManagerClient").field("state", &self.state).finish_non_exhaustive()
    }
}

#[derive(Debug)]
struct State {
    /// Ends with the roster, if there is one, so that both are saved together.
    trust: Trust,
    /// Trust with which this client began.
    first_trust: Trust,
    roster: Option<Arc<Roster>>,
    /// Cluster of the profile's account.
    cluster_id: Option<[u8; 16]>,
    /// Fingerprints of newly trusted authorities that the user has not seen yet.
    new_authorities: Vec<String>,
    tls: rustls::ClientConfig,
    /// Known managers, the preferred one first.
    endpoints: Vec<Arc<Endpoint>>,
    cluster: Option<rest::Cluster>,
    is_registration_open: bool,
    /// Addresses that the operator has chosen for clients.
    published: Vec<String>,
    /// Highest number of voters that any manager has reported for the cluster.
    voters: u32,
    token: Option<Secret>,
    owner: Option<Weak<dyn SessionOwner>>,
    /// Reason for which the managers last refused the token.
    end_reason: Option<EndReason>,
    /// Names whose presence a user interface shows.
    displayed: Vec<String>,
}

impl ManagerClient {
    /// Creates a client; nothing is sent. `timeout` bounds each request, with all its attempts.
    /// `keep_authority` saves the authorities that the managers name while theirs is changed. Fails
    /// when `trust` cannot be used.
    pub fn new(
        trust: Trust,
        find: Discovery,
        timeout: Duration,
        keep_authority: impl Fn(&[u8]) + Send + Sync + 'static,
    ) -> Result<Self, TrustError> {
        let tls = trust.client_config()?;
        let state = Mutex::new(State {
            roster: trust.roster()?.map(Arc::new),
            first_trust: trust.clone(),
            cluster_id: None,
            trust,
            new_authorities: Vec::new(),
            tls,
            endpoints: Vec::new(),
            cluster: None,
            is_registration_open: false,
            published: Vec::new(),
            voters: 0,
            token: None,
            owner: None,
            end_reason: None,
            displayed: Vec::new(),
        });
        let (search, keep_authority) = (Search::new(find), Box::new(keep_authority));
        let (distance, pulses) = (Distance::default(), watch::Sender::new(None));
        Ok(Self {
            inner: Arc::new(Inner {
                keep_authority,
                search,
                distance,
                state,
                resuming: Default::default(),
                pulses,
                key_news: Default::default(),
                timeout,
            }),
        })
    }

    /// Returns the cluster's description of itself, which is requested only once: its id, its size
    /// and its other managers. The managers' addresses are saved for the next start.
    pub async fn cluster(&self) -> Result<rest::Cluster, ManagerError> {
        if let Some(known) = self.state().cluster.clone() {
            return Ok(known);
        }
        let cluster = self.describe().await?.cluster;
        self.inner.search.remember(self.addresses()).await;
        Ok(cluster)
    }

    /// Requests the cluster's description again. Managers that joined since then can replace those
    /// that have left.
    pub async fn refresh_cluster(&self) -> Result<rest::Cluster, ManagerError> {
        let before = self.addresses().len();
        let cluster = self.describe().await?.cluster;
        if self.addresses().len() > before {
            self.inner.search.remember(self.addresses()).await;
        }
        Ok(cluster)
    }

    /// Learns the addresses of further managers, which also a manager without a leader names. Keeps
    /// nothing else, because the one that answers may have lost the data of this cluster.
    pub(crate) async fn learn_addresses(&self) -> Result<(), ManagerError> {
        let cluster: rest::Cluster = self.call(Self::read_call(&["cluster"])).await?;
        let is_own = self.state().cluster_id.map(hex::encode) == Some(cluster.cluster_id);
        if is_own && self.add_endpoints(&cluster.managers) {
            self.inner.search.remember(self.addresses()).await;
        }
        Ok(())
    }

    /// Records that the cluster has at least `at_least` voters. The number only rises: otherwise a
    /// single manager could claim to be the only one, and its answers would not be compared with
    /// any other. Numbers above 64 are treated as 64.
    pub fn expect_voters(&self, at_least: u32) {
        let mut state = self.state();
        state.voters = state.voters.max(at_least.min(MAX_ENDPOINTS as u32));
    }

    /// Returns the highest number of voters ever reported for the cluster, or 0 if none was
    /// reported.
    pub fn voters(&self) -> u32 {
        self.state().voters
    }

    /// Returns the number of managers that have to give the same answer: `k + 1` of `2k + 1`. They
    /// are counted by the ids that they claim, so one that lies can pass for several.
    pub fn majority(&self) -> usize {
        usize::try_from(self.voters() / 2 + 1).unwrap_or(usize::MAX)
    }

    /// Adds the session's token to all further authorized requests; `None` removes it.
    pub fn set_token(&self, token: Option<Secret>) {
        let mut state = self.state();
        (state.token, state.end_reason) = (token, None);
    }

    /// Returns the addresses known so far, the preferred one first.
    pub fn addresses(&self) -> Vec<String> {
        self.state().endpoints.iter().map(|endpoint| endpoint.address.clone()).collect()
    }

    fn read_call(path: &[&str]) -> Call {
        Call {
            method: Method::GET,
            path: path.iter().map(|&segment| segment.to_owned()).collect(),
            query: Vec::new(),
            token: None,
            body: None,
            key: None,
            is_final: false,
            timeout: READ_TIMEOUT,
        }
    }

    fn write_call<B: Serialize>(path: &str, body: &B) -> Result<Call, ManagerError> {
        let json = serde_json::to_vec(body).map_err(|e| ManagerError::Malformed(e.to_string()))?;
        let mut call = Self::read_call(&[path]);
        call.method = Method::POST;
        call.body = Some(Body::new(json));
        call.timeout = WRITE_TIMEOUT;
        Ok(call)
    }

    /// Adds the session's token to a request.
    fn authorized(&self, mut call: Call) -> Call {
        call.token = self.state().token.clone();
        call
    }

    /// Sends a request. If its session has expired or is lost, it is sent again in a new one.
    async fn call<T: DeserializeOwned + Send>(&self, call: Call) -> Result<T, ManagerError> {
        let answer = match self.send(&call).await {
            Err(AttemptError::SessionOver(reason, why)) => {
                self.send(&self.resume(&call, reason, why).await?).await
            }
            answer => answer,
        };
        if let Err(AttemptError::SessionOver(reason, _)) = &answer {
            self.state().end_reason = Some(*reason);
        }
        answer.map_err(AttemptError::into_inner)
    }

    /// Sends a request to one manager after the other until it is answered, no manager can answer
    /// it, or the time is up. When more than half of all managers that can be found turn out not to
    /// be managers, the call fails at once: the others could not answer either, and waiting would
    /// not change that.
    async fn send<T: DeserializeOwned + Send>(&self, call: &Call) -> Result<T, AttemptError> {
        let mut race = Race::new(call, self.inner.timeout);
        if let Break(Finish::Answered(endpoint, answer)) =
            Box::pin(self.ask_in_rounds(&mut race)).await
        {
            self.prefer(&endpoint);
            return answer;
        }
        let unasked = || {
            let why = with_proxy_note(&self.inner.search.problem());
            ManagerError::unavailable(Cause::NoAddress, why)
        };
        Err(AttemptError::Retryable(race.error(self.endpoints().len()).unwrap_or_else(unasked)))
    }

    async fn ask_in_rounds<'a, T: DeserializeOwned + Send + 'a>(
        &self,
        race: &mut Race<'a, T>,
    ) -> ControlFlow<Finish<T>> {
        let mut delay = MIN_RETRY_DELAY;
        loop {
            let endpoints = self.endpoints();
            for endpoint in &endpoints {
                race.ask(endpoint).await?;
            }
            let is_hopeless = race.hopeless(endpoints.len()).is_some();
            if race.during(self.discover_more(is_hopeless)).await? {
                continue;
            }
            if is_hopeless {
                return Break(Finish::GivenUp);
            }
            race.during(tokio::time::sleep(jittered(delay))).await?;
            delay = (delay * 2).min(MAX_RETRY_DELAY);
        }
    }

    /// Returns the calls that are no part of the API.
    #[doc(hidden)]
    pub fn internal(&self) -> ManagerInternals<'_> {
        ManagerInternals(self)
    }

    pub(crate) fn distance(&self) -> &Distance {
        &self.inner.distance
    }

    /// Runs the next stage of discovery, or all remaining stages. Returns true when a new manager
    /// was found.
    async fn discover_more(&self, run_all_stages: bool) -> bool {
        while let Some(found) = self.inner.search.next().await {
            if self.add_endpoints(&found) {
                return true;
            }
            if !run_all_stages {
                break;
            }
        }
        false
    }

    /// Returns the certificates of the trusted authorities, PEM; `None` if only a fingerprint is
    /// known.
    pub(crate) fn authorities(&self) -> Option<Vec<u8>> {
        match &self.state().trust {
            Trust::Authority(pem) => Some(pem.clone()),
            Trust::Fingerprint(_) => None,
        }
    }

    /// Returns the fingerprints of the trusted authorities.
    pub(crate) fn fingerprints(&self) -> Vec<String> {
        self.state().trust.fingerprints()
    }

    fn add_endpoints(&self, addresses: &[String]) -> bool {
        let mut state = self.state();
        let before = state.endpoints.len();
        for address in addresses {
            let known = state.endpoints.iter().any(|endpoint| endpoint.address == *address);
            if known || state.endpoints.len() >= MAX_ENDPOINTS {
                continue;
            }
            match Endpoint::new(address, &state.tls, self.distance()) {
                Some(endpoint) => state.endpoints.push(Arc::new(endpoint)),
                None => tracing::warn!(
                    target: LOG, address,
                    "ignoring an invalid server address; use HOST:PORT"
                ),
            }
        }
        state.endpoints.len() > before
    }

    /// Returns the node id of the manager at an endpoint, which is requested only once.
    async fn identify(&self, endpoint: &Arc<Endpoint>) -> Option<u64> {
        if let Some(&node) = endpoint.node_id.get() {
            return Some(node);
        }
        // A slow first lookup must not take a manager out of the comparison.
        let _ = tokio::time::timeout(FIRST_SIGN, raft_core_net::resolve(&endpoint.address)).await;
        let cluster: rest::Cluster = endpoint.attempt(&Self::read_call(&["cluster"])).await.ok()?;
        self.expect_voters(cluster.voters);
        self.add_endpoints(&cluster.managers);
        Some(*endpoint.node_id.get_or_init(|| cluster.node_id))
    }

    fn endpoints(&self) -> Vec<Arc<Endpoint>> {
        self.state().endpoints.clone()
    }

    /// Moves the manager that answered to the front.
    fn prefer(&self, endpoint: &Arc<Endpoint>) {
        let endpoints = &mut self.state().endpoints;
        if let Some(at) = endpoints.iter().position(|known| Arc::ptr_eq(known, endpoint)) {
            endpoints[..=at].rotate_right(1);
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        // No code panics while it holds this lock. Even if it did, the lists would still be valid.
        self.inner.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<'a> ManagerInternals<'a> {
    /// Returns the measured round trip to the managers.
    pub fn distance(self) -> &'a Distance {
        self.0.distance()
    }

    /// Returns the event for the authorities that became trusted since the last call, if any did.
    pub fn take_new_authorities(self) -> Option<ClientEvent> {
        let fingerprints = std::mem::take(&mut self.state().new_authorities);
        (!fingerprints.is_empty()).then_some(ClientEvent::AuthorityAdded { fingerprints })
    }
}

impl Deref for ManagerInternals<'_> {
    type Target = ManagerClient;

    fn deref(&self) -> &ManagerClient {
        self.0
    }
}

/// Returns a random delay between half of `delay` and all of it, so that clients do not retry in
/// step.
fn jittered(delay: Duration) -> Duration {
    let random = getrandom::u32().unwrap_or_default();
    delay / 2 + (delay / 2).mul_f64(f64::from(random) / f64::from(u32::MAX))
}

#[cfg(test)]
pub(crate) mod tests;
