//! Known members, the last known leader, and the connections to them.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use raft_core_wire::member::ClusterId;
use raft_core_wire::schema::Schema;

use crate::connection::Connection;

/// Maximum number of addresses kept. It exceeds the size of any cluster, and bounds the addresses
/// that hints can add.
const ADDRESSES_MAX: usize = 64;

/// Addresses and connections of one client.
///
/// - Holds at most [`ADDRESSES_MAX`] addresses, each once, and connections to these only.
#[derive(Debug, Default)]
pub(crate) struct Route {
    /// Types of the member that described them last.
    pub(crate) schema: Option<Arc<Schema>>,
    addresses: Vec<String>,
    leader: Option<String>,
    /// Member to which queries go first, once one has ended.
    reader: Option<String>,
    connections: HashMap<String, Arc<Connection>>,
    /// Id of the first connection's cluster. Later connections must belong to the same cluster.
    cluster_id: Option<ClusterId>,
}

impl Route {
    pub(crate) fn new(cluster_id: Option<ClusterId>) -> Route {
        Route { cluster_id, ..Route::default() }
    }

    pub(crate) fn cluster_id(&self) -> Option<ClusterId> {
        self.cluster_id
    }

    /// All addresses, the last known leader first.
    pub(crate) fn addresses(&self) -> impl Iterator<Item = &String> {
        let rest = self.addresses.iter().filter(|address| Some(*address) != self.leader.as_ref());
        self.leader.iter().chain(rest)
    }

    /// Returns the first address that is not in `tried`.
    pub(crate) fn untried(&self, tried: &[String]) -> Option<String> {
        self.addresses().find(|address| !tried.contains(address)).cloned()
    }

    /// Adds an address unless the limit is reached.
    pub(crate) fn learn(&mut self, address: &str) {
        let known = self.addresses.iter().any(|there| there == address);
        if !known && self.addresses.len() < ADDRESSES_MAX {
            self.addresses.push(address.to_owned());
        }
        assert!(self.addresses.len() <= ADDRESSES_MAX, "addresses are bounded");
    }

    /// Returns the connection to the last known leader.
    pub(crate) fn leader(&self) -> Option<Arc<Connection>> {
        self.connection(self.leader.as_ref()?)
    }

    pub(crate) fn connection(&self, address: &str) -> Option<Arc<Connection>> {
        self.connections.get(address).cloned()
    }

    /// Stores a connection after its handshake. Returns false if it belongs to another cluster than
    /// the first connection, which may have been made in the meantime.
    pub(crate) fn keep(&mut self, connection: &Arc<Connection>) -> bool {
        let cluster_id = *self.cluster_id.get_or_insert(connection.cluster_id);
        let ours = cluster_id == connection.cluster_id;
        if ours && self.addresses.contains(&connection.address) {
            self.connections.insert(connection.address.clone(), Arc::clone(connection));
        }
        ours
    }

    /// Returns the longest round trip of the connections.
    pub(crate) fn round_trip(&self) -> Duration {
        self.connections.values().map(|connection| connection.round_trip).max().unwrap_or_default()
    }

    /// Removes a failed connection, unless it was replaced already. Its address no longer counts as
    /// the leader.
    pub(crate) fn lose(&mut self, failed: &Arc<Connection>) {
        if self.connections.get(&failed.address).is_none_or(|kept| Arc::ptr_eq(kept, failed)) {
            self.connections.remove(&failed.address);
            self.unseat(&failed.address);
        }
    }

    /// Records that `address` is not the leader, or no longer is.
    pub(crate) fn unseat(&mut self, address: &str) {
        if self.leader.as_deref() == Some(address) {
            self.leader = None;
        }
    }

    /// Returns the member to which a query goes first.
    pub(crate) fn reader(&self) -> Option<String> {
        let connected = || self.addresses().find(|it| self.connections.contains_key(*it));
        self.reader.as_ref().or_else(connected).or(self.addresses.first()).cloned()
    }

    /// Records that `address` has answered a query.
    pub(crate) fn read_at(&mut self, address: &str) {
        address.clone_into(self.reader.get_or_insert_default());
    }

    /// Makes queries begin behind the member at which one began in vain, unless they have moved.
    pub(crate) fn pass_reader(&mut self, failed: Option<String>) {
        if self.reader() == failed {
            let mut rest = self.addresses.iter().skip_while(|it| Some(*it) != failed.as_ref());
            self.reader = rest.nth(1).or(self.addresses.first()).cloned();
        }
    }

    /// Records that `address` is the leader. Returns true if that is a change.
    pub(crate) fn crown(&mut self, address: &str) -> bool {
        if self.leader.as_deref() == Some(address) {
            return false;
        }
        self.learn(address);
        self.leader = Some(address.to_owned());
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_leader_is_asked_first_until_it_is_lost() {
        let mut route = Route::new(None);
        for address in ["a:1", "b:1", "c:1", "b:1"] {
            route.learn(address);
        }
        assert!(route.crown("b:1") && !route.crown("b:1"));
        assert!(route.addresses().eq(["b:1", "a:1", "c:1"]));
        assert_eq!(route.untried(&["b:1".to_owned()]).as_deref(), Some("a:1"));
        route.unseat("a:1");
        assert!(route.addresses().eq(["b:1", "a:1", "c:1"]));
        route.unseat("b:1");
        assert!(route.addresses().eq(["a:1", "b:1", "c:1"]));
    }

    #[test]
    fn hints_cannot_fill_the_memory() {
        let mut route = Route::new(None);
        for port in 1..=1000 {
            route.learn(&format!("host:{port}"));
        }
        let all: Vec<String> = route.addresses().cloned().collect();
        assert_eq!(all.len(), ADDRESSES_MAX);
        assert_eq!(route.untried(&all), None);
    }
}
