//! Connections of one account to the relays.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::select;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use telegraph_proto::account::AccountId;
use telegraph_proto::relay::hello::Purpose;
use telegraph_proto::relay::{Hello, OpenLine, Verdict};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::access::Access;
use crate::error::{Error, accepted};
use crate::frame::{self, ALPN, RING_TIMEOUT};
use crate::line::{Line, LineEvent, Ring};
use crate::proxy::Proxy;
use crate::tls::{Identity, is_wrong_key};

/// Time until a verdict: a ring, and a lookup and three round trips of 2 s.
const OPEN_TIMEOUT: Duration = RING_TIMEOUT.saturating_add(Duration::from_secs(8));
/// Head start of the first home: enough for most calls, so that few open two circuits.
const HEAD_START: Duration = Duration::from_secs(1);
/// First pause before a line is dialled again, in which a relay can restart.
const FIRST_PAUSE: Duration = Duration::from_millis(250);
/// Longest such pause. A full relay's clients then make about 700 attempts a second.
const LONGEST_PAUSE: Duration = Duration::from_secs(15);
/// Longest pause after lines that end soon, as when two copies of a profile take them in turn.
const UNSTEADY_PAUSE: Duration = Duration::from_secs(4);

/// Byte stream to another account. It ends when the caller closes it, or after 90 s of silence.
pub type Circuit = Box<TlsStream<TcpStream>>;

/// Client of the relays for one pass; cheap to clone.
#[derive(Debug, Clone)]
pub struct Client {
    tls: Arc<ClientConfig>,
    access: Arc<Access>,
}

impl Client {
    /// Creates a client without connecting. Fails only by a bug.
    pub fn new(identity: &Identity, access: Access) -> Result<Self, Error> {
        let tls = identity.client(&access.key, ALPN).map_err(io::Error::other)?;
        Ok(Self { tls: Arc::new(tls), access: Arc::new(access) })
    }

    /// Relays and pass of this client.
    pub fn access(&self) -> &Access {
        &self.access
    }

    /// Returns the relays at which others call this account.
    pub fn homes(&self) -> Vec<String> {
        self.access.homes(&self.access.account_id())
    }

    /// Opens a circuit through one of the callee's homes, or fails within 14 s. If both fail, a
    /// relay's refusal is returned in preference to [`Error::Unreachable`].
    pub async fn call(&self, callee: &AccountId) -> Result<Circuit, Error> {
        let homes = self.access.homes(callee);
        let call = |home: usize| self.open(&homes[home], Purpose::Call(callee.as_bytes().to_vec()));
        let mut first = pin!(call(0));
        if homes.len() == 1 {
            return first.await;
        }
        let second = pin!(call(1));
        let (outcome, other) = match timeout(HEAD_START, &mut first).await {
            Ok(outcome) => (outcome, second),
            Err(_) => select(first, second).await.into_inner(),
        };
        match outcome {
            Ok(circuit) => Ok(circuit),
            Err(Error::Unreachable(_)) => other.await,
            Err(refusal) => other.await.map_err(|_| refusal),
        }
    }

    /// Accepts a call. Fails with [`Error::Away`] if the ring has lapsed.
    pub async fn answer(&self, ring: Ring) -> Result<Circuit, Error> {
        self.open(&ring.relay, Purpose::Answer(ring.ticket)).await
    }

    /// Opens a line, which ends this account's earlier one at that relay. Fails within 13 s.
    pub async fn line(&self, home: &str) -> Result<Line, Error> {
        let stream = self.open(home, Purpose::Line(OpenLine {})).await?;
        Ok(Line { stream, relay: home.to_owned() })
    }

    /// Keeps a line open until the future is dropped. `report` must not block.
    pub async fn keep_line(&self, home: &str, mut report: impl FnMut(LineEvent)) {
        let mut pause = FIRST_PAUSE;
        loop {
            let error = match self.line(home).await {
                Err(error) => error,
                Ok(mut line) => {
                    let opened = Instant::now();
                    report(LineEvent::Up);
                    let error = loop {
                        match line.ring().await {
                            Ok(ring) => report(LineEvent::Ring(ring)),
                            Err(error) => break error,
                        }
                    };
                    let has_lasted = opened.elapsed() > LONGEST_PAUSE;
                    pause = if has_lasted { FIRST_PAUSE } else { pause.min(UNSTEADY_PAUSE) };
                    error
                }
            };
            report(LineEvent::Down(error));
            // Spreads the clients of a relay that has restarted.
            let percent = 50 + getrandom::u32().unwrap_or_default() % 51;
            sleep(pause * percent / 100).await;
            pause = LONGEST_PAUSE.min(pause * 2);
        }
    }

    async fn open(&self, relay: &str, purpose: Purpose) -> Result<Circuit, Error> {
        // Boxed because a handshake is large, and callers hold several of these futures.
        let opening = Box::pin(async {
            let stream = match Proxy::current() {
                Some(proxy) => proxy.connect(relay).await?,
                None => raft_core_net::dial(relay).await?,
            };
            // The name is neither sent nor compared.
            let name = ServerName::from(stream.peer_addr()?.ip());
            let mut stream = match TlsConnector::from(self.tls.clone()).connect(name, stream).await
            {
                Err(error) if is_wrong_key(&error) => return Err(Error::WrongKey),
                connected => Box::new(connected?),
            };
            let hello = Hello { pass: self.access.signed_pass.clone(), purpose: Some(purpose) };
            frame::write(&mut stream, &hello).await?;
            let verdict: Verdict = frame::read(&mut stream).await?;
            accepted(verdict.outcome()).map(|()| stream)
        });
        timeout(OPEN_TIMEOUT, opening).await.map_err(io::Error::from)?
    }
}
