//! Outgoing connections to peers that have proven their key.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use hyper_util::rt::TokioIo;
use rustls::pki_types::ServerName;
use telegraph_circuit::{Circuit, Client, Error as RelayError};
use telegraph_proto::account::PublicKey;
use telegraph_proto::peer::peer_service_client::PeerServiceClient;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::transport::{Channel, Endpoint, Uri};

use crate::model::envelope::MAX_MESSAGE_BYTES;
use crate::model::reach::{Obstacle, Path};
use crate::transport::monitored_stream::{Liveness, MonitoredStream};
use crate::transport::tls::{ALPN, Identity, is_wrong_key};

/// Time that a peer's addresses have before a relay is asked: a handshake across a continent.
pub(crate) const HEAD_START: Duration = Duration::from_millis(300);
/// Interval at which unchanged addresses are tried again while a circuit is in use.
pub(crate) const REDIAL_INTERVAL: Duration = Duration::from_secs(30);
/// Maximum size of a reply in bytes: a reason for each envelope of a call.
const MAX_REPLY_BYTES: usize = 64 << 10;
/// Interval between keep-alive pings on an idle connection, so that no gateway forgets it.
const KEEP_ALIVE: Duration = Duration::from_secs(20);
/// Time limit for the answer to a ping: five round trips of 2 s.
const KEEP_ALIVE_ANSWER: Duration = Duration::from_secs(10);

