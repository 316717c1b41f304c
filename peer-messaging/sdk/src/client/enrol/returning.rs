//! Ways back to an account: from another device, and after a restore of the managers.

use std::time::Duration;

use telegraph_proto::rest::{Cluster, EndReason, OwnAccount, Secret};

use crate::account::password::Password;
use crate::client::derived_keys::keys_for_vault;
use crate::client::registration::registration;
use crate::client::{Client, ClientInternals};
use crate::directory::managers::error::{LOST_BY_RESTORE, ManagerError};
use crate::error::ClientError;
use crate::event::ClientEvent;
use crate::profile::vault::{Vault, VaultError};

/// Time limit for asking managers whether a session is live. Known contacts need no manager, so
/// the start must not wait long.
const SESSION_CHECK_TIMEOUT: Duration = Duration::from_secs(2);
impl Client {
    /// Opens a new session if the one of this profile has expired or was replaced by another
    /// device: a user who enters the password now wants to be online here. A session that was ended
    /// on purpose, by a logout or from another session, stays ended. Does nothing if the managers
    /// do not answer soon.
    pub async fn renew(&self, password: &Password) -> Result<(), ClientError> {
        self.internal().take_back(password).await.map(drop)
    }

    /// Registers this profile's account again, after a restore of the managers has lost it. Key,
    /// recovery code, contacts and messages stay, also if this fails. Call [`Client::login`] next.
    ///
    /// The managers treat it like any registration, so it fails like [`Client::register_invited`].
    /// It fails with [`ClientError::ProfileTaken`] if they were not restored.
    pub async fn register_again(
        &self,
        password: &Password,
        invitation: Option<Secret>,
    ) -> Result<(), ClientError> {
        let name = self.state().await.settings.username.clone().ok_or(ClientError::NoAccount)?;
        if self.restored_cluster().await.is_none() {
            return Err(ClientError::ProfileTaken(name.to_string()));
        }
        self.unlock(password).await?;
        self.check_password(password).await?;
        let mut state = self.state().await;
        self.cluster_id(&mut state).await?;
        let derived = keys_for_vault(self.profile().vault()?.as_ref(), password, &name).await?;
        let request = registration(state.account()?, &derived, invitation)?;
        Ok(self.managers().register(&request).await?)
    }

    /// Returns the managers' description if they were restored since they last had this profile's
    /// password and recovery code. Returns `None` if they do not answer.
    pub(in crate::client) async fn restored_cluster(&self) -> Option<Cluster> {
        let cluster = Box::pin(self.managers().refresh_cluster()).await.ok();
        cluster.filter(|it| self.profile().is_restored(it))
    }

    /// Records that the profile now agrees with restored managers. Tells the user if that may
    /// have undone a change that the `former` vault had.
    pub(super) async fn agree_after_login(&self, former: Option<&Vault>, own: &OwnAccount) {
        let Some(cluster) = self.restored_cluster().await else { return };
        if former.is_some_and(|it| !it.agrees_with(own)) {
            self.inner.events.send(ClientEvent::SecretsRestored);
        }
        self.profile().record_agreement(&cluster);
    }

    /// Names a restore as the cause of a refused password, key or recovery code, if it may be one.
    /// `is_own` says whether the managers are known to lack this profile's password.
    pub(in crate::client) async fn explain_refusal(
        &self,
        error: ClientError,
        is_own: bool,
    ) -> ClientError {
        let is_lost = match &error {
            ClientError::Managers(ManagerError::WrongCredentials(_))
            | ClientError::WrongPassword
            | ClientError::WrongRecoveryCode => is_own,
            // The managers have a key that this profile has replaced.
            ClientError::Vault(VaultError::WrongKey) => true,
            _ => return error,
        };
        if self.restored_cluster().await.is_some() {
            if is_lost {
                return ManagerError::WrongCredentials(LOST_BY_RESTORE.into()).into();
            }
            self.inner.events.send(ClientEvent::ManagersRestored);
        }
        error
    }
}

impl ClientInternals<'_> {
    /// Like [`Client::renew`]. Returns the managers' reason if another device had taken over.
    pub async fn take_back(
        self,
        password: &Password,
    ) -> Result<Option<(EndReason, String)>, ClientError> {
        if self.state().await.account()?.token()?.is_none() {
            return Ok(None);
        }
        let asked = self.managers().account();
        match self.managers().distance().briefly(SESSION_CHECK_TIMEOUT, asked).await {
            Some(Err(ManagerError::SessionEnded(why))) => {
                let reason = self.managers().end_reason().filter(|it| *it != EndReason::Superseded);
                let Some(reason) = reason.filter(|it| it.is_replaced() || it.may_resume()) else {
                    return Ok(None);
                };
                self.login(None, password).await?;
                Ok(reason.is_replaced().then_some((reason, why)))
            }
            _ => Ok(None),
        }
    }

    /// Saves the end of the session, if the managers have reported one to this client. Going online
    /// then needs a login, so a former password does not work while they are away.
    pub async fn save_session_end(self, why: &str) -> Result<(), ClientError> {
        if self.managers().end_reason().is_some() {
            self.state().await.account()?.end_session(self.managers(), why.into())?;
        }
        Ok(())
    }
}
