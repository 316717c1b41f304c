//! Tests with a gateway between client and manager that delays bytes, or forgets connections.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use telegraph_sdk::client::Client;
use telegraph_sdk::options::Options;
use telegraph_sdk::session::SessionState;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, mpsc};
use tokio::time::{Instant, sleep, sleep_until};

use crate::harness::{PASSWORD, Site, anywhere, name, password};

/// Default lease of a manager.
const LEASE: Duration = Duration::from_secs(15);

/// Site behind a gateway.
struct Remote {
    site: Site,
    /// Options for a client beside the manager.
    near: Options,
    /// Makes the gateway ignore the connections that it has.
    forget: Arc<Notify>,
}

impl Remote {
    async fn at(round_trip: Duration) -> Self {
        let listener = TcpListener::bind(anywhere()).await.unwrap();
        let mut site = Site::at(Ipv4Addr::LOCALHOST, LEASE);
        let (near, forget) = (site.options("near"), Arc::new(Notify::new()));
        let (target, forgotten) = (site.put_behind(listener.local_addr().unwrap()), forget.clone());
        tokio::spawn(async move {
            while let Ok((mut caller, _)) = listener.accept().await {
                let forgotten = forgotten.clone();
                tokio::spawn(async move {
                    // The handshake of TCP.
                    sleep(round_trip).await;
                    let Ok(mut called) = TcpStream::connect(target).await else { return };
                    let (near, far, delay) = (caller.split(), called.split(), round_trip / 2);
                    tokio::select! {
                        () = carry(near.0, far.1, delay) => {}
                        () = carry(far.0, near.1, delay) => {}
                        () = forgotten.notified() => std::future::pending().await,
                    }
                });
            }
        });
        Self { site, near, forget }
    }

    /// Returns a client beside the manager, once it sees alice online.
    async fn observer(&self) -> Client {
        let client = Client::open(self.near.clone()).unwrap();
        client.register(&name("near"), &password(PASSWORD)).await.unwrap();
        client.login(None, &password(PASSWORD)).await.unwrap();
        self.site.peers(&client, &["alice"]).await;
        client
    }
}

async fn carry(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>, delay: Duration) {
    let (sender, mut queue) = mpsc::unbounded_channel();
    let take = async move {
        let mut bytes = vec![0; 64 << 10];
        while let Ok(count @ 1..) = from.read(&mut bytes).await {
            let _ = sender.send((Instant::now() + delay, bytes[..count].to_vec()));
        }
    };
    let give = async {
        while let Some((due, bytes)) = queue.recv().await {
            sleep_until(due).await;
            let _ = to.write_all(&bytes).await;
        }
    };
    tokio::join!(take, give);
}

/// Asserts that alice is online throughout more than a lease.
async fn stays_online(observer: &Client) {
    let end = Instant::now() + LEASE + LEASE / 6;
    while Instant::now() < end {
        assert_eq!(observer.peers().await.unwrap().len(), 1);
        sleep(Duration::from_millis(250)).await;
    }
}

async fn at_two_seconds() {
    let remote = Remote::at(Duration::from_secs(2)).await;
    let _manager = remote.site.manager().await;
    let options = Options { timeout: Options::new("").timeout, ..remote.site.options("alice") };
    let alice = Client::open(options).unwrap();
    alice.register(&name("alice"), &password(PASSWORD)).await.unwrap();
    alice.login(None, &password(PASSWORD)).await.unwrap();
    let mut events = alice.events();
    alice.go_online(anywhere(), None).await.unwrap();
    let observer = remote.observer().await;
    let (who, ()) = tokio::join!(alice.whoami_confirmed(), stays_online(&observer));
    assert!(matches!(who.unwrap().session, SessionState::Live { .. }));
    assert_eq!(events.try_recv().ok(), None);
}

async fn with_a_forgotten_connection() {
    let remote = Remote::at(Duration::ZERO).await;
    let _manager = remote.site.manager().await;
    let _alice = remote.site.online("alice").await;
    let observer = remote.observer().await;
    remote.forget.notify_waiters();
    stays_online(&observer).await;
}

/// Both cases mostly wait, so they share one test.
#[tokio::test(flavor = "multi_thread")]
async fn a_client_stays_online_at_a_round_trip_of_two_seconds_and_past_a_dead_connection() {
    tokio::join!(Box::pin(at_two_seconds()), Box::pin(with_a_forgotten_connection()));
}
