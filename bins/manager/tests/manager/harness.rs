//! Managers on loopback addresses, each with its own directory, and clients that trust their
//! authority.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::ops::Deref;
use std::time::Duration;

use rustls::ClientConfig;
use serde_json::Value;
use telegraph_service::certs::SERVER_NAME;
use telegraph_service::internal::{Route, routes};
use telegraph_service::testing::{Plan, tls};
use telegraph_service::{Manager, ManagerConfig};
use telegraph_test_support::until;

/// Time limit for any step, even on a very busy machine.
pub(crate) const STEP_TIMEOUT: Duration = Duration::from_secs(300);

/// Time that outlasts a test. With such a lease, presence does not change by itself.
pub(crate) const LONG: Duration = Duration::from_secs(3600);

/// Environment for several managers, with ports and directories that are known before they start.
pub(crate) struct TestEnvironment(Plan);

impl Deref for TestEnvironment {
    type Target = Plan;

    fn deref(&self) -> &Plan {
        &self.0
    }
}

/// Running manager, with a client for it.
pub(crate) struct TestManager {
    pub(crate) manager: Manager,
    pub(crate) client: reqwest::Client,
    pub(crate) base: String,
}

impl TestEnvironment {
    /// Creates an environment for managers 1 to `count`. Users without heartbeats are offline after
    /// `lease`.
    pub(crate) fn new(count: u64, lease: Duration) -> Self {
        let mut plan = Plan::new(count, Ipv4Addr::LOCALHOST, tempfile::tempdir().unwrap()).unwrap();
        for config in &mut plan.configs {
            // A busy machine must not look like a failed leader, and some tests wait for an
            // election.
            config.node.heartbeat_interval = Duration::from_millis(200);
            config.node.election_timeout_min = Duration::from_millis(2000);
            config.node.election_timeout_max = Duration::from_millis(3500);
            config.node.quorum_loss_probe_interval = Duration::from_millis(7000);
            // Includes an election on a busy machine.
            config.consensus_deadline = Duration::from_secs(60);
            config.discovery_listen = Some((Ipv4Addr::LOCALHOST, 0).into());
            config.lease = lease;
        }
        Self(plan)
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = u64> + use<> {
        1..=self.configs.len() as u64
    }

    /// Returns the default configuration of manager `id`, which tests can change.
    pub(crate) fn config(&self, id: u64) -> ManagerConfig {
        self.configs[id as usize - 1].clone()
    }

    /// Starts a manager, without waiting until it is ready.
    pub(crate) async fn start(&self, id: u64) -> TestManager {
        self.start_with(self.config(id)).await
    }

    /// Starts a manager with the given configuration.
    pub(crate) async fn start_with(&self, config: ManagerConfig) -> TestManager {
        let manager = Box::pin(Manager::bind(config)).await.unwrap();
        let client = client(tls(self.authority.ca_pem(), None), manager.rest_addr());
        let base = format!("https://{SERVER_NAME}:{}", manager.rest_addr().port());
        TestManager { manager, client, base }
    }

    /// Starts all managers, and waits until each is ready.
    pub(crate) async fn start_all(&self) -> Vec<TestManager> {
        let mut all = Vec::new();
        for id in self.ids() {
            all.push(self.start(id).await);
        }
        for server in &all {
            server.wait_until_ready().await;
        }
        all
    }
}

/// Starts a single manager with a [`LONG`] lease, and waits until it is ready.
pub(crate) async fn alone() -> (TestEnvironment, TestManager) {
    alone_with(|_| {}).await
}

/// The same, with other settings.
pub(crate) async fn alone_with(
    change: impl FnOnce(&mut ManagerConfig),
) -> (TestEnvironment, TestManager) {
    let environment = TestEnvironment::new(1, LONG);
    let mut config = environment.config(1);
    change(&mut config);
    let server = Box::pin(environment.start_with(config)).await;
    server.wait_until_ready().await;
    (environment, server)
}

/// Returns the routes that the clients' port serves.
pub(crate) fn client_routes() -> Vec<&'static Route> {
    routes().iter().filter(|route| route.path != "/metrics").collect()
}

