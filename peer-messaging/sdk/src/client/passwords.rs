//! Checking and changing the password.

use peer_messaging::{AccountKey, Derived};
use telegraph_proto::account::Username;
use telegraph_proto::identity::{PasswordBody, SealedKeys, StatementKind};
use telegraph_proto::rest::{Base64, OwnAccount, PasswordRequest, Secret};
use telegraph_proto::statement::sealed_keys_hash;

use crate::account::password::Password;
use crate::account::password_change::PasswordChange;
use crate::account::{Account, unix_ms};
use crate::client::derived_keys::{derive_keys, keys_for_vault};
use crate::client::{Client, ClientInternals, LOOKUP_TIMEOUT};
use crate::directory::managers::error::ManagerError;
use crate::error::{ClientError, KEY_SHARED};
use crate::profile::vault::Vault;

impl Client {
    /// Fails with [`ClientError::WrongPassword`] unless the password opens this profile.
    pub async fn check_password(&self, password: &Password) -> Result<(), ClientError> {
        let account = self.state().await.account()?.clone();
        let vault = self.profile().vault()?.ok_or(ClientError::NoAccount)?;
        let derived = keys_for_vault(Some(&vault), password, &account.username).await?;
        vault.open_by_password(&derived.store_key).map_err(|_| ClientError::WrongPassword)?;
        account.renew_login_secret(&derived);
        Ok(())
    }

    /// Changes the password, and seals the account's key again under the new one. All other
    /// sessions end. The recovery code stays valid.
    ///
    /// If another device may have the key, this changes nothing, and fails with an error for which
    /// [`ClientError::is_key_shared`] holds. [`Client::recover`] then sets the password with a new
    /// key. Otherwise this works like [`Client::change_password_keeping_key`].
    pub async fn change_password(&self, old: &Password, new: &Password) -> Result<(), ClientError> {
        new.check_new()?;
        // A login of another device after this check ends our session, and so fails the change.
        if Box::pin(self.needs_new_key()).await? {
            self.check_password(old).await?;
            return Err(ClientError::refusal(
                KEY_SHARED,
                "another device may have your key: replace the key with the recovery code, or \
                 keep it with `telegraph passwd --keep-key`",
            ));
        }
        Box::pin(self.change_password_keeping_key(old, new)).await
    }

    /// Changes only the password. A device that has the key can still write as our user.
    ///
    /// Fails with [`ClientError::WrongPassword`] if `old` is not the password. If the call is
    /// interrupted, the managers may have the new password. The profile then follows them at the
    /// next heartbeat or [`Client::unlock`] that reaches them.
    pub async fn change_password_keeping_key(
        &self,
        old: &Password,
        new: &Password,
    ) -> Result<(), ClientError> {
        new.check_new()?;
        // The state is not locked meanwhile: unreachable managers must not delay anything else.
        let account = self.state().await.account()?.clone();
        let vault = self.profile().vault()?;
        let before = keys_for_vault(vault.as_ref(), old, &account.username).await?;
        let after = derive_keys(new, &account.username).await?;
        self.replace_password(&account, &before, &after).await
    }

