//! The HTTP proxy through which this process reaches managers and relays.

use std::str::FromStr;
use std::sync::{PoisonError, RwLock};
use std::{fmt, io};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::percent_decode_str;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::access::is_address;

static CURRENT: RwLock<Option<Proxy>> = RwLock::new(None);

/// Variables by which other programs learn of a proxy. They are often left over from another
/// network, so they are only named when a connection fails.
const VARIABLES: [&str; 6] =
    ["HTTPS_PROXY", "https_proxy", "ALL_PROXY", "all_proxy", "HTTP_PROXY", "http_proxy"];

/// Maximum size of a proxy's answer to CONNECT, in bytes.
const MAX_HEAD_BYTES: usize = 16 << 10;

/// HTTP proxy that opens tunnels by CONNECT (RFC 9110, section 9.3.6). It is parsed from
/// `[http://][USER:PASSWORD@]HOST:PORT`, and never prints the user or the password.
#[derive(Clone, PartialEq, Eq)]
pub struct Proxy {
    address: String,
    authorization: Option<String>,
}

/// Error of a text that names no [`Proxy`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("invalid proxy: it must be http://HOST:PORT or http://USER:PASSWORD@HOST:PORT")]
#[non_exhaustive]
pub struct NotAProxy;

impl Proxy {
    /// Sets the proxy of this process, or none. Call it before opening any client.
    pub fn choose(proxy: Option<Self>) {
        *CURRENT.write().unwrap_or_else(PoisonError::into_inner) = proxy;
    }

    /// Returns the proxy of this process. There is none until one is chosen.
    pub fn current() -> Option<Self> {
        CURRENT.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the name of a proxy variable that is set while this process uses no proxy.
    pub fn ignored_variable() -> Option<&'static str> {
        let is_set = |name: &&str| std::env::var_os(name).is_some_and(|it| !it.is_empty());
        VARIABLES.into_iter().find(is_set).filter(|_| Self::current().is_none())
    }

    /// Returns the proxy's `host:port`.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Returns the value for the header `Proxy-Authorization`, if a user was given.
    pub fn authorization(&self) -> Option<&str> {
        self.authorization.as_deref()
    }

    /// Opens a tunnel to a valid `host:port`, which the proxy resolves. The caller limits the time.
    pub(crate) async fn connect(&self, target: &str) -> io::Result<TcpStream> {
        let mut stream = raft_core_net::dial(&self.address).await?;
        let mut request = format!("CONNECT {target} HTTP/1.1\r\nHost: {target}\r\n");
        request.extend(self.authorization().map(|it| format!("Proxy-Authorization: {it}\r\n")));
        stream.write_all((request + "\r\n").as_bytes()).await?;
        // Reading single bytes leaves those of the tunnel in the stream.
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") && !head.ends_with(b"\n\n") {
            if head.len() == MAX_HEAD_BYTES {
                return Err(io::Error::other("the proxy's answer is too long"));
            }
            head.push(stream.read_u8().await?);
        }
        match String::from_utf8_lossy(&head).split_whitespace().nth(1).map(str::parse::<u16>) {
            Some(Ok(200..300)) => Ok(stream),
            Some(Ok(status)) => {
                Err(io::Error::other(format!("the proxy answers with HTTP status {status}")))
            }
            _ => Err(io::Error::other("the proxy does not speak HTTP")),
        }
    }
}

impl FromStr for Proxy {
    type Err = NotAProxy;

    fn from_str(text: &str) -> Result<Self, NotAProxy> {
        let (scheme, rest) = text.trim().split_once("://").unwrap_or(("http", text.trim()));
        let (user, address) = rest.rsplit_once('@').unwrap_or(("", rest));
        let address = address.trim_end_matches('/').to_owned();
        if !scheme.eq_ignore_ascii_case("http") || !is_address(&address) {
            return Err(NotAProxy);
        }
        let pair = percent_decode_str(user).chain((!user.contains(':')).then_some(b':'));
        let basic = || format!("Basic {}", STANDARD.encode(Vec::from_iter(pair)));
        Ok(Self { address, authorization: (!user.is_empty()).then(basic) })
    }
}

impl fmt::Display for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let user = if self.authorization.is_some() { "***@" } else { "" };
        write!(f, "http://{user}{}", self.address)
    }
}

impl fmt::Debug for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Proxy({self})")
    }
}
