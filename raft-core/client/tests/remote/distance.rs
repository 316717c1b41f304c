//! A client with default settings behind a link that is slow, or forgets its connections.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use raft_core_client::{Client, ClientConfig, Tls};
use raft_core_net::discovery::Discovery;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

use crate::real_member::{TIMEOUT, single_node};
use crate::tls::credentials;

#[derive(Default)]
struct Link {
    one_way: Duration,
    connections: AtomicUsize,
    /// Connections below this number stay open and carry nothing.
    forgotten: AtomicUsize,
}

impl Link {
    async fn client(self: Arc<Link>, member: SocketAddr, tls: Tls) -> Client {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let discovery = Discovery::fixed([listener.local_addr().unwrap().to_string()]);
        tokio::spawn(async move {
            while let Ok((near, _)) = listener.accept().await {
                let number = self.connections.fetch_add(1, Ordering::SeqCst);
                let near = near.into_split();
                let far = TcpStream::connect(member).await.unwrap().into_split();
                tokio::spawn(Arc::clone(&self).carry(number, near.0, far.1));
                tokio::spawn(Arc::clone(&self).carry(number, far.0, near.1));
            }
        });
        let config = ClientConfig { discovery, tls: Some(tls), ..ClientConfig::default() };
        Client::connect(config, Duration::from_secs(60)).await.unwrap()
    }

    async fn carry(
        self: Arc<Link>,
        number: usize,
        mut from: OwnedReadHalf,
        mut to: OwnedWriteHalf,
    ) {
        let (one_way, (sent, mut arriving)) = (self.one_way, mpsc::unbounded_channel());
        tokio::spawn(async move {
            let mut bytes = vec![0; 1 << 16];
            while let Ok(length @ 1..) = from.read(&mut bytes).await {
                let _ = sent.send((Instant::now() + one_way, bytes[..length].to_vec()));
            }
        });
        while let Some((due, bytes)) = arriving.recv().await {
            sleep_until(due).await;
            if number < self.forgotten.load(Ordering::SeqCst) {
                return to.forget();
            }
            let _ = to.write_all(&bytes).await;
        }
    }
}

#[tokio::test]
async fn one_connection_serves_a_client_at_a_round_trip_of_two_seconds() {
    let (directory, tls) = (tempfile::tempdir().unwrap(), credentials());
    let node = single_node(directory.path(), &tls).await;
    let link = Arc::new(Link { one_way: Duration::from_secs(1), ..Link::default() });
    let client = Arc::clone(&link).client(node.local_addr(), tls).await;
    client.read_index(Duration::from_millis(10)).await.unwrap_err();
    let applied = client.propose_once("key", "far", TIMEOUT).await.unwrap();
    assert!(applied.reply == "far" && !applied.replayed);
    assert!(client.read_index(TIMEOUT).await.unwrap() >= applied.position);
    assert_eq!(link.connections.load(Ordering::SeqCst), 1);
    node.halt().await;
}

#[tokio::test]
async fn a_forgotten_connection_is_replaced_within_the_call() {
    let (directory, tls) = (tempfile::tempdir().unwrap(), credentials());
    let node = single_node(directory.path(), &tls).await;
    let link = Arc::new(Link::default());
    let writer = Arc::clone(&link).client(node.local_addr(), tls.clone()).await;
    let reader = Arc::clone(&link).client(node.local_addr(), tls).await;
    let before = writer.propose("before", TIMEOUT).await.unwrap();
    link.forgotten.store(link.connections.load(Ordering::SeqCst), Ordering::SeqCst);
    let patience = Duration::from_secs(15);
    let (written, read) =
        tokio::join!(writer.propose_once("key", "after", patience), reader.read_index(patience));
    assert_eq!(written.unwrap().reply, "after");
    assert!(read.unwrap() >= before.position);
    node.halt().await;
}
