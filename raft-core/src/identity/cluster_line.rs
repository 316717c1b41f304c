//! The line of the identity file that names the node's cluster.

use raft_core_wire::member::ClusterId;

use crate::identity::text_file::read_id;

/// Cluster id of a node that does not belong to a cluster yet.
pub(crate) const NO_CLUSTER: ClusterId = ClusterId::new([0; 16]);

/// Text for [`NO_CLUSTER`].
const NONE: &str = "none";

/// Returns the line for a cluster id, or for [`NO_CLUSTER`].
pub(crate) fn cluster_line(cluster_id: ClusterId) -> String {
    match cluster_id {
        NO_CLUSTER => format!("cluster {NONE}"),
        cluster_id => format!("cluster {cluster_id}"),
    }
}

/// Parses the cluster id in the line.
pub(crate) fn read_cluster(text: &str) -> Option<ClusterId> {
    if text == NONE { Some(NO_CLUSTER) } else { read_id(text).map(ClusterId::new) }
}
