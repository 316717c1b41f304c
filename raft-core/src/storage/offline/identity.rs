//! Reads the identity of a data directory.

use std::path::Path;
use std::sync::Arc;

use raft_core_base::disk::ReadOnlyDisk;
use raft_core_wire::member::{ClusterId, NodeId};

use crate::identity::known_incarnations::KnownIncarnations;
use crate::identity::text_file::DataFiles;
use crate::identity::{Identity, fence, read_identity};
use crate::storage::offline::error::{OfflineError, of_start};
use crate::storage::offline::locked_dir::{check_directory, lock_data_dir};

/// Identity of a data directory.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DirectoryIdentity {
    /// Id of the cluster.
    pub cluster_id: ClusterId,
    /// Id of the cluster in which its history began; `cluster_id`, unless the cluster was restored.
    pub lineage_id: ClusterId,
    /// Id of the node.
    pub node_id: NodeId,
    /// Random id created with the directory: a wiped node gets another one.
    pub incarnation: [u8; 16],
    /// Whether the node ever opened its log. If it did and the log is gone, the node must return
    /// under a new id.
    pub log_begun: bool,
    /// Known incarnations: the incarnation of each member at its last contact with this node, by
    /// member id.
    pub known_members: Vec<(NodeId, [u8; 16])>,
    /// Whether a node has the directory open now.
    pub in_use: bool,
    /// Whether the node is fenced.
    pub is_fenced: bool,
}

/// Returns the identity of a data directory, even while a node runs on it.
///
/// # Errors
/// [`OfflineError::Refused`] if no node was ever started there, [`OfflineError::Damaged`] if the
/// identity is unreadable.
pub fn identity(data_dir: &Path) -> Result<DirectoryIdentity, OfflineError> {
    check_directory(data_dir)?;
    let files = DataFiles::new(Arc::new(ReadOnlyDisk), data_dir);
    let found = read_identity(&files);
    let found = found.map_err(|error| of_start(files.file("identity").path(), error))?;
    let Some((identity, log_begun)) = found else {
        return Err(OfflineError::refused(
            data_dir,
            "holds no identity: no node was started here; check the path",
        ));
    };
    let peers = files.file("peers");
    let known_members = KnownIncarnations::open(peers.clone());
    let known_members = known_members.map_err(|error| of_start(peers.path(), error))?.all();
    let in_use = match lock_data_dir(data_dir) {
        Ok(_) => false,
        Err(OfflineError::InUse { .. }) => true,
        Err(other) => return Err(other),
    };
    let lineage_id = identity.lineage_id();
    let Identity { cluster_id, node_id, incarnation, .. } = identity;
    let known_members =
        known_members.into_iter().map(|(id, known)| (id, known.incarnation)).collect();
    Ok(DirectoryIdentity {
        cluster_id,
        lineage_id,
        node_id,
        incarnation,
        log_begun,
        known_members,
        in_use,
        is_fenced: fence::is_saved(&files),
    })
}
