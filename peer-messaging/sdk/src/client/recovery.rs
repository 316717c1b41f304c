//! Recovery of an account whose password is forgotten.

use futures_util::future::BoxFuture;
use peer_messaging::{AccountKey, KeyError, RecoveryCode};
use telegraph_proto::account::{DeviceId, Username};
use telegraph_proto::identity::{PasswordBody, SealedKeys, StatementKind};
use telegraph_proto::rest::{Base64, RecoveryKey, RecoveryKeyRequest, RecoveryRequest, Secret};
use telegraph_proto::statement::sealed_keys_hash;
use zeroize::Zeroizing;

use crate::account::password::Password;
use crate::account::unix_ms;
use crate::client::derived_keys::derive_keys;
use crate::client::enrol::{Enrolled, profile_username};
use crate::client::{Client, ClientInternals, State};
use crate::directory::managers::error::ManagerError;
use crate::error::ClientError;
use crate::log_target::LOG;
use crate::profile::vault;

/// File of an unfinished recovery: random bytes that lead from the old code to the new one.
const SALT: &str = "recovery-salt";

/// File of an unfinished change of key: the id of the account that it ends.
pub(super) const RETIRING: &str = "recovery-retiring";

/// Purpose for which an unconfirmed code is sealed.
const RECOVERY_CODE: &str = "recovery-code";

/// What a recovery does with the account's key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyChoice {
    /// Replaces the key if another device may have it.
    ReplaceIfShared,
    /// Replaces the key. This also shuts out a copy of this profile, which passes for this device.
    Replace,
    /// Keeps the key. Contacts notice nothing, and a device that has it can write as our user.
    Keep,
}

impl KeyChoice {
    /// Returns the choice for the switches of a user interface.
    #[doc(hidden)]
    pub fn of(new_key: bool, keep_key: bool) -> Self {
        match (new_key, keep_key) {
            (true, _) => Self::Replace,
            (false, true) => Self::Keep,
            (false, false) => Self::ReplaceIfShared,
        }
    }
}

/// Account that a recovery code has opened.
pub(super) struct Recovery {
    pub(super) username: Username,
    pub(super) cluster_id: [u8; 16],
    pub(super) device_id: DeviceId,
    pub(super) key: AccountKey,
    /// Proof of the code that is valid now.
    pub(super) proof: Secret,
    /// Code that is valid after the recovery.
    pub(super) next: RecoveryCode,
    account: RecoveryKey,
    /// Whether an interrupted call has replaced the key, perhaps under another password.
    is_key_replaced: bool,
}

impl Client {
    /// Sets a new password by the recovery code, ends all sessions, and returns the code that
    /// replaces it. This also revives an account for 30 days after its deletion. Call
    /// [`Client::login`] next, which opens the messages of any old profile or backup.
    ///
    /// If another device may have the key, this replaces it like [`Client::recover_with_new_key`],
    /// and can fail like that. Otherwise the key stays, and contacts notice nothing.
    ///
    /// Until [`Client::finish_recovery`], repeating the call in this profile returns the same code,
    /// regardless of where it was interrupted. Fails with [`ClientError::WrongRecoveryCode`], and
    /// with [`ClientError::ProfileTaken`].
    pub async fn recover(
        &self,
        username: Option<&Username>,
        code: &RecoveryCode,
        password: &Password,
    ) -> Result<Enrolled, ClientError> {
        self.recover_with(username, code, password, KeyChoice::ReplaceIfShared).await
    }

    /// Works like [`Client::recover`], and always replaces the account's key, which every former
    /// password has opened. Contacts follow, and refuse the old key.
    ///
    /// Also fails with [`ManagerError::Refused`]: of the kind `same-password` for the old password,
    /// `no-key-log` before the managers' upgrade is finished, `too-many-keys` after 16 changes, and
    /// `other-password` if restored managers have lost a change and `password` is not that of this
    /// profile.
    pub async fn recover_with_new_key(
        &self,
        username: Option<&Username>,
        code: &RecoveryCode,
        password: &Password,
    ) -> Result<Enrolled, ClientError> {
        self.recover_with(username, code, password, KeyChoice::Replace).await
    }

