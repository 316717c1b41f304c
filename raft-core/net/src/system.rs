//! All that differs between operating systems.

#[cfg(unix)]
pub(crate) mod local;

use std::io;

/// Whether a listener sets `SO_REUSEADDR`, so that connections left over from a process that has
/// just ended do not block the port. On Windows they never do, and the option would let a second
/// listener take a port that is in use.
pub(crate) const REUSES_ADDRESS: bool = cfg!(unix);

#[cfg(unix)]
const UNSUPPORTED_FAMILY: i32 = rustix::io::Errno::AFNOSUPPORT.raw_os_error();
/// `WSAEAFNOSUPPORT`.
#[cfg(windows)]
const UNSUPPORTED_FAMILY: i32 = 10_047;

/// Returns whether listening on all IPv6 addresses failed because the system has none.
pub(crate) fn has_no_ipv6(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::AddrNotAvailable
        || error.raw_os_error() == Some(UNSUPPORTED_FAMILY)
}
