//! The managers' REST interface: JSON bodies of requests and replies.
//!
//! A successful reply is `{"message": …, "status": 200}`, with one of the types below or a sentence
//! as `message`. A failure is a [`Problem`] (RFC 9457). Bytes are encoded as base64 (standard
//! alphabet, padded), ids as hexadecimal, statements as the base64 of an encoded `SignedStatement`,
//! and times as milliseconds since 1970.

mod encoding;
mod keys;
mod relays;
mod sessions;

use serde::{Deserialize, Serialize};

pub use crate::rest::encoding::{Base64, Secret};
pub use crate::rest::keys::*;
pub use crate::rest::relays::Relays;
pub use crate::rest::sessions::EndReason;

/// Envelope of every successful reply.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Reply<T> {
    /// Result of the request.
    pub message: T,
    /// HTTP status, repeated.
    pub status: u16,
}

/// Body of `POST /register`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RegisterRequest {
    /// Requested username.
    pub username: String,
    /// Login secret, derived from the password; the password itself is never sent. At most 71
    /// bytes, no NUL.
    pub password: Secret,
    /// Ed25519 public key of the account.
    pub public_key: Base64,
    /// Secret key of the account, sealed under the password.
    pub sealed_by_password: Base64,
    /// The same key, sealed under the recovery code.
    pub sealed_by_recovery_code: Base64,
    /// `REGISTER` statement over the name, the key and the hash of the sealed keys.
    pub statement: Base64,
    /// Device id, 32 hexadecimal digits.
    pub device_id: String,
    /// Code from an operator, where registration is by invitation. Ignored elsewhere.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub invitation: Option<Secret>,
}

/// Reply to `POST /register`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Registered {
    /// Account id, 64 hexadecimal digits.
    pub account_id: String,
}

/// Body of `POST /login`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct LoginRequest {
    /// Registered username.
    pub username: String,
    /// Login secret, derived from the password.
    pub password: Secret,
    /// Device id, 32 hexadecimal digits.
    pub device_id: String,
    /// Device name for the list of sessions; at most 64 bytes.
    #[serde(default)]
    pub device_name: String,
    /// IP address at which this client listens. Requires `port` and the statement.
    #[serde(default)]
    pub ip: Option<String>,
    /// Port of `ip`.
    #[serde(default)]
    pub port: Option<u16>,
    /// `ADDRESS` statement. A new device does not have the account's key yet and announces its
    /// address later.
    #[serde(default)]
    pub address_statement: Option<Base64>,
}

/// Reply to `POST /login`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LoggedIn {
    /// Sentence for people, in the language of `Accept-Language`.
    #[serde(default)]
    pub text: String,
    /// Token of the session, for `Authorization: Bearer …`.
    pub token: Secret,
    /// Session id, 32 hexadecimal digits. Identifies the session in lists.
    pub session_id: String,
    /// Time at which the session expires.
    pub expires_unix_ms: u64,
    /// The account, with the data that this client needs to restore its key.
    pub account: OwnAccount,
}

/// Account data for its owner only, in the replies to login and `GET /account`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct OwnAccount {
    /// Public part of the account data.
    pub public: Peer,
    /// Secret key, sealed under the password.
    pub sealed_by_password: Base64,
    /// Secret key, sealed under the recovery code.
    pub sealed_by_recovery_code: Base64,
    /// Last sequence number used. The next statement must have a higher one.
    pub sequence: u64,
    /// Credential version that the next password change replaces.
    pub credential_version: u64,
    /// Devices that have logged in, oldest first; the newest 16.
    pub devices: Vec<Device>,
    /// Id of the device that has made the key, if no other one is known to have had it. Null after
    /// a login on another device, and after a deletion of the account.
    pub sole_device_id: Option<String>,
}

/// Device of an account.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Device {
    /// Device id, 32 hexadecimal digits.
    pub device_id: String,
    /// Name given by the device.
    pub name: String,
    /// Time of its first login.
    pub added_unix_ms: u64,
}

/// Reply to `GET /users/{username}`, and element of `GET /peers`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Peer {
    /// Username.
    pub username: String,
    /// Account id, 64 hexadecimal digits.
    pub account_id: String,
    /// Public key, of which the account id is the hash.
    pub public_key: Base64,
    /// Statement that binds the name to the key.
    pub register_statement: Base64,
    /// First announced address, for convenience. The authoritative source is the statement.
    pub ip: Option<String>,
    /// Port of `ip`.
    pub port: Option<u16>,
    /// Newest address statement. While the user is offline, only its owner is given an address.
    pub address_statement: Option<Base64>,
    /// Presence: `online` or `offline`.
    pub status: Status,
    /// Time of the last contact with a manager, RFC 3339.
    pub last_seen: Option<String>,
    /// Log term of the state from which this reply was read.
    pub term: u64,
    /// Log index of the state from which this reply was read.
    pub index: u64,
}

/// Presence of an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(inline))]
#[serde(rename_all = "lowercase")]
pub enum Status {
    /// The account has a valid lease.
    Online,
    /// The account has no valid lease.
    Offline,
}

/// Reply to `GET /peers?after=NAME&limit=N`: accounts that are online, sorted by name.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Peers {
    /// At most `limit` accounts (100 by default, which is also the maximum).
    pub peers: Vec<Peer>,
    /// Value of `after` for the next page; absent on the last page.
    pub next: Option<String>,
}

/// Body of `POST /heartbeat`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct HeartbeatRequest {
    /// Username, which must be the session's own.
    pub username: String,
    /// Usernames whose presence the caller wants to know; at most 100.
    #[serde(default)]
    pub watch: Vec<String>,
}

