//! Settings that a manager needs, by the way in which it finds the others.

use crate::settings::Settings;

impl Settings {
    /// Returns `true` if there are settings of a fixed list.
    pub(super) fn is_listed(&self) -> bool {
        self.node_id.is_some() || !self.members.is_empty() || self.join_cluster.is_some()
    }

    /// Returns `true` if something leads to other managers.
    pub(super) fn finds(&self) -> bool {
        self.discovery_dns.is_some()
            || !self.discovery_hosts.is_empty()
            || self.discovery_scan.is_some()
    }

    /// Returns the required flags that are missing.
    pub(super) fn missing(&self) -> Vec<&'static str> {
        let (is_listed, finds) = (self.is_listed(), self.finds());
        let is_alone = self.bootstrap_expect.is_none_or(|expect| expect < 2);
        let needed = [
            ("--node-id", !is_listed || self.node_id.is_some()),
            ("--member", !is_listed || !self.members.is_empty()),
            ("--bootstrap-expect", is_listed || self.bootstrap_expect.is_some()),
            ("--discovery-dns, --discovery-host or --discovery-scan", is_alone || finds),
            ("--data-dir", self.data_dir.is_some()),
            ("--ca", self.ca.is_some()),
            ("--cert", self.cert.is_some()),
            ("--key", self.key.is_some()),
        ];
        needed.iter().filter(|(_, given)| !given).map(|(flag, _)| *flag).collect()
    }
}
