//! Change of key: the name passes to a new account, and a thief of the old key is shut out.

use peer_messaging::{AccountKey, Derived};
use prost::Message as _;
use telegraph_proto::identity::{HandoverBody, Handovers, RegisterBody, SealedKeys, StatementKind};
use telegraph_proto::rest::{Base64, Cluster, NewKeyRequest, SAME_PASSWORD, Secret, TOO_MANY_KEYS};
use telegraph_proto::statement::sealed_keys_hash;

use crate::account::password::Password;
use crate::account::unix_ms;
use crate::client::Client;
use crate::client::derived_keys::derive_keys;
use crate::client::enrol::Enrolled;
use crate::client::recovery::{RETIRING, Recovery};
use crate::directory::managers::error::ManagerError;
use crate::error::ClientError;
use crate::profile::HANDOVERS;
use crate::profile::settings::Settings;

impl Client {
    /// Passes the name to a new key, which is sealed under a new password and the next code.
    pub(super) async fn replace_key(
        &self,
        recovery: &Recovery,
        password: &Password,
    ) -> Result<Enrolled, ClientError> {
        if !self.has_key_log().await? {
            return Err(ClientError::refusal(
                "no-key-log",
                "the server cannot change a key yet: add --keep-key to set only the password, and \
                 ask its operator to finish the upgrade",
            ));
        }
        let cluster = self.managers().cluster().await?;
        let derived = derive_keys(password, &recovery.username).await?;
        let new = self.successor(&recovery.key, &derived, &cluster)?;
        let request = request(recovery, &new, &derived)?;
        let recovered =
            Enrolled { recovery_code: recovery.next.to_string().into(), is_key_replaced: true };

        // A new profile that repeats this call must not count as a second device with the key.
        let settings = Settings { device_id: recovery.device_id, ..self.profile().settings()? };
        self.profile().save_settings(&settings)?;
        // If the answer is lost, a login with the new password must still lead to the new code.
        self.seal_code(&new, &recovered)?;
        self.profile().write(RETIRING, recovery.key.account_id().as_bytes())?;
        let refusal = match self.managers().change_key(&request).await {
            Ok(()) => return Ok(recovered),
            Err(ManagerError::Forbidden(why)) if why == SAME_PASSWORD => same_password(),
            Err(ManagerError::Refused { detail, .. }) if detail.contains(TOO_MANY_KEYS) => {
                ClientError::refusal(
                    "too-many-keys",
                    "a name can change its key only 16 times: add --keep-key to set only the \
                     password",
                )
            }
            Err(error) => return Err(error.into()),
        };
        self.profile().remove(RETIRING)?;
        Err(refusal)
    }

    /// Returns a new key. If the managers have lost a change, it is the one that contacts know.
    fn successor(
        &self,
        old: &AccountKey,
        derived: &Derived,
        cluster: &Cluster,
    ) -> Result<AccountKey, ClientError> {
        let saved = self.profile().read(HANDOVERS)?.unwrap_or_default();
        let made = Handovers::decode(&saved[..]).unwrap_or_default().statements;
        let is_lost = made.iter().any(|it| it.account_id == old.account_id().as_bytes());
        let sealed = self.profile().vault()?.map(|it| it.sealed_by_password.0).unwrap_or_default();
        match (is_lost, AccountKey::open_by_password(&sealed, &derived.seal_key)) {
            (true, Ok(own)) => Ok(own),
            (true, Err(_)) => Err(ClientError::refusal(
                "other-password",
                "the server has lost your last change of key; repeat it, and enter this \
                 profile's current password as the new password",
            )),
            (false, Ok(_)) => Err(same_password()),
            (false, Err(_)) => self.generate_key(cluster),
        }
    }
}

fn request(
    recovery: &Recovery,
    new: &AccountKey,
    derived: &Derived,
) -> Result<NewKeyRequest, ClientError> {
    let Recovery { username, key: old, next, .. } = recovery;
    let cluster_id = recovery.cluster_id;
    let keys = SealedKeys {
        by_password: new.seal_by_password(&derived.seal_key)?,
        by_recovery_code: new.seal_by_recovery_code(next)?,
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
    request.proof = recovery.proof.clone();
    request.device_id = recovery.device_id.to_string();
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

fn same_password() -> ClientError {
    ClientError::refusal("same-password", SAME_PASSWORD)
}
