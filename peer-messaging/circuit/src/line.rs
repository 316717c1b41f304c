//! The connection on which a client hears of callers.

use std::io;
use std::time::Duration;

use telegraph_proto::account::PublicKey;
use telegraph_proto::relay::notice::Kind;
use telegraph_proto::relay::{Notice, Ping};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::client::TlsStream;

use crate::error::Error;
use crate::frame::{self, PING_INTERVAL};

/// Silence after which a line is dead: a ping is ten seconds late.
const SILENCE: Duration = PING_INTERVAL.saturating_add(Duration::from_secs(10));

/// Open line to a relay. It stays open only while [`Line::ring`] is awaited.
#[derive(Debug)]
pub struct Line {
    pub(crate) stream: Box<TlsStream<TcpStream>>,
    pub(crate) relay: String,
}

/// A caller who waits for five seconds. Dropping it sends nothing.
#[derive(Debug, Clone)]
pub struct Ring {
    /// Key of the caller, according to the relay.
    pub caller: PublicKey,
    /// Pseudonym of the caller's network.
    pub network: u64,
    pub(crate) ticket: u64,
    pub(crate) relay: String,
}

/// Event of a line that is kept open.
#[derive(Debug)]
#[non_exhaustive]
pub enum LineEvent {
    /// The relay has accepted the line.
    Up,
    /// The line has ended, or an attempt has failed.
    Down(Error),
    /// An account calls.
    Ring(Ring),
}

impl Line {
    /// Answers pings until an account calls. Fails when the line ends, or after 35 s of silence.
    /// After an error or a dropped future, the line is of no further use.
    pub async fn ring(&mut self) -> Result<Ring, Error> {
        loop {
            if let Some(ring) = timeout(SILENCE, self.notice()).await.map_err(io::Error::from)?? {
                return Ok(ring);
            }
        }
    }

    async fn notice(&mut self) -> Result<Option<Ring>, Error> {
        let Notice { kind } = frame::read(&mut self.stream).await?;
        if let Some(Kind::Ping(_)) = kind {
            frame::write(&mut self.stream, &Ping {}).await?;
        }
        let Some(Kind::Ring(ring)) = kind else { return Ok(None) };
        let caller = PublicKey::from_slice(&ring.caller_key).map_err(|_| Error::Unsupported)?;
        let relay = self.relay.clone();
        Ok(Some(Ring { caller, network: ring.network, ticket: ring.ticket, relay }))
    }
}
