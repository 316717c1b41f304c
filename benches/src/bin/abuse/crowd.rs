//! Very many users who are online: their backup, and their renewals.

use std::net::SocketAddr;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::time::{Duration, SystemTime};

use anyhow::anyhow;
use bytes::Bytes;
use http::Method;
use hyper_util::rt::TokioIo;
use identity_store::IdentityStore;
use raft_core::error::MachineError;
use raft_core::membership::cluster_id;
use raft_core::offline::backup::backup_newest_snapshot;
use raft_core::offline::identity::identity;
use raft_core::{Config, NodeBuilder};
use telegraph_benches::{Cluster, Plan, Population};
use telegraph_proto::identity::manager_service_client::ManagerServiceClient;
use telegraph_proto::identity::{RenewRequest, Renewal};
use telegraph_proto::rest::{Base64, ReconnectRequest};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};
use tonic::transport::{Channel, Endpoint};

use crate::https::{Caller, Connection, json};
use crate::system::System;

/// Time between two renewals of a user: a third of the lease.
pub(crate) const INTERVAL: Duration = Duration::from_secs(30);
/// Time between two batches: four followers send four a second each.
const BATCH_PAUSE: Duration = Duration::from_micros(62_500);
/// Age at which a backup is made anew, well before managers would extend its sessions.
const BACKUP_LIFETIME: Duration = Duration::from_secs(7 * 24 * 3600);
/// Maximum number of requests that wait for their answers.
pub(crate) const SENDERS: usize = 1000;
/// Time between two requests.
const REQUEST_PAUSE: Duration = Duration::from_micros(100);

/// Returns a backup in which `users` users are logged in and online. It is kept for the next run.
pub(crate) async fn backup(directory: &Path, users: u64) -> anyhow::Result<PathBuf> {
    let file = directory.join(format!("online-{users}.backup"));
    match file.metadata().and_then(|it| it.modified()) {
        Ok(made) if made + BACKUP_LIFETIME > SystemTime::now() => return Ok(file),
        Ok(_) => std::fs::remove_file(&file)?,
        Err(_) => {}
    }
    let data_dir = std::cell::RefCell::new(PathBuf::new());
    let start = async |config: Config, services| {
        let id = *cluster_id(&config.members).as_bytes();
        let (mut store, _) =
            IdentityStore::in_memory(Arc::default(), id).map_err(MachineError::new)?;
        Population::of(id).settle_online(&mut store, users).map_err(MachineError::new)?;
        data_dir.replace(config.data_dir.clone());
        NodeBuilder::from(config).services(services).start_on_disk(store).await
    };
    let plan = Plan { members: 1, snapshots: false, ..Plan::default() };
    let cluster = Box::pin(Cluster::start_with(directory, plan, start)).await;
    let cluster = cluster.map_err(|error| anyhow!("{error}"))?;
    // Refused by the store, but a snapshot needs an entry to contain.
    cluster.leader().propose(Bytes::new(), INTERVAL).await?;
    cluster.leader().take_snapshot().await?;
    let term = cluster.leader().status().term;
    backup_newest_snapshot(&data_dir.take(), term, &file, &mut |_, _| {})?;
    cluster.shutdown().await;
    Ok(file)
}

/// Sends batches of renewals to the leader, in the name of a follower. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Batches {
    leader: ManagerServiceClient<Channel>,
    empty: RenewRequest,
    accounts: Arc<[[u8; 32]]>,
    /// Users that [`Batches::renew`] leaves out.
    pub(crate) silent: Arc<Mutex<Range<u64>>>,
    /// Number of renewals that the leader has accepted.
    pub(crate) accepted: Arc<AtomicU64>,
}

impl Batches {
    /// Connects to the leader. `accounts` are the ids of all users.
    pub(crate) async fn connect(
        system: &System,
        leader: usize,
        accounts: Vec<[u8; 32]>,
    ) -> anyhow::Result<Batches> {
        let follower = identity(&system.data_dir((leader + 1) % system.addresses.len()))?;
        let empty = RenewRequest {
            cluster_id: follower.cluster_id.as_bytes().into(),
            from_node_id: follower.node_id,
            from_incarnation: follower.incarnation.into(),
            renewals: Vec::new(),
        };
        let (caller, to) = (system.caller_with_certificate()?, system.addresses[leader].raft);
        let connector = tower::service_fn(move |_| {
            let caller = caller.clone();
            async move { caller.shake_hands(to).await.map(TokioIo::new) }
        });
        let channel =
            Endpoint::from_static("http://leader").connect_with_connector(connector).await?;
        let (leader, accounts) = (ManagerServiceClient::new(channel), accounts.into());
        Ok(Batches { leader, empty, accounts, silent: Arc::default(), accepted: Arc::default() })
    }

