//! Users with a key, a password and a device, and the JSON that their clients would send.

use std::cell::Cell;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ed25519_dalek::{Signer as _, SigningKey};
use identity_store::Command;
use prost::Message;
use raft_core::membership::ClusterId;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use telegraph_proto::account::{AccountId, DeviceId, PublicKey};
use telegraph_proto::identity::{
    AddressBody, DeleteBody, HandoverBody, PasswordBody, RegisterBody, SealedKeys, SignedStatement,
    StatementKind,
};
use telegraph_proto::rest::Base64;
use telegraph_proto::statement::{self, sealed_keys_hash};
use telegraph_proto::verifier::with_verifier;
use telegraph_test_support::until;

use crate::harness::{STEP_TIMEOUT, TestManager};

pub(crate) struct TestUser {
    pub(crate) username: String,
    pub(crate) password: String,
    pub(crate) key: SigningKey,
    pub(crate) device: [u8; 16],
    pub(crate) cluster: [u8; 16],
    /// Last sequence number that was used.
    pub(crate) sequence: Cell<u64>,
}

impl TestUser {
    /// Creates a user. The key is derived from the name: the same name is the same user.
    pub(crate) fn new(username: &str, cluster: ClusterId) -> Self {
        let mut seed = [7; 32];
        seed[..username.len()].copy_from_slice(username.as_bytes());
        Self {
            username: username.into(),
            password: format!("the password of {username}"),
            key: SigningKey::from_bytes(&seed),
            device: [seed[0]; 16],
            cluster: *cluster.as_bytes(),
            sequence: Cell::new(0),
        }
    }

    /// Registers, logs in and goes online. Returns the token.
    pub(crate) async fn register_and_connect(&self, server: &TestManager) -> String {
        self.register(server).await;
        let token = self.login(server).await;
        self.come_online(server, &token).await;
        token
    }

    /// Sends the first heartbeat after a login. The login alone does not make a user online.
    pub(crate) async fn come_online(&self, server: &TestManager, token: &str) {
        let name = &self.username;
        until("who only logged in is offline", async || !server.shows_online(name)).await;
        let beat = server
            .send_request("POST", "/heartbeat", Some(token), Some(self.heartbeat_body()))
            .await;
        assert_eq!(beat.status, 200, "{beat:?}");
        until("who is heard is online", async || server.shows_online(name)).await;
    }

    pub(crate) async fn register(&self, server: &TestManager) {
        let response =
            server.send_request("POST", "/register", None, Some(self.register_body())).await;
        assert_eq!(response.message()["account_id"], self.account_id(), "{response:?}");
    }

    pub(crate) async fn login(&self, server: &TestManager) -> String {
        let response = server.send_request("POST", "/login", None, Some(self.login_body())).await;
        response.message()["token"].as_str().unwrap().to_owned()
    }

    /// Returns the token of a session that is shorter than the minimum that can be configured.
    pub(crate) async fn login_for_a_second(&self, server: &TestManager) -> String {
        let bytes = [7; 32];
        let token = format!("tg_{}", URL_SAFE_NO_PAD.encode(bytes));
        let login = Command::CreateSession {
            account_id: self.account_id().parse::<AccountId>().unwrap(),
            credential_version: 1,
            token_hash: Sha256::digest(bytes).into(),
            session_id: [1; 16],
            device_id: DeviceId::new(self.device),
            device_name: String::new(),
            lifetime_ms: 1000,
            address: None,
            password_hash: None,
        };
        server.manager.node().propose(login.encode(), STEP_TIMEOUT).await.unwrap();
        token
    }

    pub(crate) fn account_id(&self) -> String {
        PublicKey::from(self.key.verifying_key()).account_id().to_string()
    }

    pub(crate) fn next(&self) -> u64 {
        self.sequence.set(self.sequence.get() + 1);
        self.sequence.get()
    }

    pub(crate) fn sign<B: Message>(&self, kind: StatementKind, body: &B) -> SignedStatement {
        statement::sign(&self.key, self.cluster, kind, self.next(), body)
    }

    /// Returns a stand-in for the sealed secret key. No part of it occurs elsewhere by chance.
    pub(crate) fn sealed(&self) -> SealedKeys {
        self.sealed_at(0)
    }

    /// Returns the sealed keys after a password change. Only the one sealed by password differs.
    pub(crate) fn resealed(&self) -> SealedKeys {
        let by_recovery_code = self.sealed().by_recovery_code;
        SealedKeys { by_recovery_code, ..self.sealed_at(1) }
    }

    fn sealed_at(&self, change: u8) -> SealedKeys {
        let signed = |by: u8| self.key.sign(&[by, change]).to_vec();
        SealedKeys {
            by_password: signed(1),
            by_recovery_code: with_verifier(&self.proof(change), &signed(2)),
        }
    }

