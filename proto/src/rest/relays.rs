//! Relays, as managers name them.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::rest::encoding::Base64;

/// Reply to `POST /relays`. Addresses, key and pass are empty if the manager names no relay.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Relays {
    /// Addresses of the relays, as `host:port`.
    pub addresses: Vec<String>,
    /// Ed25519 key that every relay proves.
    pub public_key: Base64,
    /// The caller's encoded `SignedPass`, valid for seven days.
    pub pass: Base64,
    /// The caller's address as the manager sees it. A client with another one is behind a router.
    #[serde(default)]
    /// It is null if the call came through a gateway that the operator has declared.
    pub seen_ip: Option<IpAddr>,
}
