//! The sender's side of Web Push: requests (RFC 8030), encryption (RFC 8291), and the signature by
//! which a push service knows this client (RFC 8292). `remote/ringing.rs` decides when to send.

pub(crate) mod encryption;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
pub(crate) mod request;
pub(crate) mod services;
pub(crate) mod signer;
