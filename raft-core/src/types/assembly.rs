//! Settings of a node that finds its cluster by itself.

use std::net::SocketAddr;
use std::time::Duration;

use raft_core_net::discovery::Discovery;

use crate::types::name;

/// Settings for finding a cluster, or forming one with other nodes.
///
/// The settings are the same on every node, except for the name and the addresses. `name`,
/// `address`, `discovery` and `bootstrap_expect` have no useful default.
#[derive(Clone, Debug)]
pub struct Assembly {
    /// Name of the node, unique among running nodes: 1 to 64 letters, digits, dots, dashes and
    /// underscores. It survives the loss of the node's data: a new node with the same name replaces
    /// the former member.
    pub name: String,
    /// Address (`host:port`) at which the other members reach this node; may change between starts.
    /// Use a host name if there is one, because it is resolved at each reconnect.
    pub address: String,
    /// Address (`host:port` or URL) for clients of the application; empty if there is none.
    pub service_address: String,
    /// Sources of the addresses of other nodes, in the same form as `address`. If no cache file is
    /// set, one in the data directory is used.
    pub discovery: Discovery,
    /// Number of nodes that form the cluster, and number of voters it should have afterwards; 1 to
    /// 31, the same on every node. Odd numbers are better: four voters tolerate no more failures
    /// than three.
    pub bootstrap_expect: u32,
    /// UDP address at which this node answers the sweeps of other nodes; default `None`, which does
    /// not answer. The answer contains the port of `address`.
    pub answer_sweeps_at: Option<SocketAddr>,
    /// Pause between two rounds of discovery while this node belongs to no cluster, varied randomly
    /// by up to half; 10 ms to 60 s, default 1 s.
    pub round_pause: Duration,
    /// Time for which a member must be silent before a new node of the same name replaces it; at
    /// least 1 s, default 5 s. It should be longer than a restart takes.
    pub replace_after: Duration,
    /// Time for which a voter must be silent before a standby, a member beyond `bootstrap_expect`,
    /// gets its vote; at least `replace_after`. The default, 5 minutes, counts as `replace_after`
    /// if that is longer. The silent member is a standby itself when it returns. `Duration::MAX`
    /// leaves it its vote forever. A leader counts only the silence that it has observed itself, so
    /// keep this well below the time between restarts.
    pub dead_after: Duration,
}

impl Default for Assembly {
    fn default() -> Assembly {
        Assembly {
            name: String::new(),
            address: String::new(),
            service_address: String::new(),
            discovery: Discovery::default(),
            bootstrap_expect: 0,
            answer_sweeps_at: None,
            round_pause: Duration::from_secs(1),
            replace_after: Duration::from_secs(5),
            dead_after: Duration::from_secs(300),
        }
    }
}

impl Assembly {
    /// Validates the settings. Returns the invalid field and the reason.
    pub(crate) fn check(&self, members_max: usize) -> Result<(), (&'static str, String)> {
        let sound = |holds: bool, field, why: &str| match holds {
            true => Ok(()),
            false => Err((field, why.to_owned())),
        };
        name::check_name(&self.name).map_err(|why| ("assembly.name", why.to_string()))?;
        Discovery::fixed([&self.address])
            .validate()
            .map_err(|error| ("assembly.address", error.to_string()))?;
        name::check_address(&self.service_address)
            .map_err(|why| ("assembly.service_address", why.to_string()))?;
        self.discovery.validate().map_err(|error| ("assembly.discovery", error.to_string()))?;
        let expect = usize::try_from(self.bootstrap_expect).unwrap_or(usize::MAX);
        let within = (1..=members_max).contains(&expect);
        sound(within, "assembly.bootstrap_expect", "must be between 1 and 31")?;
        let bounds = Duration::from_millis(10)..=Duration::from_secs(60);
        let within = bounds.contains(&self.round_pause);
        sound(within, "assembly.round_pause", "must be between 10 ms and 60 s")?;
        let long = self.replace_after >= Duration::from_secs(1);
        sound(long, "assembly.replace_after", "must be at least 1 s")?;
        let is_default = self.dead_after == Assembly::default().dead_after;
        let long = is_default || self.dead_after >= self.replace_after;
        sound(long, "assembly.dead_after", "must be at least as long as replace_after")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sound() -> Assembly {
        Assembly {
            name: "a".into(),
            address: "a:1".into(),
            bootstrap_expect: 3,
            ..Assembly::default()
        }
    }

    #[test]
    fn a_long_replace_after_needs_no_other_setting() {
        Assembly { replace_after: Duration::from_secs(3600), ..sound() }.check(31).unwrap();
    }

    #[test]
    fn each_setting_out_of_bounds_is_named() {
        sound().check(31).unwrap();
        type Spoil = fn(&mut Assembly);
        let faults: [(&str, Spoil); 9] = [
            ("assembly.name", |a| a.name = String::new()),
            ("assembly.address", |a| a.address = "a".into()),
            ("assembly.service_address", |a| a.service_address = "a b".into()),
            ("assembly.discovery", |a| a.discovery = Discovery::fixed(["nowhere"])),
            ("assembly.bootstrap_expect", |a| a.bootstrap_expect = 0),
            ("assembly.bootstrap_expect", |a| a.bootstrap_expect = 32),
            ("assembly.round_pause", |a| a.round_pause = Duration::ZERO),
            ("assembly.replace_after", |a| a.replace_after = Duration::ZERO),
            ("assembly.dead_after", |a| a.dead_after = Duration::from_secs(4)),
        ];
        for (field, spoil) in faults {
            let mut settings = sound();
            spoil(&mut settings);
            assert_eq!(settings.check(31).unwrap_err().0, field);
        }
    }
}
