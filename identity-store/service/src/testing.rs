//! Managers for tests.
#![allow(missing_docs, clippy::unwrap_used)]
use crate::certs::generate_authority;
use crate::{Manager, ManagerConfig};
use std::net::TcpListener;
use std::path::Path;
pub async fn manager(directory: &Path) -> (Manager, String, Vec<u8>) {
    let credentials = generate_authority().unwrap().issue(&[]).unwrap();
    let free = || TcpListener::bind("127.0.0.1:0").unwrap();
    let ports = [free(), free()].map(|listener| listener.local_addr().unwrap());
    let [address, service_address] = ports.map(|address| address.to_string());
    let member = raft_core::membership::Member {
        id: 1,
        address,
        service_address: service_address.clone(),
        ..raft_core::membership::Member::default()
    };
    let node = raft_core::Config {
        node_id: 1,
        data_dir: directory.join("manager"),
        listen: ports[0],
        members: vec![member],
        tls: Some(credentials.clone().into()),
        ..raft_core::Config::default()
    };
    let config = ManagerConfig {
        node,
        rest_listen: ports[1],
        discovery_listen: None,
        bcrypt_cost: 4,
        ..ManagerConfig::default()
    };
    let manager = Box::pin(Manager::bind(config)).await.unwrap();
    (manager, service_address, credentials.ca_pem)
}