    /// Replaces the keys of the account's password, `before`, by `after`: at the managers and here.
    pub(super) async fn replace_password(
        &self,
        account: &Account,
        before: &Derived,
        after: &Derived,
    ) -> Result<(), ClientError> {
        let own = self.managers().account().await?;
        if account.settle_password(&own)? && account.has_password(after) {
            // This call repeats one that was interrupted.
            return Ok(());
        }

        account.raise_sequence(own.sequence);
        let by_password = Base64(account.key.seal_by_password(&after.seal_key)?);
        let sealed_keys = SealedKeys {
            by_password: by_password.0.clone(),
            by_recovery_code: own.sealed_by_recovery_code.0,
        };
        let body = PasswordBody {
            credential_version: own.credential_version,
            sealed_keys_hash: sealed_keys_hash(&sealed_keys).into(),
            issued_unix_ms: unix_ms(),
        };
        let request = PasswordRequest {
            old_password: Secret(before.auth.to_string()),
            new_password: Secret(after.auth.to_string()),
            sealed_by_password: by_password.clone(),
            sealed_by_recovery_code: Base64(sealed_keys.by_recovery_code),
            statement: Base64::statement(&account.sign(StatementKind::Password, &body)?),
        };

        // Somebody who lacks the old password must not get the keys sealed under one of their own.
        if account.has_password(before) {
            account.begin_password_change(after, by_password.clone())?;
        }
        match self.managers().change_password(&request).await {
            Ok(()) => {}
            Err(ManagerError::WrongCredentials(_)) => {
                let is_lost = own.sealed_by_password != account.sealed_by_password();
                return Err(self.explain_refusal(ClientError::WrongPassword, is_lost).await);
            }
            Err(error @ ManagerError::OutcomeUnknown) => {
                let own = self.managers().account().await;
                if !own.is_ok_and(|it| it.sealed_by_password == by_password) {
                    return Err(error.into());
                }
            }
            Err(error) => return Err(error.into()),
        }
        account.reseal(after, by_password)?;
        Ok(())
    }

    /// Does the same before the profile is unlocked. Either password opens the session's token.
    pub(super) async fn settle_vault(
        &self,
        vault: &mut Vault,
        username: &Username,
        password: &Password,
    ) -> Result<(), ClientError> {
        let Some(change) = PasswordChange::of(self.profile()) else { return Ok(()) };
        let key = keys_for_vault(Some(vault), password, username).await?.store_key;
        let opened = vault.open_by_password(&key).or_else(|_| change.vault.open_by_password(&key));
        let Ok(data_key) = opened else { return Ok(()) };

        self.managers().set_token(vault.token(&data_key)?);
        let own = self.ask_briefly().await;
        self.managers().set_token(None);
        if let Some(own) = own {
            PasswordChange::settle(self.profile(), vault, &own)?;
        }
        Ok(())
    }

    /// People must get to their messages during an outage, so this does not wait long.
    async fn ask_briefly(&self) -> Option<OwnAccount> {
        let asked = Box::pin(self.managers().account());
        self.managers().distance().briefly(LOOKUP_TIMEOUT, asked).await?.ok()
    }
}

impl ClientInternals<'_> {
    /// Returns `true` if the managers soon answer, and their password may differ from the vault's.
    pub async fn doubts_password(self) -> Result<bool, ClientError> {
        let known = self.state().await.account()?.sealed_by_password();
        Ok(self.ask_briefly().await.is_some_and(|own| own.sealed_by_password != known))
    }

    /// Works like [`Client::check_password`], but lets the managers decide, and fails without them.
    /// A vault that has missed a change by its own session takes the right password.
    pub async fn confirm_password(self, password: &Password) -> Result<(), ClientError> {
        let account = self.state().await.account()?.clone();
        let known = account.sealed_by_password();
        let own = self.managers().account().await?;
        account.settle_password(&own)?;

        // Restored managers may have an older password, which must not come back in this way.
        if own.sealed_by_password != known
            && !self.profile().is_restored(&Box::pin(self.managers().refresh_cluster()).await?)
        {
            let derived = derive_keys(password, &account.username).await?;
            let key = AccountKey::open_by_password(&own.sealed_by_password.0, &derived.seal_key);
            if !key.is_ok_and(|it| it.account_id() == account.account_id()) {
                return Err(ClientError::WrongPassword);
            }
            // Otherwise the vault has changed meanwhile, and the answer may be the older one.
            if account.sealed_by_password() == known {
                account.reseal(&derived, own.sealed_by_password)?;
            }
        }
        self.check_password(password).await
    }

    /// Finishes an interrupted change of the password, if the managers soon answer that they have
    /// applied it. Returns whether this call has finished one.
    pub async fn settle_password(self) -> Result<bool, ClientError> {
        let account = self.state().await.account()?.clone();
        if !account.is_changing_password() {
            return Ok(false);
        }
        let Some(own) = self.ask_briefly().await else { return Ok(false) };
        Ok(account.settle_password(&own)?)
    }
}
