//! Users with messengers on loopback, and a directory in place of the managers.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures_util::future::{BoxFuture, ready};
use peer_messaging::{
    AccountKey, Contact, Directory, DirectoryError, Messenger, MessengerConfig, Store,
};
use telegraph_proto::account::{AccountId, DeviceId, PublicKey, Username};
use tempfile::TempDir;

/// User with a key and a store on disk who can receive messages.
#[derive(Debug)]
pub struct Person {
    /// Name in the directory.
    pub name: Username,
    /// Running messenger.
    pub messenger: Messenger,
    /// Store of the messenger.
    pub store: Store,
    key: AccountKey,
    files: TempDir,
}

impl Person {
    /// Registers a user whose store is below `folder`. Fails if the disk or the network does.
    pub async fn online(name: &str, town: &Arc<Town>, folder: &Path) -> anyhow::Result<Person> {
        let (key, files) = (AccountKey::generate()?, tempfile::tempdir_in(folder)?);
        Self::start(Username::parse(name)?, key, files, town).await
    }

    /// Opens the store again, and listens at another port. Fails like [`Person::online`].
    pub async fn restart(self, town: &Arc<Town>) -> anyhow::Result<Person> {
        self.messenger.shutdown().await;
        Self::start(self.name, self.key, self.files, town).await
    }

    async fn start(
        name: Username,
        key: AccountKey,
        files: TempDir,
        town: &Arc<Town>,
    ) -> anyhow::Result<Person> {
        let store = Store::open(&files.path().join("messages"), [5; 32])?;
        // The messages are never read, so there may be more unread ones than usual.
        let config = MessengerConfig {
            listen: ([127, 0, 0, 1], 0).into(),
            unread_per_sender: u64::MAX,
            ..MessengerConfig::default()
        };
        let (device, directory) = (DeviceId::new([3; 16]), Arc::clone(town));
        let bind = Messenger::bind(config, store.clone(), key.clone(), device, directory, [7; 16]);
        let messenger = Box::pin(bind).await?;
        town.add(contact(&name, key.public_key(), messenger.local_addr()));
        Ok(Person { name, messenger, store, key, files })
    }
}

fn contact(name: &Username, public_key: PublicKey, address: SocketAddr) -> Contact {
    Contact {
        account_id: AccountId::of(&public_key),
        username: name.clone(),
        public_key,
        addresses: vec![address],
        address_sequence: 1,
        is_online: true,
    }
}

/// Directory of all users, in place of the managers.
#[derive(Debug, Default)]
pub struct Town(Mutex<Vec<Contact>>);

impl Town {
    /// Adds a user, or gives one a new address.
    pub fn add(&self, contact: Contact) {
        self.lock().insert(0, contact);
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Contact>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn find(
        &self,
        is: impl Fn(&Contact) -> bool,
    ) -> BoxFuture<'_, Result<Contact, DirectoryError>> {
        let found = self.lock().iter().find(|contact| is(contact)).cloned();
        Box::pin(ready(found.ok_or(DirectoryError::Unknown)))
    }
}

impl Directory for Town {
    fn lookup<'a>(
        &'a self,
        username: &'a Username,
    ) -> BoxFuture<'a, Result<Contact, DirectoryError>> {
        self.find(|contact| contact.username == *username)
    }

    fn by_account<'a>(
        &'a self,
        account_id: &'a AccountId,
    ) -> BoxFuture<'a, Result<Contact, DirectoryError>> {
        self.find(|contact| contact.account_id == *account_id)
    }
}
