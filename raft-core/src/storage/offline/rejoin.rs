//! Lets a node that was replaced join its cluster as a new node.

use std::io;
use std::path::{Path, PathBuf};

use raft_core_base::disk::{Disk as _, RealDisk};

use crate::identity::cluster_line::{NO_CLUSTER, cluster_line};
use crate::identity::read_identity;
use crate::identity::text_file::DataFiles;
use crate::storage::offline::error::{OfflineError, of_start};
use crate::storage::offline::identity::identity;
use crate::storage::offline::locked_dir::lock_data_dir;
use crate::storage::offline::recover::NODE_FILES;

/// Files of a node that also serve its successor.
const INHERITED: [&str; 3] = ["seen", "addresses", "reserve"];

/// Moves the files of a stopped node, and the application's that `also` names, into the folder
/// `replaced-ID` of its data directory, and returns that. Other files stay, and none is deleted.
///
/// The next node that starts there is a new one. It joins the same cluster, and never forms
/// another. Repeat a call that [was interrupted](is_interrupted).
///
/// # Errors
/// [`OfflineError::InUse`] while the node runs; [`OfflineError::Refused`] if it has no cluster.
pub fn set_aside(data_dir: &Path, also: &[&str]) -> Result<PathBuf, OfflineError> {
    let _lock = lock_data_dir(data_dir)?;
    let files = DataFiles::new(std::sync::Arc::new(RealDisk), data_dir);
    let found = read_identity(&files).map_err(|error| of_start(data_dir, error))?;
    let Some((former, _)) = found.filter(|(it, _)| it.cluster_id != NO_CLUSTER) else {
        return Err(OfflineError::refused(
            data_dir,
            "holds no member of a cluster, so there is no data to set aside; check the path",
        ));
    };
    let kept = folder(data_dir, former.node_id);
    let move_all = || -> io::Result<()> {
        files.file("seen").write(&[cluster_line(former.cluster_id)])?;
        RealDisk.create_dir(&kept)?;
        // The log is the first and the identity the last, so that no node starts from a part.
        let own = NODE_FILES.split_whitespace().filter(|name| !INHERITED.contains(name));
        for name in own.chain(also.iter().copied()).chain(["identity"]) {
            match RealDisk.rename(&data_dir.join(name), &kept.join(name)) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                moved => moved?,
            }
            RealDisk.sync_dir(&kept)?;
            RealDisk.sync_dir(data_dir)?;
        }
        Ok(())
    };
    move_all().map_err(|source| OfflineError::io(data_dir, source))?;
    Ok(kept)
}

/// Returns `true` if [`set_aside`] has moved the log of this directory, but not its identity.
#[must_use]
pub fn is_interrupted(data_dir: &Path) -> bool {
    !data_dir.join("log").exists()
        && identity(data_dir).is_ok_and(|it| folder(data_dir, it.node_id).join("log").exists())
}

fn folder(data_dir: &Path, node_id: u64) -> PathBuf {
    data_dir.join(format!("replaced-{node_id}"))
}