    pub(crate) fn register_statement(&self) -> SignedStatement {
        let body = RegisterBody {
            username: self.username.clone(),
            public_key: self.key.verifying_key().to_bytes().to_vec(),
            sealed_keys_hash: sealed_keys_hash(&self.sealed()).into(),
            issued_unix_ms: 1,
        };
        self.sign(StatementKind::Register, &body)
    }

    pub(crate) fn register_body(&self) -> Value {
        self.register_body_with(&self.register_statement())
    }

    pub(crate) fn register_body_with(&self, statement: &SignedStatement) -> Value {
        json!({
            "username": self.username,
            "password": self.password,
            "public_key": text(Base64(self.key.verifying_key().to_bytes().to_vec())),
            "sealed_by_password": text(Base64(self.sealed().by_password)),
            "sealed_by_recovery_code": text(Base64(self.sealed().by_recovery_code)),
            "statement": text(Base64::statement(statement)),
            "device_id": hex::encode(self.device),
        })
    }

    pub(crate) fn login_body(&self) -> Value {
        json!({
            "username": self.username,
            "password": self.password,
            "device_id": hex::encode(self.device),
            "device_name": "a test",
        })
    }

    pub(crate) fn address_statement(&self, address: &str) -> SignedStatement {
        let body = AddressBody {
            addresses: vec![address.into()],
            device_id: self.device.to_vec(),
            issued_unix_ms: 1,
        };
        self.sign(StatementKind::Address, &body)
    }

    pub(crate) fn reconnect_body(&self, port: u16, statement: &SignedStatement) -> Value {
        json!({ "port": port, "address_statement": text(Base64::statement(statement)) })
    }

    pub(crate) fn password_statement(&self, credential_version: u64) -> SignedStatement {
        let sealed_keys_hash = sealed_keys_hash(&self.resealed()).into();
        let body = PasswordBody { credential_version, sealed_keys_hash, issued_unix_ms: 1 };
        self.sign(StatementKind::Password, &body)
    }

    pub(crate) fn password_body(&self, new: &str, statement: &SignedStatement) -> Value {
        json!({
            "old_password": self.password,
            "new_password": new,
            "sealed_by_password": text(Base64(self.resealed().by_password)),
            "sealed_by_recovery_code": text(Base64(self.resealed().by_recovery_code)),
            "statement": text(Base64::statement(statement)),
        })
    }

    /// Returns the proof of the recovery code after this number of recoveries.
    pub(crate) fn proof(&self, recoveries: u8) -> String {
        format!("code {recoveries} of {}", self.username)
    }

    pub(crate) fn recovery_statement(&self, credential_version: u64) -> SignedStatement {
        let sealed_keys_hash = sealed_keys_hash(&self.sealed_at(1)).into();
        self.sign(
            StatementKind::Password,
            &PasswordBody { credential_version, sealed_keys_hash, issued_unix_ms: 1 },
        )
    }

    pub(crate) fn recovery_body(&self, proof: &str, statement: &SignedStatement) -> Value {
        let mut body = self.password_body("a password that is remembered", statement);
        body.as_object_mut().unwrap().remove("old_password");
        body["proof"] = proof.into();
        body["sealed_by_recovery_code"] = text(Base64(self.sealed_at(1).by_recovery_code));
        body
    }

    pub(crate) fn delete_statement(&self) -> SignedStatement {
        let body = DeleteBody { username: self.username.clone(), issued_unix_ms: 1 };
        self.sign(StatementKind::Delete, &body)
    }

    pub(crate) fn delete_body(&self, statement: &SignedStatement) -> Value {
        json!({ "password": self.password, "statement": text(Base64::statement(statement)) })
    }

    pub(crate) fn erase_body(&self) -> Value {
        let mut body = self.delete_body(&self.delete_statement());
        body["proof"] = self.proof(0).into();
        body
    }

    /// Returns a user of the same name with another key and another password.
    pub(crate) fn successor(&self) -> Self {
        Self { username: self.username.clone(), ..Self::new("successor", self.cluster.into()) }
    }

    pub(crate) fn handover(&self, to: &Self) -> SignedStatement {
        let body = HandoverBody {
            username: to.username.clone(),
            old_public_key: self.key.verifying_key().to_bytes().into(),
            new_public_key: to.key.verifying_key().to_bytes().into(),
            sealed_old_key: vec![1; 73],
            issued_unix_ms: 1,
        };
        self.sign(StatementKind::Key, &body)
    }

    pub(crate) fn new_key_body(&self, new: &Self) -> Value {
        json!({
            "proof": self.proof(0),
            "handover": Base64::statement(&self.handover(new)),
            "new_password": new.password,
            "sealed_by_password": Base64(new.sealed().by_password),
            "sealed_by_recovery_code": Base64(new.sealed().by_recovery_code),
            "statement": Base64::statement(&new.register_statement()),
            "device_id": hex::encode(new.device),
        })
    }

    pub(crate) fn heartbeat_body(&self) -> Value {
        json!({ "username": self.username })
    }
}

pub(crate) fn text(bytes: Base64) -> Value {
    serde_json::to_value(bytes).unwrap()
}
