//! Users, sessions and devices, as the managers list them.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use telegraph_proto::rest;

/// Device that has logged in to the account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeviceRow {
    pub device_id: String,
    pub name: String,
    pub added_unix_ms: u64,
    /// True for this device. No other has a session.
    pub current: bool,
}

/// User who is online.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PeerRow {
    pub username: String,
    pub account_id: String,
    /// ip:port, as reported by the managers.
    pub address: Option<String>,
    /// RFC 3339.
    pub last_seen: Option<String>,
    /// True for the account that sent the request.
    pub you: bool,
}

/// A session of the account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SessionRow {
    pub session_id: String,
    pub device_id: String,
    pub device_name: String,
    pub created_unix_ms: u64,
    pub expires_unix_ms: u64,
    pub current: bool,
}

impl PeerRow {
    /// Converts an entry from the managers' list. `own` is the id of the requesting account.
    pub(crate) fn from_peer(own: Option<&str>, peer: rest::Peer) -> Self {
        let address = peer.ip.zip(peer.port).map(|(ip, port)| {
            if ip.contains(':') { format!("[{ip}]:{port}") } else { format!("{ip}:{port}") }
        });
        let rest::Peer { username, account_id, last_seen, .. } = peer;
        let you = own == Some(account_id.as_str());
        Self { username, account_id, address, last_seen, you }
    }
}

impl From<rest::Session> for SessionRow {
    fn from(session: rest::Session) -> Self {
        Self {
            session_id: session.session_id,
            device_id: session.device_id,
            device_name: session.device_name,
            created_unix_ms: session.created_unix_ms,
            expires_unix_ms: session.expires_unix_ms,
            current: session.current,
        }
    }
}
