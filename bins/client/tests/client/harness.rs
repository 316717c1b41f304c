//! Test environment: a real manager on loopback, and clients with their own profiles.

use std::net::{Ipv4Addr, SocketAddr};
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use telegraph_proto::account::Username;
use telegraph_proto::rest::Peer;
use telegraph_sdk::client::Client;
use telegraph_sdk::options::Options;
use telegraph_sdk::password::Password;
use telegraph_sdk::trust::Trust;
use telegraph_service::testing::{Plan, files_below};
use telegraph_service::{Manager, ManagerConfig};

/// Timeout that is longer than any operation takes, even on a busy machine.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(300);

/// Password of all accounts in these tests.
pub(crate) const PASSWORD: &str = "correct horse canary";

/// Manager, and a directory for profiles.
pub(crate) struct Site(Plan);

impl Deref for Site {
    type Target = Plan;

    fn deref(&self) -> &Plan {
        &self.0
    }
}

impl Site {
    pub(crate) fn new() -> Self {
        Self::at(Ipv4Addr::LOCALHOST, Duration::from_secs(3))
    }

    /// Creates a site and starts its manager. On a runtime with several threads, the manager goes
    /// on while the body of the test blocks.
    pub(crate) async fn running() -> (Self, Manager) {
        let site = Self::new();
        let manager = site.manager().await;
        (site, manager)
    }

    /// Creates a site with a manager at `ip`. It considers a client offline after `lease` without a
    /// heartbeat.
    pub(crate) fn at(ip: Ipv4Addr, lease: Duration) -> Self {
        let mut site = Self(Plan::new(1, ip, tempfile::tempdir().unwrap()).unwrap());
        site.config().lease = lease;
        site
    }

    /// Returns the configuration with which the manager starts next.
    pub(crate) fn config(&mut self) -> &mut ManagerConfig {
        &mut self.0.configs[0]
    }

    /// Starts the manager, again or for the first time.
    pub(crate) async fn manager(&self) -> Manager {
        Box::pin(Manager::bind(self.configs[0].clone())).await.unwrap()
    }

    /// Makes `gateway` the only address that clients learn. Returns that of the manager itself.
    pub(crate) fn put_behind(&mut self, gateway: SocketAddr) -> SocketAddr {
        self.config().node.members[0].service_address = gateway.to_string();
        self.config().rest_listen
    }

    pub(crate) fn profile(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    pub(crate) fn rest_address(&self) -> &str {
        &self.configs[0].node.members[0].service_address
    }

    /// Returns the address for calls between managers.
    pub(crate) fn raft_address(&self) -> &str {
        &self.configs[0].node.members[0].address
    }

    /// Returns the fingerprint of the authority's certificate.
    pub(crate) fn fingerprint(&self) -> String {
        telegraph_service::certs::fingerprint(self.authority.ca_pem()).unwrap()
    }

    /// Writes the authority's certificate to a file for programs, and returns its path.
    pub(crate) fn ca_file(&self) -> PathBuf {
        self.file("ca.pem", self.authority.ca_pem())
    }

    pub(crate) fn file(&self, name: &str, bytes: &[u8]) -> PathBuf {
        let path = self.directory.path().join(name);
        std::fs::write(&path, bytes).unwrap();
        path
    }

    pub(crate) fn options(&self, profile: &str) -> Options {
        Options {
            managers: vec![self.rest_address().into()],
            trust: Some(Trust::Authority(self.authority.ca_pem().to_vec())),
            timeout: TIMEOUT,
            first_retry: Duration::from_millis(50),
            max_retry: Duration::from_millis(500),
            accept_all: true,
            ..Options::new(self.profile(profile))
        }
    }

    pub(crate) fn client(&self, profile: &str) -> Client {
        Client::open(self.options(profile)).unwrap()
    }

    /// Returns a client that is registered and logged in. Its profile and its username are `who`.
    pub(crate) async fn person(&self, who: &str) -> Client {
        let client = self.client(who);
        client.register(&name(who), &password(PASSWORD)).await.unwrap();
        client.login(None, &password(PASSWORD)).await.unwrap();
        client
    }

    /// Waits until exactly these users are online, and returns them. On a busy machine, a lease may
    /// run out before it is renewed.
    pub(crate) async fn peers(&self, of: &Client, names: &[&str]) -> Vec<Peer> {
        let end = Instant::now() + TIMEOUT;
        loop {
            let peers = of.peers().await.unwrap();
            if peers.iter().map(|peer| peer.username.as_str()).eq(names.iter().copied()) {
                return peers;
            }
            assert!(Instant::now() < end, "{names:?} are not online, but {peers:?}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Returns a client like [`Site::person`], which is also online.
    pub(crate) async fn online(&self, who: &str) -> Client {
        let client = self.person(who).await;
        client.go_online(anywhere(), None).await.unwrap();
        client
    }
}

pub(crate) fn anywhere() -> SocketAddr {
    (Ipv4Addr::LOCALHOST, 0).into()
}

pub(crate) fn name(text: &str) -> Username {
    Username::parse(text).unwrap()
}

pub(crate) fn password(text: &str) -> Password {
    Password::new(text).unwrap()
}

/// Returns a file below `directory` that contains `needle`, if there is one.
pub(crate) fn contains(directory: &Path, needle: &[u8]) -> Option<PathBuf> {
    let has_it = |bytes: Vec<u8>| bytes.windows(needle.len()).any(|window| window == needle);
    files_below(directory).into_iter().find(|file| std::fs::read(file).is_ok_and(has_it))
}
