//! TCP proxy that records the data sent by callers. It can cut connections and drop answers.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;

pub(crate) struct Proxy {
    pub(crate) address: SocketAddr,
    wire: Arc<Wire>,
}

struct Wire {
    target: Mutex<SocketAddr>,
    /// Data sent by callers, with one entry for each connection.
    recorded: Mutex<Vec<Vec<u8>>>,
    drops_answers: AtomicBool,
    /// Bytes a second in each direction; 0 for no limit.
    rate: AtomicU32,
    cut: Notify,
}

impl Proxy {
    pub(crate) async fn to(target: SocketAddr) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let wire = Arc::new(Wire {
            target: Mutex::new(target),
            recorded: Mutex::default(),
            drops_answers: AtomicBool::new(false),
            rate: AtomicU32::new(0),
            cut: Notify::new(),
        });
        let shared = wire.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(shared.clone().pass(stream));
            }
        });
        Self { address, wire }
    }

    pub(crate) fn redirect_to(&self, target: SocketAddr) {
        *self.wire.target.lock().unwrap() = target;
    }

    /// Sets whether answers to callers are dropped.
    pub(crate) fn drop_answers(&self, is_dropping: bool) {
        self.wire.drops_answers.store(is_dropping, Ordering::SeqCst);
    }

    pub(crate) fn limit(&self, bytes_a_second: u32) {
        self.wire.rate.store(bytes_a_second, Ordering::SeqCst);
    }

    /// Cuts all connections.
    pub(crate) fn cut(&self) {
        self.wire.cut.notify_waiters();
    }

    pub(crate) fn recorded(&self) -> Vec<Vec<u8>> {
        self.wire.recorded.lock().unwrap().clone()
    }
}

impl Wire {
    async fn carry(&self, bytes: usize) {
        if let Some(time) =
            Duration::from_secs(bytes as u64).checked_div(self.rate.load(Ordering::SeqCst))
        {
            tokio::time::sleep(time).await;
        }
    }

    async fn pass(self: Arc<Self>, caller: TcpStream) {
        let target = *self.target.lock().unwrap();
        let Ok(called) = TcpStream::connect(target).await else { return };
        let at = {
            let mut recorded = self.recorded.lock().unwrap();
            recorded.push(Vec::new());
            recorded.len() - 1
        };
        let (mut from_caller, mut to_caller) = caller.into_split();
        let (mut from_called, mut to_called) = called.into_split();
        let forth = async {
            let mut bytes = vec![0; 16 * 1024];
            while let Ok(count @ 1..) = from_caller.read(&mut bytes).await {
                self.recorded.lock().unwrap()[at].extend_from_slice(&bytes[..count]);
                self.carry(count).await;
                if to_called.write_all(&bytes[..count]).await.is_err() {
                    break;
                }
            }
            let _ = to_called.shutdown().await;
        };
        let back = async {
            let mut bytes = vec![0; 16 * 1024];
            while let Ok(count @ 1..) = from_called.read(&mut bytes).await {
                if self.drops_answers.load(Ordering::SeqCst) {
                    continue;
                }
                self.carry(count).await;
                if to_caller.write_all(&bytes[..count]).await.is_err() {
                    break;
                }
            }
            let _ = to_caller.shutdown().await;
        };
        tokio::select! {
            () = self.cut.notified() => {}
            () = async { tokio::join!(forth, back); } => {}
        }
    }
}
