//! The instances of the managers that a profile has met. A restore begins a new instance.

use telegraph_proto::rest::Cluster;

use crate::profile::{Profile, ProfileError};

/// File with the id of the last instance that had this profile's password and recovery code.
const AGREED: &str = "account-instance";

impl Profile {
    /// Saves the id of the managers' instance. Returns whether another one was saved before.
    pub(crate) fn replace_instance(&self, id: &str) -> Result<bool, ProfileError> {
        let known = self.read("managers-instance")?;
        if id.is_empty() || known.as_deref() == Some(id.as_bytes()) {
            return Ok(false);
        }
        self.write("managers-instance", id.as_bytes())?;
        Ok(known.is_some())
    }

    /// Returns `true` if the managers were restored since [`Profile::record_agreement`]. Without
    /// such a record, any restore counts: the first instance has the id of the cluster.
    pub(crate) fn is_restored(&self, cluster: &Cluster) -> bool {
        let agreed = self.read(AGREED).ok().flatten();
        let agreed = agreed.as_deref().unwrap_or(cluster.cluster_id.as_bytes());
        !cluster.instance_id.is_empty() && agreed != cluster.instance_id.as_bytes()
    }

    /// Records that these managers have the account as this profile knows it.
    pub(crate) fn record_agreement(&self, cluster: &Cluster) {
        if self.is_restored(cluster)
            && let Err(error) = self.write(AGREED, cluster.instance_id.as_bytes())
        {
            tracing::debug!(%error, "failed to record the restore; it will be reported again");
        }
    }
}
