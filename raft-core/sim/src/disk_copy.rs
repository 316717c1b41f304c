//! Copies of a member's data, as backups and snapshots of volumes make them.

use raft_core::membership::NodeId;

use crate::world::{Data, World};

/// Data of a member at some time in the past.
#[derive(Clone)]
pub(crate) struct DiskCopy {
    pub(crate) data: Data,
    node_id: NodeId,
    /// Number of the node's last start.
    start: u64,
}

impl DiskCopy {
    /// Copies the data of a member that is down; `None` if it is up or has no data.
    pub(crate) fn of(world: &World, id: NodeId) -> Option<DiskCopy> {
        let node_id = world.on_duty().get(&id)?.node_id?;
        if world.cluster.find(id).is_some() {
            return None;
        }
        let data = world.data(id);
        let identity = lines(world, id, "identity");
        let start = identity.iter().find(|words| words[0] == "started")?[1].parse().ok()?;
        Some(DiskCopy { data, node_id, start })
    }

    /// Returns `true` if all other members have met a later start than that of the copy. Only then
    /// can they notice that the data is outdated.
    pub(crate) fn is_outdated(&self, world: &World, id: NodeId) -> bool {
        let own = self.node_id.to_string();
        let has_met = |other: NodeId| {
            lines(world, other, "peers").iter().any(|words| match words.as_slice() {
                [id, _, start, _] => *id == own && start.parse().is_ok_and(|s: u64| s > self.start),
                _ => false,
            })
        };
        world.on_duty().into_keys().filter(|other| *other != id).all(has_met)
    }
}

/// Returns the words of each line of a text file in a node's data directory.
fn lines(world: &World, id: NodeId, file: &str) -> Vec<Vec<String>> {
    let path = world.cluster.directory(id).join("node").join(file);
    let bytes = world.disk(id).bytes(&path).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes).into_owned();
    text.lines().map(|line| line.split(' ').map(str::to_owned).collect()).collect()
}
