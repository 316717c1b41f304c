//! Logout, and deletion of the account.

use hkdf::Hkdf;
use peer_messaging::RecoveryCode;
use sha2::Sha256;
use telegraph_proto::identity::{DeleteBody, StatementKind};
use telegraph_proto::rest::{Base64, DeleteRequest, EraseRequest, Secret};

use crate::account::password::Password;
use crate::account::unix_ms;
use crate::client::derived_keys::keys_for_vault;
use crate::client::{Client, ClientInternals};
use crate::directory::managers::error::ManagerError;
use crate::error::ClientError;
use crate::profile::vault::Key;

impl Client {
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

    /// Deletes the account, with all its data in this profile. The name stays taken. With a
    /// [key log](Client::has_key_log), [`Client::recover`] brings the account back for 30 days.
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

impl ClientInternals<'_> {
    /// Derives a key of this profile (RFC 5869) that opens nothing of another purpose.
    pub async fn key_for(self, purpose: &str) -> Result<Key, ClientError> {
        let (secret, mut key) =
            (Key::new(self.state().await.account()?.data_key()), Key::default());
        let keys = Hkdf::<Sha256>::new(Some(b"telegraph/profile"), &*secret);
        keys.expand(purpose.as_bytes(), &mut *key).expect("one hash is not too long");
        Ok(key)
    }
}
