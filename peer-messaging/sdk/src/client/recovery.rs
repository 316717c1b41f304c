//! Recovery of an account whose password is forgotten.

use peer_messaging::{AccountKey, KeyError, RecoveryCode};
use telegraph_proto::account::Username;
use telegraph_proto::identity::{PasswordBody, SealedKeys, StatementKind};
use telegraph_proto::rest::{Base64, RecoveryKey, RecoveryKeyRequest, RecoveryRequest, Secret};
use telegraph_proto::statement::sealed_keys_hash;
use zeroize::Zeroizing;

use crate::account::password::Password;
use crate::account::unix_ms;
use crate::client::Client;
use crate::client::derived_keys::derive_keys;
use crate::client::enrol::{Enrolled, profile_username};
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

impl Client {
    /// Sets a new password by the recovery code, ends all sessions, and returns the code that
    /// replaces it. The key stays, so contacts notice nothing, and [`Client::login`] opens the
    /// messages of every old profile. This also revives an account for 30 days after its deletion.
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
        password.check_new()?;
        let mut state = self.state().await;
        let (username, cluster_id) =
            (profile_username(&state, username)?, self.cluster_id(&mut state).await?);
        let new = code.successor(&self.recovery_salt()?);
        let (valid, key, account) = self.open_by_either(&username, code, &new).await?;
        if std::ptr::eq(valid, code) {
            // An earlier change of key must not let this recovery pass for one.
            self.profile().remove(RETIRING)?;
        }
        let derived = derive_keys(password, &username).await?;
        let keys = SealedKeys {
            by_password: key.seal_by_password(&derived.seal_key)?,
            by_recovery_code: key.seal_by_recovery_code(&new)?,
        };
        let body = PasswordBody {
            credential_version: account.credential_version,
            sealed_keys_hash: sealed_keys_hash(&keys).into(),
            issued_unix_ms: unix_ms(),
        };
        let statement = key.sign(
            cluster_id,
            StatementKind::Password,
            account.sequence.saturating_add(1),
            &body,
        );
        let request = RecoveryRequest {
            proof: Secret(valid.proof().to_string()),
            new_password: Secret(derived.auth.to_string()),
            sealed_by_password: Base64(keys.by_password),
            sealed_by_recovery_code: Base64(keys.by_recovery_code),
            statement: Base64::statement(&statement),
        };
        self.managers().recover(&request).await?;
        Ok(self.recovered(&key, &new).await)
    }

    pub(super) async fn recovered(&self, key: &AccountKey, new: &RecoveryCode) -> Enrolled {
        let recovered = Enrolled { recovery_code: new.to_string().into() };
        if let Err(error) = self.seal_code(key, &recovered) {
            tracing::debug!(
                target: LOG,
                %error,
                "failed to save the new recovery code in the profile; write it down when it is \
                 shown"
            );
        }
        if let Some(cluster) = self.restored_cluster().await {
            self.profile().record_agreement(&cluster);
        }
        recovered
    }

    /// Records that the user has the new code. The old one then leads nowhere.
    pub fn finish_recovery(&self) -> Result<(), ClientError> {
        Ok([RETIRING, SALT, self.profile().code_file()]
            .into_iter()
            .try_for_each(|it| self.profile().remove(it))?)
    }

    /// Keeps a new code, sealed, until [`Client::finish_recovery`].
    #[doc(hidden)]
    pub async fn keep_recovery_code(&self, new: &Enrolled) -> Result<(), ClientError> {
        self.seal_code(&self.state().await.account()?.key, new)
    }

    /// Has a registration keep its code in the same way, so that no interruption loses it.
    #[doc(hidden)]
    pub async fn keep_code_of_registration(&self) {
        self.state().await.keeps_code = true;
    }

    pub(super) fn seal_code(&self, key: &AccountKey, new: &Enrolled) -> Result<(), ClientError> {
        let sealed = vault::seal(&key.local_key(), RECOVERY_CODE, new.recovery_code.as_bytes())?;
        Ok(self.profile().write(self.profile().code_file(), &sealed.0)?)
    }

    /// Returns the code that the user has yet to confirm, unless a later recovery has replaced it.
    #[doc(hidden)]
    pub async fn kept_recovery_code(&self) -> Result<Option<Zeroizing<String>>, ClientError> {
        let account = self.state().await.account()?.clone();
        let (key, by_code) = (account.key.local_key(), account.sealed_by_recovery_code());
        let sealed = self.profile().read(self.profile().code_file())?;
        let code = sealed.and_then(|it| vault::open(&key, RECOVERY_CODE, &Base64(it)).ok());
        let code = code.map(|it| Zeroizing::new(String::from_utf8_lossy(&it).into_owned()));
        let opens = |code| AccountKey::open_by_recovery_code(&by_code.0, &code).is_ok();
        Ok(code.filter(|it| RecoveryCode::parse(it).is_ok_and(opens)))
    }

    /// Opens the key by the user's code, or by its successor after an interruption.
    pub(super) async fn open_by_either<'a>(
        &self,
        username: &Username,
        code: &'a RecoveryCode,
        next: &'a RecoveryCode,
    ) -> Result<(&'a RecoveryCode, AccountKey, RecoveryKey), ClientError> {
        let (valid, (key, account)) = match self.open_by_code(username, code).await {
            Err(ClientError::WrongRecoveryCode) => match self.open_by_code(username, next).await {
                Ok(opened) => (next, opened),
                Err(error) => return Err(self.explain_refusal(error, false).await),
            },
            opened => (code, opened?),
        };
        Ok((valid, key, account))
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

    pub(super) fn recovery_salt(&self) -> Result<[u8; 32], ClientError> {
        if let Some(Ok(salt)) = self.profile().read(SALT)?.map(TryInto::try_into) {
            return Ok(salt);
        }
        let mut salt = [0; 32];
        getrandom::fill(&mut salt).map_err(|_| KeyError::Random)?;
        Ok(self.profile().write(SALT, &salt).map(|()| salt)?)
    }
}