pub(crate) async fn shut_down(all: Vec<TestManager>) {
    for server in all {
        server.manager.shutdown().await.unwrap();
    }
}

/// Response of a manager.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct TestResponse {
    pub(crate) status: u16,
    pub(crate) content_type: String,
    pub(crate) body: Value,
}

impl TestResponse {
    /// Returns the kind of a problem; empty for a success.
    pub(crate) fn kind(&self) -> &str {
        self.body["type"].as_str().and_then(|kind| kind.strip_prefix("/problems/")).unwrap_or("")
    }

    /// Returns the message of a success. Panics if the request failed.
    pub(crate) fn message(&self) -> &Value {
        assert_eq!(self.status, 200, "{self:?}");
        &self.body["message"]
    }
}

/// Prints the status of the manager when a test fails.
impl Drop for TestManager {
    #[allow(clippy::print_stderr, reason = "the test runner shows it when the test fails")]
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{:?}", self.manager.node().status());
        }
    }
}

impl TestManager {
    pub(crate) async fn wait_until_ready(&self) {
        until("the manager is ready", async || {
            self.client.get(format!("{}/readyz", self.base)).send().await.unwrap().status() == 200
        })
        .await;
    }

    /// Sends a request, with a token and a JSON body if given.
    pub(crate) async fn send_request(
        &self,
        method: &str,
        path: &str,
        token: Option<&str>,
        body: Option<Value>,
    ) -> TestResponse {
        let method = method.parse().unwrap();
        let mut request = self.client.request(method, format!("{}{path}", self.base));
        if let Some(token) = token {
            request = request.bearer_auth(token);
        }
        if let Some(body) = body {
            request = request.json(&body);
        }
        read_response(request.send().await.unwrap()).await
    }

    pub(crate) fn node_id(&self) -> u64 {
        self.manager.node().status().node_id
    }

    /// Returns `true` if this manager shows a user as online.
    pub(crate) fn shows_online(&self, username: &str) -> bool {
        let account = self.manager.reader().account_by_name(&username.parse().unwrap()).unwrap();
        account.is_some_and(|account| account.is_online())
    }
}

pub(crate) async fn read_response(response: reqwest::Response) -> TestResponse {
    let status = response.status().as_u16();
    let content_type = response.headers().get("content-type");
    let content_type = content_type.map(|kind| kind.to_str().unwrap().to_owned());
    let text = response.text().await.unwrap();
    let body = serde_json::from_str(&text).unwrap_or(Value::String(text));
    TestResponse { status, content_type: content_type.unwrap_or_default(), body }
}

/// Returns the index of the leader, once all managers follow the same one.
pub(crate) async fn leader(all: &[TestManager]) -> usize {
    let mut found = None;
    until("all follow one leader", async || {
        let leaders: BTreeSet<_> = all.iter().map(|r| r.manager.node().status().leader).collect();
        let one = leaders.into_iter().collect::<Vec<_>>();
        let [Some(leader)] = one.as_slice() else { return false };
        found = all.iter().position(|server| server.node_id() == *leader);
        found.is_some()
    })
    .await;
    found.unwrap()
}

/// Creates a client of the manager at `address`.
pub(crate) fn client(tls: ClientConfig, address: SocketAddr) -> reqwest::Client {
    reqwest::Client::builder()
        .tls_backend_preconfigured(tls)
        .resolve(SERVER_NAME, address)
        .timeout(STEP_TIMEOUT)
        .no_proxy()
        .build()
        .unwrap()
}

/// Waits until all managers have applied the same entries and hold the same state.
pub(crate) async fn until_digests_agree(all: &[TestManager]) {
    until("all managers hold the same state", async || {
        let states: Vec<_> = all
            .iter()
            .map(|server| {
                let reader = server.manager.reader();
                (reader.position(), reader.digest().unwrap())
            })
            .collect();
        states.windows(2).all(|pair| pair[0] == pair[1])
    })
    .await;
}
