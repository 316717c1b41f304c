//! Account of an unlocked profile: its key, its session, and the statements it signs.

pub mod password;
pub(crate) mod password_change;
mod resumption;
pub mod session;

use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use peer_messaging::AccountKey;
use telegraph_proto::account::{AccountId, DeviceId, Username};
use telegraph_proto::identity::{AddressBody, SignedStatement, StatementKind};
use telegraph_proto::rest::{self, Base64, EndReason, Secret};
use zeroize::Zeroizing;

pub use crate::directory::clock::unix_ms;
use crate::directory::managers::ManagerClient;
use crate::log_target::LOG;
use crate::profile::vault::{Key, Vault, VaultError};
use crate::profile::{Profile, ProfileError, RELAYS};

/// Statement numbers reserved by one write of the vault. A process that ends loses the numbers it
/// did not use; there are 2^64 of them.
const RESERVED_SEQUENCES: u64 = 64;

/// Account of this client, with the secrets that prove its identity.
///
/// - The password unlocks `key`, which never leaves this process.
/// - Statement numbers only increase, also across restarts: before a statement is sent, the vault
///   on disk records a number that is at least as high.
/// - When the managers report that a number was already used, the account continues after the
///   number that they have seen.
pub(crate) struct Account {
    pub(crate) username: Username,
    pub(crate) device_id: DeviceId,
    pub(crate) cluster_id: [u8; 16],
    pub(crate) key: AccountKey,
    /// Locked while this process ends the session itself, which heartbeats must not report.
    pub(crate) leaving: tokio::sync::Mutex<()>,
    device_name: String,
    data_key: Key,
    secrets: Mutex<Secrets>,
    profile: Arc<Profile>,
}

/// Mutable part of an [`Account`].
///
/// - Numbers up to `vault.sequence`, as stored on disk, are reserved. No signed statement has a
///   higher number.
struct Secrets {
    /// Login secret, derived from the password. It is never written to disk.
    auth: Zeroizing<String>,
    /// Login secret of the unfinished change of the password, if this process has begun it.
    next_auth: Option<Zeroizing<String>>,
    vault: Vault,
    /// Highest number of a statement that may have been signed.
    last_sequence: u64,
    /// Reason why the last session ended, if the managers gave it to this process.
    end_reason: Option<(EndReason, String)>,
}

impl std::fmt::Debug for Account {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Account").field("username", &self.username).finish_non_exhaustive()
    }
}

/// Parts from which an [`Account`] is built.
pub(crate) struct AccountParts {
    pub(crate) username: Username,
    pub(crate) device_id: DeviceId,
    pub(crate) cluster_id: [u8; 16],
    pub(crate) key: AccountKey,
    pub(crate) data_key: Key,
    pub(crate) vault: Vault,
    pub(crate) auth: Zeroizing<String>,
    pub(crate) device_name: String,
}

