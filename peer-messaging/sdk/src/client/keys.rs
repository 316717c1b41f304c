//! The key log, and our own former keys.

use peer_messaging::Messenger;
use telegraph_proto::account::{AccountId, PublicKey};
use telegraph_proto::handover::Handover;
use telegraph_proto::verifier::has_verifier;

use crate::account::Account;
use crate::client::Client;
use crate::directory::ManagerDirectory;
use crate::directory::watch::KeyWatch;
use crate::error::ClientError;
use crate::event::keys::{KeyStatus, KeyWarning};
use crate::profile::HANDOVERS;

impl Client {
    /// Returns the state of the key log as far as it is known here. Asks no manager.
    pub async fn key_status(&self) -> Result<KeyStatus, ClientError> {
        self.messenger().await?;
        let state = self.state().await;
        let mut status = state.directory.as_ref().ok_or(ClientError::Stopped)?.keys.status();
        let is_weak = !has_verifier(&state.account()?.sealed_by_recovery_code().0);
        status.warnings.extend(is_weak.then_some(KeyWarning::WeakRecoveryCode));
        Ok(status)
    }

    /// Reads the key log from a majority of the managers now, and acts on it. A client that is
    /// online does that by itself. Fails if no manager answers.
    pub async fn check_keys(&self) -> Result<KeyStatus, ClientError> {
        let messenger = self.messenger().await?;
        self.managers().refresh_cluster().await?;
        let state = self.state().await;
        let directory = state.directory.as_ref().ok_or(ClientError::Stopped)?;
        let mut watch = self.key_watch(state.account()?, directory, &messenger)?;
        drop(state);
        Box::pin(watch.read(true)).await;
        self.key_status().await
    }

    /// Returns `true` if the managers keep a key log. Only then can a key be changed, or a deleted
    /// account be recovered.
    pub async fn has_key_log(&self) -> Result<bool, ClientError> {
        Ok(self.managers().describe().await?.key_log)
    }

    /// Returns the accounts that have had our user's name, the present one last.
    pub async fn own_accounts(&self) -> Result<Vec<AccountId>, ClientError> {
        self.accounts_of(self.state().await.account()?)
    }

    pub(super) fn former_keys(&self, account: &Account) -> Result<Vec<PublicKey>, ClientError> {
        let (saved, id) =
            (self.profile().read(HANDOVERS)?.unwrap_or_default(), account.account_id());
        let chain = Handover::verify_chain(&saved, &account.cluster_id, &account.username, &id);
        Ok(chain.into_iter().flatten().map(|it| it.old_key).collect())
    }

    pub(super) fn key_watch(
        &self,
        account: &Account,
        directory: &ManagerDirectory,
        messenger: &Messenger,
    ) -> Result<KeyWatch, ClientError> {
        let (username, own) = (account.username.clone(), self.accounts_of(account)?);
        Ok(KeyWatch::new(directory.clone(), messenger.clone(), username, own))
    }

    fn accounts_of(&self, account: &Account) -> Result<Vec<AccountId>, ClientError> {
        let former = self.former_keys(account)?;
        Ok(former.iter().map(PublicKey::account_id).chain([account.account_id()]).collect())
    }
}
