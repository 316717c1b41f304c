//! A relay and its people, who have numbers.

use std::sync::Arc;
use std::time::{Duration, Instant};

use telegraph_circuit::{Access, Circuit, Client, Line, Pass, RelayKey, frame};
use telegraph_proto::account::{AccountId, DeviceId};
use telegraph_proto::relay::hello::Purpose;
use telegraph_proto::relay::{Hello, OpenLine, Outcome, Verdict};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};
use tokio_rustls::TlsConnector;

use crate::config::RelayConfig;
use crate::server::Relay;

pub(super) const LINE: Option<Purpose> = Some(Purpose::Line(OpenLine {}));
/// Shorter than the silence after which the relay closes any line or circuit.
const PATIENCE: Duration = Duration::from_secs(50);

/// Returns a person's key; 0 is the relays'.
pub(super) fn key(person: u8) -> RelayKey {
    RelayKey::from_secret(&[person; 32])
}

pub(super) fn id(person: u8) -> AccountId {
    key(person).public_key().account_id()
}

pub(super) fn pass(person: u8) -> Pass {
    Pass::new(id(person), DeviceId::new([1; 16]), 10, u64::MAX)
}

pub(super) fn client(person: u8, pass: &Pass, relays: Vec<String>) -> Client {
    let access = Access::new(relays, key(0).public_key().as_bytes(), key(0).issue(pass));
    Client::new(&key(person).identity().unwrap(), access.unwrap()).unwrap()
}

pub(super) struct Site {
    pub(super) relay: Relay,
    pub(super) address: String,
    /// Keeps the port from others while the relay is down.
    _port: TcpSocket,
}

impl Site {
    pub(super) fn start(change: impl FnOnce(&mut RelayConfig)) -> Self {
        let port = socket(1);
        let mut config = RelayConfig::at(port.local_addr().unwrap());
        change(&mut config);
        let relay = Relay::bind(config, &key(0)).unwrap();
        Self { address: relay.local_addr().to_string(), relay, _port: port }
    }

    pub(super) fn client(&self, person: u8) -> Client {
        client(person, &pass(person), vec![self.address.clone()])
    }

    pub(super) async fn line(&self, person: u8) -> Line {
        self.client(person).line(&self.address).await.unwrap()
    }

    pub(super) async fn circuit(&self, caller: u8, callee: u8) -> (Circuit, Circuit) {
        join(&self.client(caller), &self.client(callee), &mut self.line(callee).await).await
    }

    /// Connects from `127.0.0.host`.
    pub(super) async fn connect(&self, host: u8) -> TcpStream {
        socket(host).connect(self.relay.local_addr()).await.unwrap()
    }

    /// Sends any hello, from the person's own address.
    pub(super) async fn hello(
        &self,
        person: u8,
        pass: Vec<u8>,
        purpose: Option<Purpose>,
    ) -> (Outcome, Circuit) {
        let tls = key(person).identity().unwrap().client(&key(0).public_key(), frame::ALPN);
        let (tls, name) =
            (TlsConnector::from(Arc::new(tls.unwrap())), self.relay.local_addr().ip());
        let mut stream =
            Box::new(tls.connect(name.into(), self.connect(person).await).await.unwrap());
        frame::write(&mut stream, &Hello { pass, purpose }).await.unwrap();
        (frame::read::<Verdict>(&mut stream).await.unwrap().outcome(), stream)
    }

    pub(super) fn metric(&self, name: &str) -> u64 {
        let (page, name) = (self.relay.metrics(), format!("telegraph_relay_{name} "));
        page.lines().find_map(|line| line.strip_prefix(&name)).unwrap().parse().unwrap()
    }

    pub(super) fn refused(&self, reason: &str) -> u64 {
        self.metric(&format!("refused_total{{reason=\"{reason}\"}}"))
    }

    pub(super) async fn reaches(&self, name: &str, value: u64) {
        let begun = Instant::now();
        while self.metric(name) != value {
            assert!(begun.elapsed() < PATIENCE, "{name} is {}, not {value}", self.metric(name));
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
    }
}

fn socket(host: u8) -> TcpSocket {
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_reuseaddr(true).unwrap();
    socket.bind(([127, 0, 0, host], 0).into()).unwrap();
    socket
}

pub(super) async fn join(caller: &Client, callee: &Client, line: &mut Line) -> (Circuit, Circuit) {
    let callee_id = callee.access().account_id();
    let answering = async { callee.answer(line.ring().await?).await };
    tokio::try_join!(caller.call(&callee_id), answering).unwrap()
}

/// Sends bytes through a circuit, and checks them at its other end.
pub(super) async fn carry(from: &mut Circuit, to: &mut Circuit, count: usize) {
    let sent: Vec<u8> = (0..count).map(|index| (index % 251) as u8).collect();
    let mut received = vec![0; count];
    let sending = async { from.write_all(&sent).await.and(from.flush().await) };
    tokio::try_join!(sending, to.read_exact(&mut received)).unwrap();
    assert!(sent == received);
}

pub(super) async fn assert_closed(mut stream: impl AsyncRead + Unpin) {
    let mut rest = Vec::new();
    assert!(tokio::time::timeout(PATIENCE, stream.read_to_end(&mut rest)).await.is_ok());
}

/// Lets time pass at once, for relay and clients.
pub(super) async fn skip(seconds: u64) {
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(seconds)).await;
    tokio::time::resume();
}
