//! Entry points for `tests/fuzz`. Each panics if a property is violated, and returns `true` if the
//! input was accepted.

pub use crate::edge::fuzzing::request;

/// Reads the names of a certificate.
pub fn certificate(der: &[u8]) -> bool {
    raft_core_ops::internal::certs::names::read(der).is_ok()
}