    /// Renews the lease of each user once in every interval, without end.
    pub(crate) async fn renew(self) {
        loop {
            let silent = || self.silent.lock().map_or(0..0, |silent| silent.clone());
            self.send(0..self.accounts.len() as u64, INTERVAL, 0, silent).await;
        }
    }

    /// Sends one update for each of `users`, evenly over `time`: a renewal, or else the end of the
    /// presence with that version.
    pub(crate) async fn send(
        &self,
        users: Range<u64>,
        time: Duration,
        ended_presence_version: u64,
        silent: impl Fn() -> Range<u64>,
    ) {
        let batches = time.div_duration_f64(BATCH_PAUSE) as u64;
        let boundary = |batch: u64| users.start + (users.end - users.start) * batch / batches;
        let (began, mut leader) = (Instant::now(), self.leader.clone());
        for batch in 0..batches {
            let silent = silent();
            let users = (boundary(batch)..boundary(batch + 1)).filter(|it| !silent.contains(it));
            let renewal = |user: u64| Renewal {
                account_id: self.accounts[user as usize].into(),
                age_ms: 0,
                ended_presence_version,
            };
            let renewals: Vec<Renewal> = users.map(renewal).collect();
            let count = renewals.len() as u64;
            let reply = leader.renew(RenewRequest { renewals, ..self.empty.clone() }).await;
            if reply.is_ok_and(|reply| reply.get_ref().accepted) {
                self.accepted.fetch_add(count, Relaxed);
            }
            sleep_until(began + BATCH_PAUSE.mul_f64((batch + 1) as f64)).await;
        }
    }
}

/// Opens connections evenly to all servers. `count` is a multiple of their number.
pub(crate) async fn connections(
    caller: &Caller,
    servers: &[SocketAddr],
    count: usize,
) -> anyhow::Result<Vec<Connection>> {
    let mut connections = Vec::new();
    for address in servers.iter().cycle().take(count) {
        connections.push(caller.connect(*address).await?);
    }
    Ok(connections)
}

/// Method, path and body of a request.
pub(crate) type Request = (Method, String, Bytes);

/// Returns a user's heartbeat.
pub(crate) fn heartbeat(user: u64) -> Request {
    (Method::POST, "/heartbeat".into(), format!("{{\"username\":\"person-{user}\"}}").into())
}

/// Returns a user's first announcement of an address, which a client sends when it starts.
pub(crate) fn announcement(population: Population, user: u64) -> Request {
    let address_statement = Base64::statement(&population.address(user, "192.0.2.1:7000"));
    let body = json(&ReconnectRequest { port: 7000, address_statement });
    (Method::PUT, format!("/users/reconnect/192.0.2.1/person-{user}"), body)
}

/// Sends a request for each of the first `users` users, 10,000 a second unless the answers take
/// longer. A user always asks the same manager. Returns the number of successful ones.
pub(crate) async fn ask(
    connections: &[Connection],
    users: u64,
    request: impl Fn(u64) -> Request + Copy + Send + 'static,
) -> u64 {
    let (began, mut load) = (Instant::now(), JoinSet::new());
    for (first, connection) in (0..).zip(connections.iter().cycle().take(SENDERS).cloned()) {
        load.spawn(async move {
            let mut answered = 0;
            for user in (first..users).step_by(SENDERS) {
                sleep_until(began + REQUEST_PAUSE.mul_f64(user as f64)).await;
                let ((method, path, body), token) = (request(user), Population::token(user));
                let reply = connection.send(method, &path, Some(&token), body).await;
                answered += u64::from(reply.is_ok_and(|(status, _)| status.is_success()));
            }
            answered
        });
    }
    load.join_all().await.into_iter().sum()
}
