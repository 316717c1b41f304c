//! The account's part in coming back after an expired session or a restore of the managers.

use telegraph_proto::rest::{Cluster, LoggedIn, LoginRequest, OwnAccount, Secret};

use crate::account::{Account, SaveError};
use crate::directory::managers::owner::SessionOwner;
use crate::log_target::LOG;

impl Account {
    /// Returns the request that opens a session of this device, without an address.
    pub(crate) fn login_request(&self) -> LoginRequest {
        LoginRequest {
            username: self.username.to_string(),
            password: Secret(self.secrets().auth.to_string()),
            device_id: self.device_id.to_string(),
            device_name: self.device_name.clone(),
            ip: None,
            port: None,
            address_statement: None,
        }
    }

    /// Compares password and recovery code with those that restored managers have. Returns `true`
    /// if they are the same, and records that.
    pub(crate) fn has_survived(&self, cluster: &Cluster, own: &OwnAccount) -> bool {
        let is_same = self.secrets().vault.agrees_with(own);
        if is_same {
            self.profile.record_agreement(cluster);
        }
        is_same
    }
}

impl SessionOwner for Account {
    fn login_for(&self, token: &Secret) -> Option<LoginRequest> {
        (self.token().ok()?? == *token).then(|| self.login_request())
    }

    fn adopt(&self, old: &Secret, new: &LoggedIn) -> bool {
        let mut secrets = self.secrets();
        let is_current =
            secrets.vault.token(&self.data_key).is_ok_and(|it| it.as_ref() == Some(old));
        if !is_current || new.account.public.account_id != self.account_id().to_string() {
            return false;
        }
        secrets.end_reason = None;
        secrets.last_sequence = secrets.last_sequence.max(new.account.sequence);
        let sealed = secrets.vault.set_token(&self.data_key, Some(&new.token));
        let saved = sealed
            .map_err(SaveError::from)
            .and_then(|()| Ok(self.profile.save_vault(&secrets.vault)?));
        if let Err(error) = saved {
            tracing::warn!(
                target: LOG, %error,
                "failed to save the new session; it is used until exit. Check the profile's free \
                 space and permissions"
            );
        }
        true
    }

    fn is_restored(&self, cluster: &Cluster) -> bool {
        self.profile.is_restored(cluster)
    }
}
