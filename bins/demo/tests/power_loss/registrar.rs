//! Writes to the managers, many times as fast as the client program makes them.

use std::fs;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ed25519_dalek::SigningKey;
use raft_core::membership::discovery::Discovery;
use telegraph_client::managers::ManagerClient;
use telegraph_client::proto::identity::{RegisterBody, SealedKeys, StatementKind};
use telegraph_client::proto::rest::{Base64, RegisterRequest, Secret};
use telegraph_client::proto::statement::{sealed_keys_hash, sign};
use telegraph_client::trust::Trust;

use crate::system::{RECOVERY, System};

/// Registers accounts whose names begin with `prefix`, `most` or until `stop` is set. Returns the
/// names of those that were acknowledged.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn register_until(
    system: &System,
    prefix: &str,
    most: u64,
    stop: &AtomicBool,
) -> Vec<String> {
    let trust = Trust::Authority(fs::read(system.authority()).unwrap());
    let managers = Discovery::fixed(system.addresses());
    let client = ManagerClient::new(trust, managers, RECOVERY, |_| {}).unwrap();
    let mut acknowledged = Vec::new();
    let registering = async {
        let cluster = client.cluster().await.unwrap().cluster_id;
        let cluster = u128::from_str_radix(&cluster, 16).unwrap().to_be_bytes();
        for name in (0..most).map(|number| format!("{prefix}-{number}")) {
            if client.register(&registration(&name, cluster)).await.is_ok() {
                acknowledged.push(name);
            }
        }
    };
    let stopped = async {
        while !stop.load(Ordering::Relaxed) {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::select! {
        () = registering => {}
        () = stopped => {}
    }
    acknowledged
}

fn registration(name: &str, cluster: [u8; 16]) -> RegisterRequest {
    let key = SigningKey::try_from(format!("{name:32}").as_bytes()).unwrap();
    let sealed = SealedKeys { by_password: vec![1; 105], by_recovery_code: vec![2; 105] };
    let body = RegisterBody {
        username: name.into(),
        public_key: key.verifying_key().as_bytes().into(),
        sealed_keys_hash: sealed_keys_hash(&sealed).into(),
        issued_unix_ms: 1,
    };
    RegisterRequest {
        invitation: None,
        statement: Base64::statement(&sign(&key, cluster, StatementKind::Register, 1, &body)),
        username: body.username,
        public_key: Base64(body.public_key),
        password: Secret("a derived password".into()),
        sealed_by_password: Base64(sealed.by_password),
        sealed_by_recovery_code: Base64(sealed.by_recovery_code),
        device_id: "1".repeat(32),
    }
}
