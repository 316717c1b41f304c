//! Assigns a node without a cluster to one, permanently.

use std::io;

use raft_core_wire::member::ClusterId;

use crate::identity::cluster_line::{NO_CLUSTER, cluster_line};
use crate::identity::text_file::DataFiles;

/// Assigns the node of this directory to a cluster, durably. Fails if it already belongs to another
/// cluster, or if a disk operation fails. Blocks.
pub(crate) fn adopt_cluster(files: &DataFiles, cluster_id: ClusterId) -> io::Result<()> {
    let file = files.file("identity");
    let mut lines = file
        .read()
        .map_err(io::Error::other)?
        .ok_or_else(|| io::Error::other(format!("{} is gone", file.path().display())))?;
    let (none, ours) = (cluster_line(NO_CLUSTER), cluster_line(cluster_id));
    if lines.contains(&ours) {
        return Ok(());
    }
    match lines.iter_mut().find(|line| **line == none) {
        Some(line) => *line = ours,
        None => return Err(io::Error::other("the node belongs to another cluster already")),
    }
    file.write(&lines)
}
