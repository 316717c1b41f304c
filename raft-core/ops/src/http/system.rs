//! What differs between operating systems.

use std::time::Duration;

use tokio::net::TcpStream;

/// Ends the connection once sent data has not been acknowledged for this long. Linux would try for
/// a quarter of an hour. The connection also works if this fails.
#[cfg(target_os = "linux")]
pub(super) fn limit_unacknowledged(stream: &TcpStream, limit: Duration) {
    let _ = socket2::SockRef::from(stream).set_tcp_user_timeout(Some(limit));
}

#[cfg(not(target_os = "linux"))]
pub(super) fn limit_unacknowledged(_: &TcpStream, _: Duration) {}
