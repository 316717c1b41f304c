//! Rules for the names and addresses of nodes.

use thiserror::Error;

/// Maximum length of a name, in bytes; the same as for a host name.
pub(crate) const NAME_MAX_BYTES: usize = 64;

/// Maximum length of an address, in bytes: the longest host name, with a port and a scheme.
pub(crate) const ADDRESS_MAX_BYTES: usize = 280;

/// Error for an invalid description of a node.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{0}")]
pub(crate) struct InvalidPeer(pub(crate) &'static str);

/// Checks that a name is not empty, not too long, and needs no escaping.
pub(crate) fn check_name(name: &str) -> Result<(), InvalidPeer> {
    let fits = (1..=NAME_MAX_BYTES).contains(&name.len());
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.');
    if fits && name.bytes().all(plain) {
        return Ok(());
    }
    Err(InvalidPeer("a node name must be 1 to 64 letters, digits, dots, dashes and underscores"))
}

/// Checks that an address is not too long and contains no whitespace.
pub(crate) fn check_address(address: &str) -> Result<(), InvalidPeer> {
    let fits = address.len() <= ADDRESS_MAX_BYTES;
    if fits && address.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Ok(());
    }
    Err(InvalidPeer("an address must be at most 280 visible ASCII characters"))
}