/// Error from saving the account's secrets.
#[derive(Debug, thiserror::Error)]
pub enum SaveError {
    /// The file could not be written.
    #[error(transparent)]
    Profile(#[from] ProfileError),
    /// The secrets could not be sealed.
    #[error(transparent)]
    Vault(#[from] VaultError),
}

impl Account {
    pub(crate) fn new(parts: AccountParts, profile: Arc<Profile>) -> Self {
        let AccountParts {
            username,
            device_id,
            cluster_id,
            key,
            data_key,
            vault,
            auth,
            device_name,
        } = parts;
        let secrets = Mutex::new(Secrets {
            last_sequence: vault.sequence,
            vault,
            end_reason: None,
            auth,
            next_auth: None,
        });
        Self {
            username,
            device_id,
            cluster_id,
            key,
            leaving: Default::default(),
            device_name,
            data_key,
            secrets,
            profile,
        }
    }

    pub(crate) fn account_id(&self) -> AccountId {
        self.key.account_id()
    }

    /// Returns the key of the message store.
    pub(crate) fn data_key(&self) -> [u8; 32] {
        *self.data_key
    }

    /// Signs a statement that this device is reachable at `addresses`, with a new number. Fails as
    /// [`Account::sign`] does.
    pub(crate) fn sign_address(
        &self,
        addresses: &[SocketAddr],
    ) -> Result<SignedStatement, SaveError> {
        let body = AddressBody {
            addresses: addresses.iter().map(SocketAddr::to_string).collect(),
            device_id: self.device_id.as_bytes().to_vec(),
            issued_unix_ms: unix_ms(),
        };
        self.sign(StatementKind::Address, &body)
    }

    /// Signs a statement about this account, with a number that no process has used with this
    /// profile before. Fails when that number cannot be reserved on disk: receivers discard
    /// statements with an old number.
    pub(crate) fn sign<B: prost::Message>(
        &self,
        kind: StatementKind,
        body: &B,
    ) -> Result<SignedStatement, SaveError> {
        let mut secrets = self.secrets();
        let number = secrets.last_sequence.checked_add(1).ok_or(VaultError::SequenceExhausted)?;
        if number > secrets.vault.sequence {
            let mut vault = secrets.vault.clone();
            vault.sequence = number.saturating_add(RESERVED_SEQUENCES - 1);
            self.profile.save_vault(&vault)?;
            secrets.vault = vault;
        }
        secrets.last_sequence = number;
        assert!(
            secrets.last_sequence <= secrets.vault.sequence,
            "only reserved numbers are signed with"
        );
        Ok(self.key.sign(self.cluster_id, kind, number, body))
    }

    /// Raises the last used number to `seen`, the number that the managers have seen.
    pub(crate) fn raise_sequence(&self, seen: u64) {
        let mut secrets = self.secrets();
        secrets.last_sequence = secrets.last_sequence.max(seen);
    }

    /// Records which managers run. Returns whether this profile met another instance of the cluster
    /// before, so that these were restored from a backup.
    pub(crate) fn met_other_instance(&self, cluster: &rest::Cluster) -> bool {
        let replaced = self.profile.replace_instance(&cluster.instance_id);
        replaced.unwrap_or_else(|error| {
            tracing::debug!(target: LOG, %error, "failed to save the server's instance id");
            false
        })
    }

    /// Returns the session's token, if there is a session.
    pub(crate) fn token(&self) -> Result<Option<Secret>, VaultError> {
        self.secrets().vault.token(&self.data_key)
    }

    /// Starts or ends the session in this client: in the vault, and for all further requests.
    pub(crate) fn set_token(
        &self,
        managers: &ManagerClient,
        token: Option<Secret>,
    ) -> Result<(), SaveError> {
        let mut secrets = self.secrets();
        secrets.end_reason = None;
        secrets.vault.set_token(&self.data_key, token.as_ref())?;
        managers.set_token(token);
        // A pass belongs to its login.
        self.profile.remove(RELAYS)?;
        Ok(self.profile.save_vault(&secrets.vault)?)
    }

    /// Removes the session, which the managers have ended for the reason `why`.
    pub(crate) fn end_session(
        &self,
        managers: &ManagerClient,
        why: String,
    ) -> Result<(), SaveError> {
        // A manager that lags may not know a session that was just resumed. The token then lets
        // the next start resume it.
        let reason = managers.end_reason().unwrap_or(EndReason::Other);
        let forgotten = if reason.may_resume() { Ok(()) } else { self.set_token(managers, None) };
        self.secrets().end_reason = Some((reason, why));
        forgotten
    }

    /// Returns the reason why there is no session, if it ended while this process was running.
    pub(crate) fn end_reason(&self) -> Option<(EndReason, String)> {
        self.secrets().end_reason.clone()
    }

    /// Records that the managers have confirmed the registration.
    pub(crate) fn confirm(&self) -> Result<(), SaveError> {
        let mut secrets = self.secrets();
        secrets.vault.confirm();
        Ok(self.profile.save_vault(&secrets.vault)?)
    }

    /// Returns the account's key, sealed under the password.
    pub(crate) fn sealed_by_password(&self) -> Base64 {
        self.secrets().vault.sealed_by_password.clone()
    }

    /// Returns the account's key, sealed under the recovery code.
    pub(crate) fn sealed_by_recovery_code(&self) -> Base64 {
        self.secrets().vault.sealed_by_recovery_code.clone()
    }

    /// Writes the vault to disk.
    pub(crate) fn save(&self) -> Result<(), SaveError> {
        // Written while the lock is held, so that an older state cannot replace a newer one.
        Ok(self.profile.save_vault(&self.secrets().vault)?)
    }

    fn secrets(&self) -> MutexGuard<'_, Secrets> {
        // Each change to the vault is complete before anything can panic.
        self.secrets.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn account(profile: &Arc<Profile>, vault: Vault, data_key: Key) -> Account {
        let parts = AccountParts {
            auth: Zeroizing::default(),
            device_name: String::new(),
            username: Username::parse("alice").unwrap(),
            device_id: DeviceId::new([1; 16]),
            cluster_id: [2; 16],
            key: AccountKey::generate().unwrap(),
            data_key,
            vault,
        };
        Account::new(parts, profile.clone())
    }

    #[test]
    fn a_number_is_signed_with_once_even_by_processes_that_end_without_a_word() {
        let directory = tempfile::tempdir().unwrap();
        let profile = Arc::new(Profile::open(directory.path()).unwrap());
        let sealed = || Base64(vec![3]);
        let (vault, data_key) = Vault::create(&[1; 32], &[2; 32], sealed(), sealed()).unwrap();
        profile.save_vault(&vault).unwrap();
        let here = ["127.0.0.1:7".parse().unwrap()];
        let mut last = 0;
        for process in 0..3_u64 {
            let vault = profile.vault().unwrap().unwrap();
            let account = account(&profile, vault, data_key.clone());
            account.raise_sequence(process * 1000);
            for _ in 0..=RESERVED_SEQUENCES {
                let number = account.sign_address(&here).unwrap().sequence;
                assert!(number > last && number > process * 1000, "{number} after {last}");
                assert!(number <= profile.vault().unwrap().unwrap().sequence, "not on disk");
                last = number;
            }
        }
    }

    #[test]
    fn without_a_number_nothing_is_signed() {
        let directory = tempfile::tempdir().unwrap();
        let profile = Arc::new(Profile::open(directory.path()).unwrap());
        let sealed = || Base64(vec![3]);
        let (vault, data_key) = Vault::create(&[1; 32], &[2; 32], sealed(), sealed()).unwrap();
        let account = account(&profile, vault, data_key);
        // The number that managers report is not signed, so it can be any number.
        account.raise_sequence(u64::MAX);
        let refused = account.sign_address(&[]);
        assert!(
            matches!(refused, Err(SaveError::Vault(VaultError::SequenceExhausted))),
            "{refused:?}"
        );
    }
}
