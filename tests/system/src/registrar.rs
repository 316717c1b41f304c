//! Writes to the managers, many times as fast as the client program makes them.

use std::fs;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use raft_core::membership::discovery::Discovery;
use telegraph_sdk::managers::ManagerClient;
use telegraph_sdk::trust::Trust;
use telegraph_service::testing::{RECOVERY, System};

use crate::registration::registration;

/// Registers accounts whose names begin with `prefix`, `most` or until `stop` is set. Returns the
/// names of those that were acknowledged.
#[tokio::main(flavor = "current_thread")]
pub async fn register_until(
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
