//! Millions of accounts, and the commands of their owners.

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use ed25519_dalek::SigningKey;
use identity_store::{AdminAction, Command, IdentityStore};
use raft_core::error::{MachineError, StartError};
use raft_core::membership::cluster_id;
use raft_core::state_machine::{Entry, OnDiskStateMachine as _};
use raft_core::{Config, Node, NodeBuilder, Position};
use sha2::{Digest as _, Sha256};
use telegraph_proto::account::{AccountId, DeviceId, PublicKey};
use telegraph_proto::identity::{
    AddressBody, RegisterBody, SealedKeys, SignedStatement, StatementKind,
};
use telegraph_proto::statement::{sealed_keys_hash, sign};

/// Number of accounts registered in one write, so that the fixed cost of a write is negligible.
const BATCH: u64 = 4096;
/// Number of batches prepared in advance.
const AHEAD: usize = 2;
/// Lifetime of a session, in milliseconds.
const LIFETIME_MS: u64 = 30 * 24 * 60 * 60 * 1000;

/// Users of one cluster, by number. They differ only in name and key.
#[derive(Clone, Copy, Debug)]
pub struct Population {
    cluster_id: [u8; 16],
}

impl Population {
    /// Creates users who sign for this cluster.
    #[must_use]
    pub fn of(cluster_id: [u8; 16]) -> Population {
        Population { cluster_id }
    }

    /// Returns the command that registers a user, in encoded form.
    #[must_use]
    pub fn register(&self, person: u64) -> Bytes {
        let (statement, sealed_keys) =
            registration(&key(person), self.cluster_id, format!("person-{person}"));
        // Has the format of a bcrypt hash, but is never compared with a password.
        let password_hash = format!("$2b$12${}", "a".repeat(53));
        let device_id = device();
        Command::Register {
            invitation_hash: None,
            statement,
            password_hash,
            device_id,
            sealed_keys,
        }
        .encode()
    }

    /// Returns the command that logs a registered user in. `login` must be different each time.
    #[must_use]
    pub fn log_in(&self, person: u64, login: u64) -> Bytes {
        let token_hash = Sha256::digest(secret(login)).into();
        let mut session_id = [0; 16];
        session_id[..8].copy_from_slice(&login.to_be_bytes());
        let command = Command::CreateSession {
            account_id: Population::account_id(person),
            credential_version: 1,
            token_hash,
            session_id,
            device_id: device(),
            device_name: "phone".into(),
            lifetime_ms: LIFETIME_MS,
            address: None,
            password_hash: None,
        };
        command.encode()
    }

    /// Returns a source of new logins, spread evenly over the first `people` users. Clones share
    /// its count.
    pub fn logins(self, people: u64) -> impl Fn() -> Bytes + Clone + Send + 'static {
        let next = Arc::new(AtomicU64::new(0));
        move || {
            let login = next.fetch_add(1, Ordering::Relaxed);
            self.log_in(login.wrapping_mul(7919) % people, login)
        }
    }

    /// Returns a user's first statement after the registration, which names an address.
    #[must_use]
    pub fn address(&self, person: u64, address: &str) -> SignedStatement {
        self.nth_address(person, address, 0)
    }

    /// Returns the command that changes the address of a user after `earlier` changes. The user
    /// must have logged in with the user's number as that of the login.
    #[must_use]
    pub fn change_address(&self, person: u64, earlier: u64) -> Bytes {
        let address = format!("192.0.2.{}:9000", earlier % 256);
        let statement = self.nth_address(person, &address, earlier);
        let token_hash = Sha256::digest(secret(person)).into();
        Command::ChangeAddress { statement, token_hash }.encode()
    }

    fn nth_address(&self, person: u64, address: &str, earlier: u64) -> SignedStatement {
        let (addresses, device_id) = (vec![address.into()], device().as_bytes().into());
        let body = AddressBody { addresses, device_id, issued_unix_ms: 1 };
        sign(&key(person), self.cluster_id, StatementKind::Address, 2 + earlier, &body)
    }

    /// Returns the account id of a user.
    #[must_use]
    pub fn account_id(person: u64) -> AccountId {
        PublicKey::from(key(person).verifying_key()).account_id()
    }

    /// Returns the session token of a login.
    #[must_use]
    pub fn token(login: u64) -> String {
        format!("tg_{}", URL_SAFE_NO_PAD.encode(secret(login)))
    }

    /// Registers the first `people` users in a store that does not belong to a member yet.
    ///
    /// # Errors
    ///
    /// If the store fails.
    pub fn settle(&self, store: &mut IdentityStore, people: u64) -> anyhow::Result<()> {
        apply_all(store, people, 1, |person| self.register(person))
    }

    /// Works like [`Population::settle`], and logs each user in now, with the user's number as that
    /// of the login.
    ///
    /// # Errors
    ///
    /// If the store fails.
    pub fn settle_online(&self, store: &mut IdentityStore, people: u64) -> anyhow::Result<()> {
        self.settle(store, people)?;
        let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis().try_into()?;
        apply_all(store, people, now, |person| self.log_in(person, person))
    }

    /// Deletes the first `people` users from a store that no member uses any more.
    ///
    /// # Errors
    ///
    /// If the store fails.
    pub fn delete(store: &mut IdentityStore, people: u64) -> anyhow::Result<()> {
        let action = |person| AdminAction::Delete(Population::account_id(person));
        apply_all(store, people, 1, |person| Command::Administer(action(person)).encode())
    }
}

