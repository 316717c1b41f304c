//! Password changes, logout, and deletion of the account.

use hkdf::Hkdf;
use peer_messaging::{Derived, RecoveryCode};
use sha2::Sha256;
use telegraph_proto::identity::{DeleteBody, PasswordBody, SealedKeys, StatementKind};
use telegraph_proto::rest::{Base64, DeleteRequest, EraseRequest, PasswordRequest, Secret};
use telegraph_proto::statement::sealed_keys_hash;

use crate::account::password::Password;
use crate::account::{Account, unix_ms};
use crate::client::Client;
use crate::client::derived_keys::{derive_keys, keys_for_vault};
use crate::directory::managers::error::ManagerError;
use crate::error::ClientError;
use crate::profile::vault::Key;

impl Client {
    /// Fails with [`ClientError::WrongPassword`] unless the password opens this profile.
    pub async fn check_password(&self, password: &Password) -> Result<(), ClientError> {
        let account = self.state().await.account()?.clone();
        let vault = self.profile().vault()?.ok_or(ClientError::NoAccount)?;
        let derived = keys_for_vault(Some(&vault), password, &account.username).await?;
        vault.open_by_password(&derived.store_key).map(drop).map_err(|_| ClientError::WrongPassword)
    }

    /// Derives a key of this profile (RFC 5869) that opens nothing of another purpose.
    #[doc(hidden)]
    pub async fn key_for(&self, purpose: &str) -> Result<Key, ClientError> {
        let (secret, mut key) =
            (Key::new(self.state().await.account()?.data_key()), Key::default());
        let keys = Hkdf::<Sha256>::new(Some(b"telegraph/profile"), &*secret);
        keys.expand(purpose.as_bytes(), &mut *key).expect("one hash is not too long");
        Ok(key)
    }

    /// Ends the session and goes offline. The account and the messages stay. Fails without any
    /// change if no manager can be reached.
    pub async fn logout(&self) -> Result<(), ClientError> {
        let account = self.state().await.account()?.clone();
        let _leaving = account.leaving.lock().await;
        if account.token()?.is_some() {
            self.managers().logout().await?;
        }
        self.go_offline().await?;
        account.set_token(self.managers(), None)?;
        Ok(())
    }

    /// Changes the password, and seals the account's key again under the new one. All other
    /// sessions end. The recovery code stays valid.
    ///
    /// Fails with [`ClientError::WrongPassword`] if `old` is not the password. If the reply is
    /// lost, the managers are asked whether the password was changed.
    pub async fn change_password(&self, old: &Password, new: &Password) -> Result<(), ClientError> {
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
        match self.managers().change_password(&request).await {
            Ok(()) => {}
            Err(ManagerError::WrongCredentials(_)) => {
                let is_lost = own.sealed_by_password != account.sealed_by_password();
                return Err(self.explain_refusal(ClientError::WrongPassword, is_lost).await);
            }
            Err(error @ ManagerError::OutcomeUnknown) => {
                if self.managers().account().await?.sealed_by_password != by_password {
                    return Err(error.into());
                }
            }
            Err(error) => return Err(error.into()),
        }
        account.reseal(after, by_password)?;
        Ok(())
    }

    /// Deletes the account, with all its data in this profile. The name stays taken. With a
    /// [key log](Client::has_key_log), [`Client::recover`] brings name and key back for 30 days.
    /// Fails with [`ClientError::WrongPassword`] without any change.
    pub async fn delete_account(&self, password: &Password) -> Result<(), ClientError> {
        self.delete(password, None).await
    }

    /// Works like [`Client::delete_account`], but is final at once. Also fails with
    /// [`ClientError::WrongRecoveryCode`].
    pub async fn erase_account(
        &self,
        password: &Password,
        code: &RecoveryCode,
    ) -> Result<(), ClientError> {
        let username = self.state().await.account()?.username.clone();
        self.open_by_code(&username, code).await?;
        self.delete(password, Some(code)).await
    }

    async fn delete(
        &self,
        password: &Password,
        code: Option<&RecoveryCode>,
    ) -> Result<(), ClientError> {
        let account = self.state().await.account()?.clone();
        let vault = self.profile().vault()?;
        let derived = keys_for_vault(vault.as_ref(), password, &account.username).await?;
        let own = self.managers().account().await?;
        account.raise_sequence(own.sequence);
        let body = DeleteBody { username: account.username.to_string(), issued_unix_ms: unix_ms() };
        let request = DeleteRequest {
            password: Secret(derived.auth.to_string()),
            statement: Base64::statement(&account.sign(StatementKind::Delete, &body)?),
        };
        let _leaving = account.leaving.lock().await;
        let deleted = match code {
            Some(code) if self.has_key_log().await? => {
                let mut erase = EraseRequest::default();
                (erase.password, erase.statement) = (request.password, request.statement);
                erase.proof = Secret(code.proof().to_string());
                self.managers().erase_account(&erase).await
            }
            _ => self.managers().delete_account(&request).await,
        };
        match deleted {
            Ok(()) => {}
            Err(ManagerError::WrongCredentials(_)) => {
                let is_lost = own.sealed_by_password != account.sealed_by_password();
                return Err(self.explain_refusal(ClientError::WrongPassword, is_lost).await);
            }
            Err(error) => return Err(error.into()),
        }
        self.go_offline().await?;
        let mut state = self.state().await;
        state.account = None;
        state.settings.username = None;
        self.managers().set_token(None);
        Ok(self.profile().forget_account()?)
    }
}
