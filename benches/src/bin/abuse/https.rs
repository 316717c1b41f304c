//! HTTPS client with a chosen source address.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use anyhow::{Context as _, bail};
use bytes::Bytes;
use http::{Method, Request, StatusCode, header};
use http_body_util::{BodyExt as _, Full};
use hyper::client::conn::http2::{self, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo};
use rustls::pki_types::ServerName;
use serde::Serialize;
use serde::de::DeserializeOwned;
use telegraph_proto::rest::Reply;
use telegraph_service::certs::{Credentials, SERVER_NAME};
use telegraph_service::testing::tls;
use tokio::net::{TcpSocket, TcpStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// Address of honest users and of the members.
pub(crate) const HONEST: Ipv4Addr = Ipv4Addr::LOCALHOST;

/// Number of addresses that strangers use.
const STRANGERS: u8 = 8;

/// Returns one of the strangers' addresses. Honest users never have one of these.
pub(crate) fn stranger(number: u64) -> Ipv4Addr {
    let last = number % u64::from(STRANGERS);
    Ipv4Addr::new(127, 0, 1, u8::try_from(last).unwrap_or_default() + 1)
}

/// Connects from a given local address.
pub(crate) async fn dial(from: Ipv4Addr, to: SocketAddr) -> anyhow::Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    socket.bind((from, 0).into())?;
    let stream = socket.connect(to).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// Calls managers from one address. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Caller {
    from: Ipv4Addr,
    tls: TlsConnector,
}

impl Caller {
    /// Creates a caller at the address `from` that trusts the authority with the certificate `ca`,
    /// given as PEM. A manager also has `credentials`.
    pub(crate) fn new(from: Ipv4Addr, ca: &[u8], credentials: Option<&Credentials>) -> Caller {
        let mut config = tls(ca, credentials);
        config.alpn_protocols = vec![b"h2".to_vec()];
        Caller { from, tls: TlsConnector::from(Arc::new(config)) }
    }

    /// Returns the same caller at another address.
    pub(crate) fn at(&self, from: Ipv4Addr) -> Caller {
        Caller { from, tls: self.tls.clone() }
    }

    /// Opens a connection and sends nothing after the TLS handshake.
    pub(crate) async fn shake_hands(&self, to: SocketAddr) -> anyhow::Result<TlsStream<TcpStream>> {
        let name = ServerName::try_from(SERVER_NAME)?;
        Ok(self.tls.connect(name, dial(self.from, to).await?).await?)
    }

    /// Opens a connection for requests.
    pub(crate) async fn connect(&self, to: SocketAddr) -> anyhow::Result<Connection> {
        let stream = TokioIo::new(self.shake_hands(to).await?);
        let (sender, connection) = http2::handshake(TokioExecutor::new(), stream).await?;
        // The task ends with the last sender. Its errors are reported by the requests.
        tokio::spawn(connection);
        Ok(Connection(sender))
    }

    /// Requests a path over a new connection. Fails unless the reply is a success.
    pub(crate) async fn visit(&self, to: SocketAddr, path: &str) -> anyhow::Result<()> {
        let connection = self.connect(to).await?;
        let (status, _) = connection.send(Method::GET, path, None, Bytes::new()).await?;
        anyhow::ensure!(status.is_success(), "{path}: {status}");
        Ok(())
    }
}

/// A connection to a manager for many parallel requests. Clones share it.
#[derive(Clone)]
pub(crate) struct Connection(SendRequest<Full<Bytes>>);

impl Connection {
    /// Sends a GET request. Fails unless the reply is a success.
    pub(crate) async fn get<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<T> {
        read(self.send(Method::GET, path, None, Bytes::new()).await?)
    }

    /// The same, with the token of a session.
    pub(crate) async fn get_as<T: DeserializeOwned>(
        &self,
        token: &str,
        path: &str,
    ) -> anyhow::Result<T> {
        read(self.send(Method::GET, path, Some(token), Bytes::new()).await?)
    }

    /// Sends a POST request. Fails unless the reply is a success.
    pub(crate) async fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
    ) -> anyhow::Result<T> {
        read(self.send(Method::POST, path, None, json(body)).await?)
    }

    /// Sends a request with a JSON body and waits for the complete reply, including error replies.
    pub(crate) async fn send(
        &self,
        method: Method,
        path: &str,
        token: Option<&str>,
        body: Bytes,
    ) -> anyhow::Result<(StatusCode, Bytes)> {
        let mut request = Request::builder()
            .method(method)
            .uri(format!("https://{SERVER_NAME}{path}"))
            .header(header::CONTENT_TYPE, "application/json");
        if let Some(token) = token {
            request = request.header(header::AUTHORIZATION, format!("Bearer {token}"));
        }
        let mut sender = self.0.clone();
        sender.ready().await?;
        let response = sender.send_request(request.body(Full::new(body))?).await?;
        let status = response.status();
        Ok((status, response.into_body().collect().await?.to_bytes()))
    }

    /// Returns whether the connection is still usable.
    pub(crate) fn is_open(&self) -> bool {
        !self.0.is_closed()
    }
}

/// Returns the body of a request.
pub(crate) fn json(body: &impl Serialize) -> Bytes {
    serde_json::to_vec(body).unwrap_or_default().into()
}

fn read<T: DeserializeOwned>((status, body): (StatusCode, Bytes)) -> anyhow::Result<T> {
    if !status.is_success() {
        bail!("{status}: {}", String::from_utf8_lossy(&body));
    }
    let reply: Reply<T> = serde_json::from_slice(&body).context("an answer as it is documented")?;
    Ok(reply.message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_stranger_has_an_honest_address() {
        let all: Vec<Ipv4Addr> = (0..20).map(stranger).collect();
        assert!(all.iter().all(|address| address.octets()[..3] == [127, 0, 1]));
        assert!(!all.contains(&HONEST) && all[0] != all[1] && all[0] == all[8]);
    }
}
