//! How a manager gets to know the others: by searching for them, or from a fixed list.

use raft_core_net::everywhere;
use raft_core_ops::cli::assembly::{HostFlag, RAFT_PORT, Sources, assembly};
use telegraph_service::{ConfigError, ManagerConfig};

use crate::settings::flags::{ClusterFlag, DurationFlag};
use crate::settings::members::MemberFlag;
use crate::settings::{Settings, host_name, set};

impl Settings {
    /// Configures a manager that finds the others by itself.
    pub(super) fn search_for_members(
        self,
        expect: u32,
        config: &mut ManagerConfig,
    ) -> Result<(), ConfigError> {
        let wrong = |field, why: &str| Err(ConfigError { field, why: why.into() });
        if self.advertise.as_ref().is_some_and(HostFlag::has_port) {
            return wrong(
                "advertise",
                "must be a host without a port; set ports with --raft-listen and --rest-listen",
            );
        }
        if self.rest_listen.is_some_and(|address| address.port() == 0) {
            return wrong("rest_listen", "needs a fixed port to advertise, not 0");
        }
        let name = self.name.unwrap_or_else(host_name);
        let host = self.advertise.unwrap_or_else(|| HostFlag::named(&name));
        config.node.listen = self.raft_listen.unwrap_or_else(|| everywhere(RAFT_PORT));
        set(&mut config.rest_listen, self.rest_listen);
        let (hosts, dns) = (self.discovery_hosts, self.discovery_dns);
        let sources = Sources { hosts, dns, scan: self.discovery_scan };
        let listen = (config.node.listen, config.rest_listen);
        let mut assembly = assembly(name, &host, expect, sources, listen);
        set(&mut assembly.dead_after, self.dead_after.map(|DurationFlag(time)| time));
        config.node.assembly = Some(assembly);
        Ok(())
    }

    /// Configures a manager of a fixed list. It listens at the ports of the list.
    pub(super) fn list_members(self, config: &mut ManagerConfig) {
        config.node.node_id = self.node_id.unwrap_or_default();
        config.node.cluster_id = self.join_cluster.map(|ClusterFlag(id)| id);
        config.node.members = self.members.into_iter().map(|MemberFlag(member)| member).collect();
        let own = config.node.this_member().cloned().unwrap_or_default();
        let listed = |address: &str| address.rsplit_once(':')?.1.parse().ok().map(everywhere);
        config.node.listen =
            self.raft_listen.or(listed(&own.address)).unwrap_or_else(|| everywhere(0));
        set(&mut config.rest_listen, self.rest_listen.or(listed(&own.service_address)));
    }
}
