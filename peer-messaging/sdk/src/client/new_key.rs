//! Change of key: the name passes to a new account, and a thief of the old key is shut out.

use peer_messaging::{AccountKey, Derived, RecoveryCode};
use prost::Message as _;
use telegraph_proto::account::Username;
use telegraph_proto::identity::{HandoverBody, Handovers, RegisterBody, SealedKeys, StatementKind};
use telegraph_proto::rest::{Base64, NewKeyRequest, SAME_PASSWORD, Secret};
use telegraph_proto::statement::sealed_keys_hash;

use crate::account::password::Password;
use crate::account::unix_ms;
use crate::client::Client;
use crate::client::derived_keys::derive_keys;
use crate::client::enrol::{Enrolled, profile_username};
use crate::client::recovery::RETIRING;
use crate::directory::managers::error::ManagerError;
use crate::error::ClientError;
use crate::profile::HANDOVERS;

impl Client {
    /// Works like [`Client::recover`], and also replaces the account's key, which every former
    /// password has opened. [`Client::login`] then takes over any old profile or backup. Contacts
    /// follow, and refuse the old key.
    ///
    /// Also fails with [`ManagerError::Refused`]: of the kind `same-password` for the old password,
    /// `no-key-log` before the managers' upgrade is finished, and `other-password` if restored
    /// managers have lost a change and `password` is not that of this profile.
    pub async fn recover_with_new_key(
        &self,
        username: Option<&Username>,
        code: &RecoveryCode,
        password: &Password,
    ) -> Result<Enrolled, ClientError> {
        password.check_new()?;
        let mut state = self.state().await;
        let (username, cluster_id) =
            (profile_username(&state, username)?, self.cluster_id(&mut state).await?);
        let next = code.successor(&self.recovery_salt()?);
        let (valid, old, _) = self.open_by_either(&username, code, &next).await?;
        let retiring = self.profile().read(RETIRING)?;
        if std::ptr::eq(valid, &next)
            && retiring.is_some_and(|it| it != old.account_id().as_bytes())
        {
            // An earlier call has changed the key, perhaps under another password.
            drop(state);
            return Box::pin(self.recover(Some(&username), code, password)).await;
        }
        if !self.has_key_log().await? {
            return Err(refusal(
                "no-key-log",
                "the server cannot change a key yet; ask its operator to finish the upgrade",
            ));
        }
        let derived = derive_keys(password, &username).await?;
        let new = self.successor(&old, &derived)?;
        let mut request = request([&old, &new], &next, &derived, &username, cluster_id)?;
        request.proof = Secret(valid.proof().to_string());
        request.device_id = state.settings.device_id.to_string();
        self.profile().write(RETIRING, old.account_id().as_bytes())?;
        match self.managers().change_key(&request).await {
            Ok(()) => Ok(self.recovered(&new, &next).await),
            Err(ManagerError::Forbidden(why)) if why == SAME_PASSWORD => {
                Err(refusal("same-password", SAME_PASSWORD))
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Returns a new key. If the managers have lost a change, it is the one that contacts know.
    fn successor(&self, old: &AccountKey, derived: &Derived) -> Result<AccountKey, ClientError> {
        let saved = self.profile().read(HANDOVERS)?.unwrap_or_default();
        let made = Handovers::decode(&saved[..]).unwrap_or_default().statements;
        let is_lost = made.iter().any(|it| it.account_id == old.account_id().as_bytes());
        let sealed = self.profile().vault()?.map(|it| it.sealed_by_password.0).unwrap_or_default();
        match (is_lost, AccountKey::open_by_password(&sealed, &derived.seal_key)) {
            (true, Ok(own)) => Ok(own),
            (true, Err(_)) => Err(refusal(
                "other-password",
                "the server has lost your last change of key; repeat it, and enter this \
                 profile's current password as the new password",
            )),
            (false, Ok(_)) => Err(refusal("same-password", SAME_PASSWORD)),
            (false, Err(_)) => Ok(AccountKey::generate()?),
        }
    }
}

/// Returns the request, without proof and device.
fn request(
    [old, new]: [&AccountKey; 2],
    code: &RecoveryCode,
    derived: &Derived,
    username: &Username,
    cluster_id: [u8; 16],
) -> Result<NewKeyRequest, ClientError> {
    let keys = SealedKeys {
        by_password: new.seal_by_password(&derived.seal_key)?,
        by_recovery_code: new.seal_by_recovery_code(code)?,
    };
    let registration = RegisterBody {
        username: username.to_string(),
        public_key: new.public_key().as_bytes().into(),
        sealed_keys_hash: sealed_keys_hash(&keys).into(),
        issued_unix_ms: unix_ms(),
    };
    let handover = HandoverBody {
        username: username.to_string(),
        old_public_key: old.public_key().as_bytes().into(),
        new_public_key: new.public_key().as_bytes().into(),
        sealed_old_key: new.seal_predecessor(old)?,
        issued_unix_ms: unix_ms(),
    };
    let mut request = NewKeyRequest::default();
    // The last statement of its key, above all numbers that a thief has used.
    request.handover =
        Base64::statement(&old.sign(cluster_id, StatementKind::Key, u64::MAX, &handover));
    request.statement =
        Base64::statement(&new.sign(cluster_id, StatementKind::Register, 1, &registration));
    request.new_password = Secret(derived.auth.to_string());
    request.sealed_by_password = Base64(keys.by_password);
    request.sealed_by_recovery_code = Base64(keys.by_recovery_code);
    Ok(request)
}

fn refusal(kind: &str, detail: &str) -> ClientError {
    ManagerError::Refused { kind: kind.into(), detail: detail.into() }.into()
}
