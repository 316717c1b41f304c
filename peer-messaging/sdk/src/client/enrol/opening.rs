//! The vault after a login. Password and key may have been changed on another device.

use peer_messaging::{AccountKey, Derived};
use telegraph_proto::account::Username;
use telegraph_proto::handover::Handover;
use telegraph_proto::rest::LoggedIn;

use crate::account::Account;
use crate::client::{Client, State};
use crate::directory::managers::error::ManagerError;
use crate::directory::person::Person;
use crate::error::ClientError;
use crate::profile::HANDOVERS;
use crate::profile::vault::{Key, Vault};

impl Client {
    /// Opens the profile's vault, or creates one. The caller has to save the account.
    pub(super) fn open_after_login(
        &self,
        state: &State,
        cluster_id: [u8; 16],
        username: &Username,
        derived: &Derived,
        reply: &LoggedIn,
        handovers: &[u8],
    ) -> Result<Account, ClientError> {
        let own = &reply.account;
        let (by_password, by_code) =
            (own.sealed_by_password.clone(), own.sealed_by_recovery_code.clone());
        let key = AccountKey::open_by_password(&by_password.0, &derived.seal_key)?;
        let id = Person::verify(&own.public, &cluster_id)?.expect_name(username)?.account_id;
        let chain = Handover::verify_chain(handovers, &cluster_id, username, &id);
        let keys = chain.filter(|_| id == key.account_id()).and_then(|it| all_keys(&key, &it));
        let keys = keys
            .ok_or_else(|| ManagerError::Malformed("the key does not match the account".into()))?;
        let (vault, data_key) = match self.profile().vault()? {
            None => Vault::create(&derived.store_key, &key.local_key(), by_password, by_code)?,
            Some(mut vault) => {
                let data_key = data_key(&vault, &keys)?;
                if vault.open_by_account(&key.local_key()).is_err() {
                    // A thief may have driven the former key's numbers beyond what managers accept.
                    vault.sequence = 0;
                }
                vault.reseal(&derived.store_key, &data_key, by_password)?;
                vault.rekey(&key.local_key(), &data_key)?;
                // A code that was used must no longer open this profile.
                vault.sealed_by_recovery_code = by_code;
                (vault, data_key)
            }
        };
        if keys.len() > 1 {
            // Before the vault: without them, the new key does not open the old one's store.
            self.profile().write(HANDOVERS, handovers)?;
        }
        Ok(self.account(state, cluster_id, username, derived, key, (vault, data_key)))
    }
}

/// Returns a key, and those before it from the newest to the first.
fn all_keys(key: &AccountKey, chain: &[Handover]) -> Option<Vec<AccountKey>> {
    let mut keys = vec![key.clone()];
    for handover in chain.iter().rev() {
        let former = keys.last()?.open_predecessor(&handover.sealed_old_key).ok();
        keys.push(former.filter(|it| it.public_key() == handover.old_key)?);
    }
    Some(keys)
}

fn data_key(vault: &Vault, keys: &[AccountKey]) -> Result<Key, ClientError> {
    let tries = keys.iter().map(|it| vault.open_by_account(&it.local_key()));
    Ok(tries.reduce(Result::or).ok_or(ClientError::NoAccount)??)
}