    /// Works like [`Client::recover`], with the caller's choice for the key.
    pub async fn recover_with(
        &self,
        username: Option<&Username>,
        code: &RecoveryCode,
        password: &Password,
        choice: KeyChoice,
    ) -> Result<Enrolled, ClientError> {
        self.recover_boxed(username, code, password, choice).await
    }

    fn recover_boxed<'a>(
        &'a self,
        username: Option<&'a Username>,
        code: &'a RecoveryCode,
        password: &'a Password,
        choice: KeyChoice,
    ) -> BoxFuture<'a, Result<Enrolled, ClientError>> {
        Box::pin(async move {
            password.check_new()?;
            let mut state = self.state().await;
            let recovery = Box::pin(self.open_recovery(&mut state, username, code)).await?;
            let recovered = match self.replaces_key(&recovery, choice).await? {
                true => Box::pin(self.replace_key(&recovery, password)).await?,
                false => Box::pin(self.reset_password(&recovery, password)).await?,
            };
            if let Some(cluster) = self.restored_cluster().await {
                self.profile().record_agreement(&cluster);
            }
            Ok(recovered)
        })
    }

    /// Returns `true` if [`Client::recover`] would replace the key now, so that the user can be
    /// told beforehand. Fails like that call if the code is wrong.
    pub async fn recovery_replaces_key(
        &self,
        username: Option<&Username>,
        code: &RecoveryCode,
    ) -> Result<bool, ClientError> {
        let mut state = self.state().await;
        let recovery = Box::pin(self.open_recovery(&mut state, username, code)).await?;
        self.replaces_key(&recovery, KeyChoice::ReplaceIfShared).await
    }

    /// Opens the key by the user's code, or by its successor after an interruption.
    async fn open_recovery(
        &self,
        state: &mut State,
        username: Option<&Username>,
        code: &RecoveryCode,
    ) -> Result<Recovery, ClientError> {
        let username = profile_username(state, username)?;
        let cluster_id = self.cluster_id(state).await?;
        let device_id = state.settings.device_id;
        let next = code.successor(&self.recovery_salt()?);
        let (is_repeated, (key, account)) = match self.open_by_code(&username, code).await {
            Err(ClientError::WrongRecoveryCode) => {
                match self.open_by_code(&username, &next).await {
                    Ok(opened) => (true, opened),
                    Err(error) => return Err(self.explain_refusal(error, false).await),
                }
            }
            opened => (false, opened?),
        };
        let valid = if is_repeated { &next } else { code };
        let proof = Secret(valid.proof().to_string());

        let retiring = self.profile().read(RETIRING)?;
        let is_retired = retiring.is_some_and(|it| it != key.account_id().as_bytes());
        let is_key_replaced = is_retired && is_repeated;
        Ok(Recovery { username, cluster_id, device_id, key, proof, next, account, is_key_replaced })
    }

    async fn replaces_key(
        &self,
        recovery: &Recovery,
        choice: KeyChoice,
    ) -> Result<bool, ClientError> {
        let Recovery { key, device_id, account, .. } = recovery;
        match choice {
            _ if recovery.is_key_replaced => Ok(false),
            KeyChoice::ReplaceIfShared => {
                self.is_shared(key, *device_id, account.sole_device_id.as_deref()).await
            }
            KeyChoice::Replace => Ok(true),
            KeyChoice::Keep => Ok(false),
        }
    }

    /// Seals the present key under a new password and the next code.
    async fn reset_password(
        &self,
        recovery: &Recovery,
        password: &Password,
    ) -> Result<Enrolled, ClientError> {
        let Recovery { key, next, account, .. } = recovery;
        if !recovery.is_key_replaced {
            // An earlier change of key must not let this recovery pass for one.
            self.profile().remove(RETIRING)?;
        }
        let derived = derive_keys(password, &recovery.username).await?;
        let keys = SealedKeys {
            by_password: key.seal_by_password(&derived.seal_key)?,
            by_recovery_code: key.seal_by_recovery_code(next)?,
        };
        let body = PasswordBody {
            credential_version: account.credential_version,
            sealed_keys_hash: sealed_keys_hash(&keys).into(),
            issued_unix_ms: unix_ms(),
        };
        let statement = key.sign(
            recovery.cluster_id,
            StatementKind::Password,
            account.sequence.saturating_add(1),
            &body,
        );
        let request = RecoveryRequest {
            proof: recovery.proof.clone(),
            new_password: Secret(derived.auth.to_string()),
            sealed_by_password: Base64(keys.by_password),
            sealed_by_recovery_code: Base64(keys.by_recovery_code),
            statement: Base64::statement(&statement),
        };
        self.managers().recover(&request).await?;

        let recovered = Enrolled {
            recovery_code: next.to_string().into(),
            is_key_replaced: recovery.is_key_replaced,
        };
        if let Err(error) = self.seal_code(key, &recovered) {
            tracing::debug!(
                target: LOG,
                %error,
                "failed to save the new recovery code in the profile; write it down when it is \
                 shown"
            );
        }
        Ok(recovered)
    }

    /// Records that the user has the new code. The old one then leads nowhere.
    pub fn finish_recovery(&self) -> Result<(), ClientError> {
        Ok([RETIRING, SALT, self.profile().code_file()]
            .into_iter()
            .try_for_each(|it| self.profile().remove(it))?)
    }

    pub(super) fn seal_code(&self, key: &AccountKey, new: &Enrolled) -> Result<(), ClientError> {
        let sealed = vault::seal(&key.local_key(), RECOVERY_CODE, new.recovery_code.as_bytes())?;
        Ok(self.profile().write(self.profile().code_file(), &sealed.0)?)
    }

    pub(super) async fn open_by_code(
        &self,
        username: &Username,
        code: &RecoveryCode,
    ) -> Result<(AccountKey, RecoveryKey), ClientError> {
        let request = RecoveryKeyRequest {
            username: username.to_string(),
            proof: Secret(code.proof().to_string()),
        };
        let reply = match self.managers().recovery_key(&request).await {
            Err(ManagerError::WrongCredentials(_)) => return Err(ClientError::WrongRecoveryCode),
            reply => reply?,
        };
        let key = AccountKey::open_by_recovery_code(&reply.sealed_by_recovery_code.0, code);
        Ok((key.map_err(|_| ClientError::WrongRecoveryCode)?, reply))
    }

    fn recovery_salt(&self) -> Result<[u8; 32], ClientError> {
        if let Some(Ok(salt)) = self.profile().read(SALT)?.map(TryInto::try_into) {
            return Ok(salt);
        }
        let mut salt = [0; 32];
        getrandom::fill(&mut salt).map_err(|_| KeyError::Random)?;
        Ok(self.profile().write(SALT, &salt).map(|()| salt)?)
    }
}

impl ClientInternals<'_> {
    /// Keeps a new code, sealed, until [`Client::finish_recovery`].
    pub async fn keep_recovery_code(self, new: &Enrolled) -> Result<(), ClientError> {
        self.seal_code(&self.state().await.account()?.key, new)
    }

    /// Has a registration keep its code in the same way, so that no interruption loses it.
    pub async fn keep_code_of_registration(self) {
        self.state().await.keeps_code = true;
    }

    /// Returns the code that the user has yet to confirm, unless a later recovery has replaced it.
    pub async fn kept_recovery_code(self) -> Result<Option<Zeroizing<String>>, ClientError> {
        let account = self.state().await.account()?.clone();
        let (key, by_code) = (account.key.local_key(), account.sealed_by_recovery_code());
        let sealed = self.profile().read(self.profile().code_file())?;
        let code = sealed.and_then(|it| vault::open(&key, RECOVERY_CODE, &Base64(it)).ok());
        let code = code.map(|it| Zeroizing::new(String::from_utf8_lossy(&it).into_owned()));
        let opens = |code| AccountKey::open_by_recovery_code(&by_code.0, &code).is_ok();
        Ok(code.filter(|it| RecoveryCode::parse(it).is_ok_and(opens)))
    }
}
