//! The profile's part in a change of the password.
//!
//! The managers and the vault cannot change in one step. So the vault under the new password is
//! saved beside the present one before the managers are asked. If their answer is lost, or the
//! process ends, any later answer shows which of the two is right. That needs neither password.

use peer_messaging::Derived;
use serde::{Deserialize, Serialize};
use telegraph_proto::rest::{Base64, OwnAccount};

use crate::account::{Account, SaveError, unix_ms};
use crate::profile::vault::Vault;
use crate::profile::{PASSWORD_CHANGE, Profile, ProfileError};

/// Time for which a request that the managers have not applied may still be on its way.
const LATE_MS: u64 = 10 * 60_000;

/// Change whose outcome is not known yet. This is stored as JSON: only add, with defaults.
#[derive(Serialize, Deserialize)]
pub(crate) struct PasswordChange {
    begun_unix_ms: u64,
    pub(crate) vault: Vault,
}

impl PasswordChange {
    /// Ignores a damaged file, because a login with the new password mends the vault, too.
    pub(crate) fn of(profile: &Profile) -> Option<Self> {
        serde_json::from_slice(&profile.read(PASSWORD_CHANGE).ok()??).ok()
    }

    /// Finishes the profile's change in `vault` and on disk, if the managers have applied it.
    /// Returns whether they have.
    pub(crate) fn settle(
        profile: &Profile,
        vault: &mut Vault,
        own: &OwnAccount,
    ) -> Result<bool, ProfileError> {
        let Some(change) = Self::of(profile) else { return Ok(false) };
        let is_applied = change.vault.sealed_by_password == own.sealed_by_password;
        if is_applied {
            *vault = vault.with_password_of(&change.vault);
            profile.save_vault(vault)?;
        }
        if is_applied || unix_ms().abs_diff(change.begun_unix_ms) > LATE_MS {
            profile.remove(PASSWORD_CHANGE)?;
        }
        Ok(is_applied)
    }
}

impl Account {
    /// Saves a change for which the managers are about to be asked.
    pub(crate) fn begin_password_change(
        &self,
        new: &Derived,
        sealed_by_password: Base64,
    ) -> Result<(), SaveError> {
        let mut secrets = self.secrets();
        let mut change = PasswordChange { begun_unix_ms: unix_ms(), vault: secrets.vault.clone() };
        change.vault.reseal(&new.store_key, &self.data_key, sealed_by_password)?;
        self.profile.write(PASSWORD_CHANGE, serde_json::json!(change).to_string().as_bytes())?;
        secrets.next_auth = Some(new.auth.clone());
        Ok(())
    }

    pub(crate) fn is_changing_password(&self) -> bool {
        PasswordChange::of(&self.profile).is_some()
    }

    /// Works like [`PasswordChange::settle`], for a profile that is unlocked.
    pub(crate) fn settle_password(&self, own: &OwnAccount) -> Result<bool, SaveError> {
        let mut secrets = self.secrets();
        let is_applied = PasswordChange::settle(&self.profile, &mut secrets.vault, own)?;
        if is_applied && let Some(auth) = secrets.next_auth.take() {
            secrets.auth = auth;
        }
        Ok(is_applied)
    }

    /// Returns `true` if these are the keys of the vault's password.
    pub(crate) fn has_password(&self, derived: &Derived) -> bool {
        self.secrets().vault.open_by_password(&derived.store_key).is_ok()
    }

    /// Takes the login secret of the vault's password, which a change that an earlier process has
    /// begun does not bring along.
    pub(crate) fn renew_login_secret(&self, derived: &Derived) {
        let mut secrets = self.secrets();
        if secrets.vault.open_by_password(&derived.store_key).is_ok() {
            secrets.auth = derived.auth.clone();
        }
    }

    /// Applies a password change: from now on, `new` unlocks the vault and opens sessions.
    pub(crate) fn reseal(
        &self,
        new: &Derived,
        sealed_by_password: Base64,
    ) -> Result<(), SaveError> {
        let mut secrets = self.secrets();
        secrets.auth = new.auth.clone();
        secrets.vault.reseal(&new.store_key, &self.data_key, sealed_by_password)?;
        self.profile.save_vault(&secrets.vault)?;
        Ok(self.profile.remove(PASSWORD_CHANGE)?)
    }
}
