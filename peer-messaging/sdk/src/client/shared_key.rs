//! Whether another device may have the account's key, which a new password would not take from it.
//!
//! The managers list each device that logs in with a key. The key counts as shared unless that list
//! is known to be complete, and has only this device.

use peer_messaging::AccountKey;
use telegraph_proto::account::DeviceId;
use telegraph_proto::rest::Cluster;

use crate::client::Client;
use crate::client::recovery::RETIRING;
use crate::error::ClientError;

/// File that names the last key that this profile has made with restored managers, and their
/// instance.
const ORIGIN: &str = "key-origin";

impl Client {
    /// Returns `true` if a change of the password has to replace the key.
    pub(super) async fn needs_new_key(&self) -> Result<bool, ClientError> {
        let account = self.state().await.account()?.clone();
        // An interrupted change of key may have ended the session, so this is asked first.
        if self.profile().read(RETIRING)?.is_some_and(|it| it == account.account_id().as_bytes()) {
            return Ok(true);
        }

        let own = Box::pin(self.managers().account()).await?;
        self.is_shared(&account.key, account.device_id, own.sole_device_id.as_deref()).await
    }

    /// Returns `true` unless `key` has only been on this device. `sole_device_id` is the managers'
    /// answer to that.
    pub(super) async fn is_shared(
        &self,
        key: &AccountKey,
        device_id: DeviceId,
        sole_device_id: Option<&str>,
    ) -> Result<bool, ClientError> {
        if sole_device_id.is_none_or(|it| it != device_id.to_string()) {
            return Ok(true);
        }

        // A restore loses logins, so the list is complete only for a key that is younger.
        let cluster = Box::pin(self.managers().refresh_cluster()).await?;
        Ok(was_restored(&cluster) && self.profile().read(ORIGIN)? != Some(origin(key, &cluster)))
    }

    /// Creates a key, and records that it is younger than the last restore of the managers.
    pub(super) fn generate_key(&self, cluster: &Cluster) -> Result<AccountKey, ClientError> {
        let key = AccountKey::generate()?;
        if was_restored(cluster) {
            self.profile().write(ORIGIN, &origin(&key, cluster))?;
        }
        Ok(key)
    }
}

fn was_restored(cluster: &Cluster) -> bool {
    cluster.instance_id != cluster.cluster_id
}

fn origin(key: &AccountKey, cluster: &Cluster) -> Vec<u8> {
    format!("{} {}", key.account_id(), cluster.instance_id).into_bytes()
}
