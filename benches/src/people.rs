//! Users with messengers on loopback, and a directory in place of the managers.

use std::fs::File;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use futures_util::future::{BoxFuture, ready};
use peer_messaging::content::{Attachment, FileOffer, NewMessage};
use peer_messaging::file::{FileAction, TransferState};
use peer_messaging::{
    AccountKey, Contact, DeliveryStage, Directory, DirectoryError, MessageId, Messenger,
    MessengerConfig, Store,
};
use telegraph_circuit::{Access, Pass};
use telegraph_proto::account::{AccountId, DeviceId, PublicKey, Username};
use telegraph_proto::identity::{AddressBody, StatementKind};
use telegraph_relay::{Relay, RelayKey};
use tempfile::TempDir;

/// Interval at which a transfer is asked whether it is complete.
const POLL: Duration = Duration::from_millis(20);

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
    pub async fn online(name: &str, town: &Arc<Town>, folder: &Path) -> Result<Person> {
        let (key, files) = (AccountKey::generate()?, tempfile::tempdir_in(folder)?);
        Self::start(Username::parse(name)?, key, files, town).await
    }

    /// Opens the store again, and listens at another port. Fails like [`Person::online`].
    pub async fn restart(self, town: &Arc<Town>) -> Result<Person> {
        self.messenger.shutdown().await;
        Self::start(self.name, self.key, self.files, town).await
    }

    /// Withdraws this user's address, and gives them a pass. Fails only by a bug.
    pub fn move_behind(&self, relay: &Relay, key: &RelayKey, town: &Town) -> Result<()> {
        let entry = contact(&self.name, self.key.public_key(), self.messenger.local_addr());
        town.add(Contact { addresses: Vec::new(), ..entry });
        let nowhere = AddressBody::default();
        self.messenger.announce(self.key.sign([7; 16], StatementKind::Address, 1, &nowhere));
        let pass = Pass::new(self.key.account_id(), DeviceId::new([3; 16]), 1, u64::MAX);
        let relays = vec![relay.local_addr().to_string()];
        let access = Access::new(relays, key.public_key().as_bytes(), key.issue(&pass))?;
        Ok(self.messenger.set_relays(Some(access))?)
    }

    /// Sends a file. Returns the whole time, and the part of it after the acceptance.
    pub async fn transfer(&self, to: &Person, source: &Path) -> Result<(Duration, Duration)> {
        let (began, id, messenger, file) =
            (Instant::now(), MessageId::generate(), self.messenger.clone(), File::open(source)?);
        let size_bytes = file.metadata()?.len();
        let sealed =
            tokio::task::spawn_blocking(move || messenger.seal_file(file, size_bytes)).await??;
        let attachment =
            Some(Attachment::File(FileOffer { name: "source".into(), ..FileOffer::default() }));
        self.messenger
            .send_file(id, &to.name, NewMessage { attachment, ..NewMessage::default() }, sealed)
            .await?;
        self.delivered(id).await?;
        let (accepted, number) = (Instant::now(), to.messenger.message_by_id(id).await?.number);
        to.messenger.act_on_file(number, FileAction::Start).await?;
        loop {
            match to.messenger.message(number).await?.transfer.context("no offer")?.state {
                TransferState::Complete => return Ok((began.elapsed(), accepted.elapsed())),
                TransferState::Waiting | TransferState::Transferring => {
                    tokio::time::sleep(POLL).await
                }
                other => anyhow::bail!("the file is {other:?}"),
            }
        }
    }

    /// Waits until a message is delivered. Fails after 30 s.
    pub async fn delivered(&self, id: MessageId) -> Result<()> {
        let stage =
            self.messenger.wait_for(id, DeliveryStage::Delivered, Duration::from_secs(30)).await?;
        ensure!(stage >= DeliveryStage::Delivered, "a message is {stage:?}");
        Ok(())
    }

    async fn start(
        name: Username,
        key: AccountKey,
        files: TempDir,
        town: &Arc<Town>,
    ) -> Result<Person> {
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
