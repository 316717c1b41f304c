//! The HTTP proxy through which this process reaches managers and relays.

use std::str::FromStr;
use std::sync::{PoisonError, RwLock};
use std::time::{Duration, Instant};
use std::{fmt, io};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::percent_decode_str;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use crate::access::is_address;

static CURRENT: RwLock<Option<Proxy>> = RwLock::new(None);
static REFUSAL: RwLock<Option<Refusal>> = RwLock::new(None);

/// First and longest time for which a refused password is not sent again. A proxy may check it
/// against a company account, which a few failures in a row would lock.
const FIRST_PAUSE: Duration = Duration::from_mins(5);
const LONGEST_PAUSE: Duration = Duration::from_mins(80);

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

/// Latest answer of the proxy with status 407.
#[derive(Clone, Copy)]
struct Refusal {
    at: Instant,
    pause: Duration,
}

impl Refusal {
    /// Returns the state after another refusal. Those in a row double the pause.
    fn after(last: Option<Self>, now: Instant) -> Self {
        match last {
            // Several connections were under way together.
            Some(last) if now < last.at + last.pause => last,
            Some(last) if now < last.at + 2 * last.pause => {
                Self { at: now, pause: LONGEST_PAUSE.min(2 * last.pause) }
            }
            _ => Self { at: now, pause: FIRST_PAUSE },
        }
    }
}

impl Proxy {
    /// Reason of a connection that has failed because of the proxy's password.
    pub const REFUSED: &str =
        "the user name or password in --proxy is wrong or missing: the proxy answers with 407";

    /// Sets the proxy of this process, or none. Call it before opening any client.
    pub fn choose(proxy: Option<Self>) {
        *CURRENT.write().unwrap_or_else(PoisonError::into_inner) = proxy;
        *REFUSAL.write().unwrap_or_else(PoisonError::into_inner) = None;
    }

    /// Fails while no connection may be opened, because the proxy has refused its password.
    pub fn check_password() -> io::Result<()> {
        match *REFUSAL.read().unwrap_or_else(PoisonError::into_inner) {
            Some(last) if last.at.elapsed() < last.pause => Err(io::Error::other(Self::REFUSED)),
            _ => Ok(()),
        }
    }

    /// Returns `true` if the text of an HTTP client's error shows a refused password, and records
    /// that. hyper-util does not export the type of this error.
    pub fn notice_refusal(causes: &str) -> bool {
        let refusing = Self::current().filter(|_| causes.contains("proxy authorization required"));
        refusing.inspect(Self::record_refusal).is_some() || causes.contains(Self::REFUSED)
    }

    fn record_refusal(&self) {
        // Attempts without a password lock no account.
        if self.authorization.is_some() {
            let mut last = REFUSAL.write().unwrap_or_else(PoisonError::into_inner);
            *last = Some(Refusal::after(*last, Instant::now()));
        }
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
        Self::check_password()?;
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
            Some(Ok(407)) => {
                self.record_refusal();
                Err(io::Error::other(Self::REFUSED))
            }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_refusals_in_a_row_lengthen_the_pause() {
        let start = Instant::now();
        let mut last = None;
        let pauses = [0, 0, 5, 15, 35, 75, 155, 1000].map(|minute| {
            let refusal = Refusal::after(last, start + Duration::from_mins(minute));
            last.insert(refusal).pause.as_secs() / 60
        });
        assert_eq!(pauses, [5, 5, 10, 20, 40, 80, 80, 5]);
    }
}