/// Reason for which a peer was not reached at an address. Nothing but a handshake was sent.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConnectError {
    /// No answer, or not in time.
    #[error("nobody answers, so the peer may be offline")]
    Unreachable(#[source] io::Error),
    /// The other end has another key.
    #[error(
        "a different account answers at the peer's address, so nothing is sent there; no action \
         is needed"
    )]
    WrongKey,
    /// The other end does not speak the protocol between messengers.
    #[error(
        "the program at the peer's address is not Telegraph, so nothing is sent there; no action \
         is needed"
    )]
    NotAMessenger(#[source] io::Error),
    /// A bug in this program.
    #[error("failed to set up TLS for a connection to a peer, which is a bug to report")]
    Tls(#[from] rustls::Error),
}

/// Client for the calls of an open connection.
pub(crate) type PeerClient = PeerServiceClient<Channel>;

/// Open connection.
#[derive(Debug, Clone)]
pub(crate) struct Connection {
    pub(crate) client: PeerClient,
    pub(crate) liveness: Liveness,
    pub(crate) path: Path,
}

impl Connection {
    /// Returns `true` if the connection is open, as far as the network has reported.
    pub(crate) fn is_open(&self) -> bool {
        !self.liveness.has_ended()
    }
}

/// Connects to `address`. The owner of `pinned` must complete the handshake there in time.
pub(crate) async fn connect(
    identity: &Identity,
    pinned: &PublicKey,
    address: SocketAddr,
    timeout: Duration,
) -> Result<Connection, ConnectError> {
    over(dial(identity, pinned, address, ALPN, timeout).await?, Path::Direct).await
}

/// Returns an encrypted stream for an application protocol. Otherwise like [`connect`].
pub(crate) async fn dial(
    identity: &Identity,
    pinned: &PublicKey,
    address: SocketAddr,
    protocol: &[u8],
    timeout: Duration,
) -> Result<TlsStream<TcpStream>, ConnectError> {
    let connect = Box::pin(async {
        let stream = TcpStream::connect(address).await.map_err(ConnectError::Unreachable)?;
        stream.set_nodelay(true).map_err(ConnectError::Unreachable)?;
        handshake(identity, pinned, protocol, stream).await
    });
    let connected = tokio::time::timeout(timeout, connect).await;
    connected.unwrap_or_else(|late| Err(ConnectError::Unreachable(late.into())))
}

/// Dials one address after the other, until the peer answers. The others get only a handshake.
pub(crate) async fn dial_any(
    identity: &Identity,
    pinned: &PublicKey,
    addresses: &[SocketAddr],
    protocol: &[u8],
    timeout: Duration,
) -> Result<(TlsStream<TcpStream>, SocketAddr), ConnectError> {
    let mut last = ConnectError::Unreachable(io::Error::other("no address is known"));
    for address in addresses {
        match dial(identity, pinned, *address, protocol, timeout).await {
            Ok(stream) => return Ok((stream, *address)),
            Err(error) => last = error,
        }
        tracing::debug!(%address, error = %last, "failed to connect to a peer");
    }
    Err(last)
}

/// Like [`dial`], through a relay. `timeout` begins when the circuit is open.
pub(crate) async fn call(
    identity: &Identity,
    pinned: &PublicKey,
    relays: &Client,
    protocol: &[u8],
    timeout: Duration,
) -> Result<TlsStream<Circuit>, Obstacle> {
    let circuit = Box::pin(relays.call(&pinned.account_id())).await.map_err(|error| {
        tracing::debug!(%error, "failed to connect to a peer through a relay");
        match error {
            RelayError::Away => Obstacle::NotAtRelay,
            RelayError::Unreachable(_) | RelayError::WrongKey => Obstacle::RelayDown,
            _ => Obstacle::RelayRefused,
        }
    })?;
    let handshake = Box::pin(handshake(identity, pinned, protocol, circuit));
    let stream = tokio::time::timeout(timeout, handshake).await;
    stream.ok().and_then(Result::ok).ok_or(Obstacle::NotAtRelay)
}

/// Makes calls over an encrypted stream, which either end may have opened.
pub(crate) async fn over(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    path: Path,
) -> Result<Connection, ConnectError> {
    // The scheme is http because the stream below the channel is already encrypted.
    let endpoint = Endpoint::from_static("http://peer.invalid")
        .http2_keep_alive_interval(KEEP_ALIVE)
        .keep_alive_timeout(KEEP_ALIVE_ANSWER)
        .keep_alive_while_idle(true);
    // The connector returns the stream only once. A channel that loses it fails, instead of
    // reconnecting by itself.
    let liveness = Liveness::default();
    let stream = Mutex::new(Some(MonitoredStream::new(stream, liveness.clone())));
    let connector = tower::service_fn(move |_: Uri| {
        let stream = stream.lock().unwrap_or_else(PoisonError::into_inner).take();
        std::future::ready(match stream {
            Some(stream) => Ok(TokioIo::new(stream)),
            None => Err(io::Error::from(io::ErrorKind::NotConnected)),
        })
    });
    let channel = endpoint
        .connect_with_connector(connector)
        .await
        .map_err(|error| ConnectError::NotAMessenger(io::Error::other(error)))?;
    let client = PeerServiceClient::new(channel)
        .max_decoding_message_size(MAX_REPLY_BYTES)
        .max_encoding_message_size(MAX_MESSAGE_BYTES);
    Ok(Connection { client, liveness, path })
}

async fn handshake<S: AsyncRead + AsyncWrite + Unpin>(
    identity: &Identity,
    pinned: &PublicKey,
    protocol: &[u8],
    stream: S,
) -> Result<TlsStream<S>, ConnectError> {
    let mut config = identity.client(pinned)?;
    config.alpn_protocols = vec![protocol.to_vec()];
    // The name is never sent, because SNI is off, and never compared, because the key is.
    let name = ServerName::from(Ipv4Addr::UNSPECIFIED);
    let stream = match TlsConnector::from(Arc::new(config)).connect(name, stream).await {
        Ok(stream) => stream,
        Err(error) if is_wrong_key(&error) => return Err(ConnectError::WrongKey),
        Err(error) => return Err(ConnectError::NotAMessenger(error)),
    };
    // The TLS handshake also succeeds with a server that ignores ALPN.
    if stream.get_ref().1.alpn_protocol() == Some(protocol) {
        Ok(stream)
    } else {
        Err(ConnectError::NotAMessenger(io::Error::other("it does not speak HTTP/2")))
    }
}
