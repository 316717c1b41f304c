//! Ports, directories and certificates of managers that will run in this process.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;

use raft_core::membership::Member;
use telegraph_test_support::reserve;
use tempfile::TempDir;
use tokio::net::TcpSocket;

use crate::certs::{Authority, generate_authority};
use crate::config::{ManagerConfig, RegistrationPolicy};
use crate::limits::limiter::LoginLimit;

/// Managers with the ids from 1. Their ports stay reserved until this value is dropped.
#[derive(Debug)]
pub struct Plan {
    pub authority: Authority,
    pub directory: TempDir,
    pub configs: Vec<ManagerConfig>,
    _ports: Vec<TcpSocket>,
}

impl Plan {
    /// Plans a static list of managers with open registration, cheap password hashes and generous
    /// limits on logins.
    pub fn new(count: u64, ip: Ipv4Addr, directory: TempDir) -> anyhow::Result<Self> {
        let authority = generate_authority()?;
        let credentials = authority.issue(&[])?;
        let (mut ports, mut members) = (Vec::new(), Vec::new());
        for id in 1..=count {
            let (raft, rest) = (reserve(ip, 0)?, reserve(ip, 0)?);
            let address = raft.local_addr()?.to_string();
            let service_address = rest.local_addr()?.to_string();
            members.push(Member { id, address, service_address, ..Member::default() });
            ports.extend([raft, rest]);
        }
        let mut plan = Self { authority, directory, configs: Vec::new(), _ports: ports };
        for member in &members {
            plan.configs.push(ManagerConfig {
                node: raft_core::Config {
                    node_id: member.id,
                    data_dir: plan.data_dir(member.id),
                    listen: member.address.parse()?,
                    members: members.clone(),
                    tls: Some(credentials.clone().into()),
                    ..raft_core::Config::default()
                },
                rest_listen: member.service_address.parse()?,
                discovery_listen: None,
                presence_interval: Duration::from_millis(50),
                bcrypt_cost: 4,
                registration: RegistrationPolicy::Open,
                login_limit: LoginLimit { burst: 200, ..LoginLimit::default() },
                network_limit: LoginLimit { burst: 2000, ..LoginLimit::default() },
                ..ManagerConfig::default()
            });
        }
        Ok(plan)
    }

    pub fn data_dir(&self, id: u64) -> PathBuf {
        self.directory.path().join(format!("manager-{id}"))
    }
}
