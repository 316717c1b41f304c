//! Listening on IPv4 and IPv6 with one socket, and accepting connections while there are slots.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};
use std::time::Duration;

use raft_core_base::disk::descriptors::{is_exhausted, make_room_for_caller, restore};
use socket2::{Domain, Protocol, Socket, Type};
use tokio::net::TcpStream;
use tokio::time::sleep;

use crate::admission::Admission;
use crate::stream::Admitted;
use crate::system::{REUSES_ADDRESS, has_no_ipv6};

/// Maximum number of connections that the system queues until they are accepted.
const BACKLOG: i32 = 1024;

/// Pause after a failed accept, usually for lack of descriptors, so that the loop does not spin.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// A TCP listener that assigns a slot to each connection.
#[derive(Debug)]
pub struct Listener {
    listener: tokio::net::TcpListener,
    admission: Admission,
}

impl Listener {
    /// Accepts connections on a socket from [`listen`], with the slots of `admission`. Fails
    /// outside of a tokio runtime.
    pub fn new(listener: TcpListener, admission: Admission) -> io::Result<Listener> {
        Ok(Listener { listener: tokio::net::TcpListener::from_std(listener)?, admission })
    }

    /// Address that the listener is bound to.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }

    /// Accepts the next connection that gets a slot, and returns it with its remote address.
    /// Connections without a slot are closed. The connection has `TCP_NODELAY` set. Cancel safe:
    /// dropping the future loses no connection.
    pub async fn accept(&self) -> (Admitted<TcpStream>, SocketAddr) {
        loop {
            let (stream, from) = accept_with(|| self.listener.accept()).await;
            let from = canonical(from);
            let Ok(slot) = self.admission.admit(from.ip()) else { continue };
            // This fails if the peer is already gone, which the next read reports too.
            let _ = stream.set_nodelay(true);
            return (Admitted::new(stream, slot), from);
        }
    }
}

/// Retries `accept` until it succeeds. If descriptors run out, uses one of the reserve; if the
/// reserve is exhausted as well, retries after a pause.
pub async fn accept_with<T, F>(mut accept: impl FnMut() -> F) -> T
where
    F: Future<Output = io::Result<T>>,
{
    let mut is_reported = false;
    loop {
        match accept().await {
            Ok(accepted) => {
                restore();
                return accepted;
            }
            Err(error) if is_exhausted(&error) && make_room_for_caller() => {}
            Err(error) => {
                // Logged once until it works again, because attackers can keep this state up
                // indefinitely.
                if !std::mem::replace(&mut is_reported, true) {
                    tracing::warn!(
                        %error,
                        "failed to accept a connection; will retry, check the open file limit \
                         (ulimit -n) if this repeats"
                    );
                }
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

/// Returns the wildcard address, which accepts IPv4 and IPv6 on all interfaces.
#[must_use]
pub fn everywhere(port: u16) -> SocketAddr {
    SocketAddr::from((Ipv6Addr::UNSPECIFIED, port))
}

/// Converts IPv4-mapped IPv6 addresses to IPv4: a caller from `192.0.2.1` appears as
/// `::ffff:192.0.2.1` on an IPv6 socket.
#[must_use]
pub fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

/// Listens on an address; port 0 lets the system choose. On [`everywhere`], the socket accepts IPv4
/// as well as IPv6, regardless of the system's default, and only IPv4 if the system has no IPv6.
/// The socket is non-blocking, as tokio requires.
pub fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    match bind(address) {
        Err(error) if address.ip() == Ipv6Addr::UNSPECIFIED && has_no_ipv6(&error) => {
            bind(SocketAddr::from((Ipv4Addr::UNSPECIFIED, address.port())))
        }
        bound => bound,
    }
}

fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    if address.is_ipv6() {
        socket.set_only_v6(false)?;
    }
    socket.set_reuse_address(REUSES_ADDRESS)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}

#[cfg(test)]
mod tests {
    use std::net::TcpStream;

    use super::*;

    #[test]
    fn a_port_has_one_listener() {
        let first = listen((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        let refused = listen(first.local_addr().unwrap()).unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::AddrInUse);
    }

    #[test]
    fn one_socket_takes_callers_of_both_kinds() {
        let listener = listen(everywhere(0)).unwrap();
        listener.set_nonblocking(false).unwrap();
        let port = listener.local_addr().unwrap().port();
        let hosts = ["127.0.0.1", "::1"];
        // Some containers have no IPv6 at all.
        let with_v6 =
            listener.local_addr().unwrap().is_ipv6() && TcpListener::bind("[::1]:0").is_ok();
        for host in hosts.into_iter().take(if with_v6 { 2 } else { 1 }) {
            let _caller = TcpStream::connect((host, port)).unwrap();
            let (_, from) = listener.accept().unwrap();
            assert_eq!(canonical(from).ip().to_string(), host);
        }
    }
}
