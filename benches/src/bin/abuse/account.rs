//! Accounts without a client program, for requests sent directly to managers.

use std::net::Ipv4Addr;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use ed25519_dalek::SigningKey;
use http::Method;
use serde::de::IgnoredAny;
use telegraph_benches::registration;
use telegraph_proto::account::PublicKey;
use telegraph_proto::identity::{AddressBody, StatementKind};
use telegraph_proto::rest::{
    Base64, LoggedIn, LoginRequest, ReconnectRequest, RegisterRequest, Secret,
};
use telegraph_proto::statement::sign;

use crate::https::{Connection, json};

const DEVICE: [u8; 16] = [3; 16];
const PASSWORD: &str = "what a client makes of the right password";

/// An account that exists or is about to be registered.
#[derive(Debug)]
pub(crate) struct Account {
    name: String,
    cluster_id: [u8; 16],
    key: SigningKey,
    token: String,
    /// Sequence number of the last statement. Each statement needs a higher number than all before
    /// it.
    sequence: AtomicU64,
}

impl Account {
    /// Creates an account. `name` has at most 32 bytes and must be unique.
    pub(crate) fn new(name: String, cluster_id: [u8; 16]) -> Account {
        // The key is derived from the name; it does not have to be secret.
        let mut secret = [0; 32];
        let bytes = name.as_bytes();
        let length = bytes.len().min(secret.len());
        secret[..length].copy_from_slice(&bytes[..length]);
        let key = SigningKey::from_bytes(&secret);
        Account { name, cluster_id, key, token: String::new(), sequence: AtomicU64::new(1) }
    }

    /// Returns the same key with another name, which may belong to another user.
    pub(crate) fn named(self, name: &str) -> Account {
        Account { name: name.into(), ..self }
    }

    /// Token of the session that [`Account::enrol`] opened.
    pub(crate) fn token(&self) -> &str {
        &self.token
    }

    /// Returns the request that registers this account.
    pub(crate) fn registration(&self) -> RegisterRequest {
        let (statement, sealed_keys) = registration(&self.key, self.cluster_id, self.name.clone());
        let public_key = PublicKey::from(self.key.verifying_key()).as_bytes().to_vec();
        RegisterRequest {
            username: self.name.clone(),
            password: Secret(PASSWORD.into()),
            public_key: Base64(public_key),
            sealed_by_password: Base64(sealed_keys.by_password),
            sealed_by_recovery_code: Base64(sealed_keys.by_recovery_code),
            statement: Base64::statement(&statement),
            device_id: hex(&DEVICE),
            invitation: None,
        }
    }

    /// Returns the login request of this account.
    pub(crate) fn login(&self) -> LoginRequest {
        login(&self.name, PASSWORD)
    }

    /// Returns the body of a heartbeat.
    pub(crate) fn heartbeat(&self) -> bytes::Bytes {
        serde_json::json!({ "username": self.name }).to_string().into()
    }

    /// Registers the account and logs in, as [`Account::announce`] requires.
    pub(crate) async fn enrol(&mut self, connection: &Connection) -> anyhow::Result<()> {
        let _: IgnoredAny = connection.post("/register", &self.registration()).await?;
        let session: LoggedIn = connection.post("/login", &self.login()).await?;
        self.token = session.token.0;
        Ok(())
    }

    /// Changes the account's address, which is a write without a password hash.
    pub(crate) async fn announce(&self, connection: &Connection) -> anyhow::Result<()> {
        let sequence = self.sequence.fetch_add(1, Relaxed) + 1;
        let (ip, port) = (Ipv4Addr::new(192, 0, 2, 1), 7000);
        let body = AddressBody {
            addresses: vec![format!("{ip}:{port}")],
            device_id: DEVICE.to_vec(),
            issued_unix_ms: 1,
        };
        let statement = sign(&self.key, self.cluster_id, StatementKind::Address, sequence, &body);
        let request = ReconnectRequest { port, address_statement: Base64::statement(&statement) };
        let path = format!("/users/reconnect/{ip}/{}", self.name);
        let body = json(&request);
        let (status, _) = connection.send(Method::PUT, &path, Some(&self.token), body).await?;
        anyhow::ensure!(status.is_success(), "{path}: {status}");
        Ok(())
    }
}

/// Returns the body of a login with an invented name.
pub(crate) fn wrong_login(number: u64) -> bytes::Bytes {
    json(&login(&format!("nobody-{number}"), "a guess"))
}

fn login(name: &str, password: &str) -> LoginRequest {
    LoginRequest {
        username: name.into(),
        password: Secret(password.into()),
        device_id: hex(&DEVICE),
        device_name: String::new(),
        ip: None,
        port: None,
        address_statement: None,
    }
}

fn hex(bytes: &[u8; 16]) -> String {
    format!("{:032x}", u128::from_be_bytes(*bytes))
}

/// Parses a cluster id as returned by managers.
pub(crate) fn parse_cluster_id(text: &str) -> anyhow::Result<[u8; 16]> {
    anyhow::ensure!(text.len() == 32, "{text:?} is not the id of a cluster");
    Ok(u128::from_str_radix(text, 16)?.to_be_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_read_as_they_are_written() {
        let id = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 255];
        assert_eq!(parse_cluster_id(&hex(&id)).unwrap(), id);
        assert!(parse_cluster_id("12").is_err());
    }
}
