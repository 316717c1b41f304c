//! All that differs between operating systems.

use std::io;

const WSAEMSGSIZE: i32 = 10_040;
const WSAENETRESET: i32 = 10_052;
const WSAECONNRESET: i32 = 10_054;

/// Returns whether a failed receive says nothing about the socket. Windows reports a datagram that
/// is too long in this way, and each sent one that did not arrive. A pause after these would let
/// any host delay the others.
pub(crate) fn concerns_one_datagram(error: &io::Error) -> bool {
    cfg!(windows)
        && matches!(error.raw_os_error(), Some(WSAEMSGSIZE | WSAENETRESET | WSAECONNRESET))
}