/// Reply to `POST /heartbeat`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Heartbeat {
    /// Sentence for people, in the language of `Accept-Language`.
    #[serde(default)]
    pub text: String,
    /// Duration of the renewed lease, in milliseconds.
    pub lease_ms: u64,
    /// Requested interval between heartbeats, in milliseconds.
    pub interval_ms: u64,
    /// Watched accounts that exist.
    pub watched: Vec<Peer>,
    /// Sequence number of the caller's stored address statement, by which a caller notices that it
    /// is not its own; 0 if there is none.
    #[cfg_attr(feature = "schema", schemars(with = "u64"))]
    pub address_sequence: Option<u64>,
}

/// Body of `PUT /users/reconnect/{ip}/{username}`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ReconnectRequest {
    /// Port of the IP in the path.
    pub port: u16,
    /// `ADDRESS` statement that contains this IP and port.
    pub address_statement: Base64,
}

/// Body of `POST /account/password`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct PasswordRequest {
    /// Login secret, derived from the old password.
    pub old_password: Secret,
    /// Login secret, derived from the new password.
    pub new_password: Secret,
    /// Secret key of the account, sealed under the new password.
    pub sealed_by_password: Base64,
    /// The same key, sealed under the recovery code.
    pub sealed_by_recovery_code: Base64,
    /// `PASSWORD` statement over the hash of the newly sealed keys.
    pub statement: Base64,
}

/// Body of `POST /recovery/key`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RecoveryKeyRequest {
    /// Registered username.
    pub username: String,
    /// Secret that is derived from the recovery code; the code itself is never sent.
    pub proof: Secret,
}

/// Reply to `POST /recovery/key`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RecoveryKey {
    /// Secret key, sealed under the recovery code.
    pub sealed_by_recovery_code: Base64,
    /// Last sequence number used.
    pub sequence: u64,
    /// Credential version that the recovery replaces.
    pub credential_version: u64,
    /// Id of the device that has made the key, if no other one is known to have had it. Null after
    /// a login on another device, and after a deletion of the account.
    pub sole_device_id: Option<String>,
}

/// Body of `POST /recovery`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RecoveryRequest {
    /// Secret that is derived from the old recovery code.
    pub proof: Secret,
    /// Login secret, derived from the new password.
    pub new_password: Secret,
    /// Secret key of the account, sealed under the new password.
    pub sealed_by_password: Base64,
    /// The same key, sealed under the new recovery code.
    pub sealed_by_recovery_code: Base64,
    /// `PASSWORD` statement over the hash of the newly sealed keys.
    pub statement: Base64,
}

/// Body of `DELETE /account`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct DeleteRequest {
    /// Login secret, derived from the password.
    pub password: Secret,
    /// `DELETE` statement.
    pub statement: Base64,
}

/// Element of `GET /sessions`.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Session {
    /// Session id, 32 hexadecimal digits; `DELETE /sessions/{id}` ends the session.
    pub session_id: String,
    /// Device id, 32 hexadecimal digits.
    pub device_id: String,
    /// Name given by the device.
    pub device_name: String,
    /// Time at which the session began.
    pub created_unix_ms: u64,
    /// Time at which the session expires.
    pub expires_unix_ms: u64,
    /// True for the session that sent the request.
    pub current: bool,
}

/// Reply to `GET /cluster`, which needs no login: the data that a client needs before it can sign a
/// statement.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Cluster {
    /// Cluster id, 32 hexadecimal digits. Statements are signed for it.
    pub cluster_id: String,
    /// Node id of the manager that answered.
    pub node_id: u64,
    /// Node id of the leader; 0 unless this manager reaches one.
    pub leader: u64,
    /// Number of voting managers: 2k+1.
    pub voters: u32,
    /// REST addresses of all managers, host:port.
    pub managers: Vec<String>,
    /// Version of the manager's program; empty for clients if operators have a port of their own.
    pub version: String,
    /// Id of the managers that run now. It changes when they are restored from a backup, while
    /// `cluster_id` stays.
    #[serde(default)]
    pub instance_id: String,
    /// Certificates of the authorities that managers trust, PEM. While the authority is changed,
    /// there are two. Clients keep them.
    #[serde(default)]
    pub authorities: String,
}

/// Body of every failure: `application/problem+json` (RFC 9457).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Problem {
    /// Kind of problem, for programs: `/problems/…`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Kind of problem, for users, in the language of `Accept-Language`.
    pub title: String,
    /// HTTP status, repeated.
    pub status: u16,
    /// Description of this occurrence, in English.
    pub detail: String,
    /// Id of the request in the manager's log.
    pub request_id: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_and_bytes_are_not_printed() {
        let login = LoginRequest {
            username: "alice".into(),
            password: Secret("correct horse".into()),
            device_id: String::new(),
            device_name: String::new(),
            ip: None,
            port: None,
            address_statement: Some(Base64(b"battery".to_vec())),
        };
        let shown = format!("{login:?}");
        assert!(!shown.contains("horse") && !shown.contains("battery"), "{shown}");
    }

    #[test]
    fn bytes_survive_their_text_and_bad_text_is_refused() {
        let bytes = Base64(vec![0, 1, 254, 255]);
        let text = serde_json::to_string(&bytes).unwrap();
        assert_eq!(serde_json::from_str::<Base64>(&text).unwrap(), bytes);
        assert!(serde_json::from_str::<Base64>("\"*\"").is_err());
    }

    #[test]
    fn unknown_fields_are_refused() {
        let text = r#"{"username":"alice","watch":[],"more":1}"#;
        assert!(serde_json::from_str::<HeartbeatRequest>(text).is_err());
    }
}
