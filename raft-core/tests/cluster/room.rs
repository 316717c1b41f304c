//! Small separate file systems for the members' data, which tests can fill up.

use raft_core::Config;
use raft_core::membership::NodeId;

use super::harness::Cluster;
pub(crate) use crate::mounted::{MIB, Room};

/// Forms a cluster whose members have a file system of 32 MiB each.
pub(crate) async fn cramped(
    adjust: impl Fn(&mut Config) + Send + Sync + 'static,
) -> (Vec<Room>, Cluster) {
    let cluster = Cluster::prepare_on_tcp(3, adjust).await;
    let rooms = (1..=3).map(|id| Room::mount(&cluster.data_dir(id), 32 * MIB)).collect();
    cluster.form().await;
    (rooms, cluster)
}

/// Returns the file system of a member.
pub(crate) fn room(rooms: &[Room], id: NodeId) -> &Room {
    &rooms[id as usize - 1]
}