/// Returns the statement that registers a name, and the sealed keys that it covers.
#[must_use]
pub fn registration(
    key: &SigningKey,
    cluster_id: [u8; 16],
    username: String,
) -> (SignedStatement, SealedKeys) {
    // As long as real sealed keys, which have 105 bytes.
    let sealed_keys = SealedKeys { by_password: vec![1; 105], by_recovery_code: vec![2; 105] };
    let body = RegisterBody {
        username,
        public_key: PublicKey::from(key.verifying_key()).as_bytes().to_vec(),
        sealed_keys_hash: sealed_keys_hash(&sealed_keys).into(),
        issued_unix_ms: 1,
    };
    (sign(key, cluster_id, StatementKind::Register, 1, &body), sealed_keys)
}

/// Starts a member with `people` accounts in the folder `view`. It purges its log up to each
/// snapshot. Fails if the store or the node does.
pub async fn start_accounts(config: Config, view: &Path, people: u64) -> Result<Node, StartError> {
    let id = *cluster_id(&config.members).as_bytes();
    let (mut store, _) = IdentityStore::open(view, id).map_err(MachineError::new)?;
    Population::of(id).settle(&mut store, people).map_err(MachineError::new)?;
    NodeBuilder::from(Config { keep_entries: 0, ..config }).start_on_disk(store).await
}

/// Applies one command for each user, at a log time.
fn apply_all(
    store: &mut IdentityStore,
    people: u64,
    time_unix_ms: u64,
    command: impl Fn(u64) -> Bytes + Send,
) -> anyhow::Result<()> {
    let (sender, batches) = mpsc::sync_channel(AHEAD);
    thread::scope(|scope| {
        // Signing takes as long as applying, so both run in parallel.
        let signing = scope.spawn(move || {
            for first in (0..people).step_by(BATCH as usize) {
                let mut batch =
                    entries(first + 1, (first..people.min(first + BATCH)).map(&command));
                batch.iter_mut().for_each(|entry| entry.time_unix_ms = time_unix_ms);
                if sender.send(batch).is_err() {
                    return;
                }
            }
        });
        // Without records, the engine considers the state machine empty.
        let applied = batches
            .into_iter()
            .try_for_each(|batch| store.apply(&batch, &|_| Vec::new()).map(drop));
        // The scope would detach it, and glibc can crash at a thread that is just ending.
        signing.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        Ok(applied?)
    })
}

/// Returns commands as log entries, starting at index `first`.
#[must_use]
pub fn entries(first: u64, commands: impl Iterator<Item = Bytes>) -> Vec<Entry> {
    let numbered = (first..).zip(commands);
    let entry = |(index, payload)| Entry::new(Position { term: 1, index }, 1, 1, payload);
    numbered.map(entry).collect()
}

fn key(person: u64) -> SigningKey {
    SigningKey::from_bytes(&secret(person))
}

fn secret(number: u64) -> [u8; 32] {
    let mut secret = [0; 32];
    secret[..8].copy_from_slice(&number.to_be_bytes());
    secret
}

fn device() -> DeviceId {
    DeviceId::new([3; 16])
}

#[cfg(test)]
mod tests {
    use super::*;
    use identity_store::Reply;

    #[test]
    fn people_register_and_log_in_and_none_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let (mut store, reader) = IdentityStore::open(directory.path(), [7; 16]).unwrap();
        let population = Population::of([7; 16]);
        population.settle(&mut store, BATCH + 1).unwrap();
        assert_eq!(reader.counts().unwrap().accounts, BATCH + 1);
        let logins = (0..3).map(|login| population.log_in(BATCH, login));
        let replies = store.apply(&entries(BATCH + 2, logins), &|_| Vec::new()).unwrap();
        for reply in replies {
            let reply = Reply::decode(&reply).unwrap();
            assert!(matches!(reply, Reply::SessionCreated { .. }), "{reply:?}");
        }
    }
}
