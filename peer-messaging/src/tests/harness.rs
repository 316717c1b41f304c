//! Test environment: people with messengers, and a directory with their latest addresses.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::{BoxFuture, ready};
use raft_core_base::disk::sim::{Crash, SimDisk};
use telegraph_proto::account::{AccountId, DeviceId, Username};
use telegraph_proto::identity::{AddressBody, StatementKind};
use telegraph_proto::peer::Content;
use telegraph_test_support::until_some;
use tempfile::TempDir;
use tokio::time::timeout;

use crate::model::conversation::Conversation;
use crate::store::engine::simulated_file::simulated_files;
use crate::{
    AccountKey, Contact, DeliveryStage, Directory, DirectoryError, Event, EventStream, Message,
    MessageId, Messenger, MessengerConfig, Store,
};

pub(crate) const CLUSTER: [u8; 16] = [3; 16];
pub(crate) const STORE_KEY: [u8; 32] = [5; 32];
/// Timeout for every operation. It is far longer than any operation takes on a busy machine.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(300);

/// Directory that takes the place of the managers.
#[derive(Default)]
pub(crate) struct TestDirectory {
    people: Mutex<HashMap<Username, Contact>>,
    pub(crate) is_closed: AtomicBool,
    /// Whether lookups get no answer at all.
    pub(crate) is_silent: AtomicBool,
    pub(crate) lookups: AtomicU64,
    pub(crate) doubts_clocks: AtomicBool,
}

impl TestDirectory {
    pub(crate) fn new() -> Arc<Self> {
        Arc::default()
    }

    pub(crate) fn register(&self, person: &Person) {
        let contact = Contact {
            account_id: person.key.account_id(),
            username: person.name.clone(),
            public_key: person.key.public_key(),
            addresses: Vec::new(),
            address_sequence: 0,
            is_online: false,
        };
        self.people.lock().unwrap().insert(person.name.clone(), contact);
    }

    pub(crate) fn delete(&self, name: &Username) {
        self.people.lock().unwrap().remove(name);
    }

    pub(crate) fn set_address(&self, name: &Username, address: SocketAddr) -> u64 {
        let mut people = self.people.lock().unwrap();
        let contact = people.get_mut(name).unwrap();
        (contact.addresses, contact.is_online) = (vec![address], true);
        contact.address_sequence += 1;
        contact.address_sequence
    }

    fn answer(
        &self,
        is: impl Fn(&Contact) -> bool,
    ) -> BoxFuture<'_, Result<Contact, DirectoryError>> {
        self.lookups.fetch_add(1, Ordering::Relaxed);
        if self.is_silent.load(Ordering::Relaxed) {
            return Box::pin(std::future::pending());
        }
        if self.is_closed.load(Ordering::Relaxed) {
            return Box::pin(ready(Err(DirectoryError::Unavailable("closed".into()))));
        }
        let found = self.people.lock().unwrap().values().find(|c| is(c)).cloned();
        Box::pin(ready(found.ok_or(DirectoryError::Unknown)))
    }
}

impl Directory for TestDirectory {
    fn confirms_clock(&self) -> BoxFuture<'_, bool> {
        Box::pin(async { !self.doubts_clocks.load(Ordering::SeqCst) })
    }

    fn lookup<'a>(
        &'a self,
        username: &'a Username,
    ) -> BoxFuture<'a, Result<Contact, DirectoryError>> {
        self.answer(|contact| contact.username == *username)
    }

    fn by_account<'a>(
        &'a self,
        account_id: &'a AccountId,
    ) -> BoxFuture<'a, Result<Contact, DirectoryError>> {
        self.answer(|contact| contact.account_id == *account_id)
    }
}

/// Person with a key, a directory on disk, and possibly a running messenger.
pub(crate) struct Person {
    pub(crate) name: Username,
    pub(crate) key: AccountKey,
    pub(crate) device: DeviceId,
    pub(crate) config: MessengerConfig,
    pub(crate) files: TempDir,
    /// Disk of the message store, if it is simulated.
    pub(crate) disk: Option<SimDisk>,
    pub(crate) directory: Arc<TestDirectory>,
    messenger: Option<Messenger>,
}

pub(crate) fn test_config() -> MessengerConfig {
    MessengerConfig {
        listen: ([127, 0, 0, 1], 0).into(),
        first_retry: Duration::from_millis(20),
        max_retry: Duration::from_millis(200),
        accept_all: true,
        ..MessengerConfig::default()
    }
}

impl Person {
    /// Returns a registered person who is not online.
    pub(crate) fn new(directory: &Arc<TestDirectory>, name: &str) -> Self {
        let mut device = [0; 16];
        getrandom::fill(&mut device).unwrap();
        let person = Self {
            name: Username::parse(name).unwrap(),
            key: AccountKey::generate().unwrap(),
            device: DeviceId::new(device),
            config: test_config(),
            files: tempfile::tempdir().unwrap(),
            disk: None,
            directory: directory.clone(),
            messenger: None,
        };
        directory.register(&person);
        person
    }

    /// Returns a registered person who is online.
    pub(crate) async fn online(directory: &Arc<TestDirectory>, name: &str) -> Self {
        let mut person = Self::new(directory, name);
        person.start().await;
        person
    }

    /// Returns a person who is online, and decides about each stranger.
    pub(crate) async fn wary(directory: &Arc<TestDirectory>, name: &str) -> Self {
        let mut person = Self::new(directory, name);
        person.config.accept_all = false;
        person.start().await;
        person
    }

    /// Sends a message, and returns it once it is delivered, with all that was sent before.
    pub(crate) async fn deliver(&self, to: &Person, text: &str) -> Message {
        let id = self.send(to, text).await;
        self.reaches(id, DeliveryStage::Delivered).await;
        self.message(id).await
    }

    pub(crate) async fn message(&self, id: MessageId) -> Message {
        self.messenger().message_by_id(id).await.unwrap()
    }

    /// Waits until `count` attempts to deliver a message have failed, and the next one is planned.
    pub(crate) async fn tries(&self, id: MessageId, count: u64) -> Message {
        let is_paused =
            |it: &Message| it.attempts.count >= count && it.attempts.next_unix_ms.is_some();
        Box::pin(until_some("attempts fail", async || {
            Some(self.message(id).await).filter(is_paused)
        }))
        .await
    }

    pub(crate) async fn conversation(&self, with: &Person) -> Conversation {
        let all = self.messenger().conversations().await.unwrap();
        all.into_iter().find(|it| it.with.account_id == with.key.account_id()).unwrap()
    }

    pub(crate) async fn show_all(&self) {
        self.messenger().mark_shown(numbers(&self.history(None).await)).await.unwrap();
    }

    /// Restarts the messenger with other settings.
    pub(crate) async fn restart(&mut self, change: impl FnOnce(&mut MessengerConfig)) {
        self.stop().await;
        change(&mut self.config);
        self.start().await;
    }

    pub(crate) fn open_store(&self) -> Store {
        if let Some(disk) = &self.disk {
            return Store::open_files(simulated_files(disk).unwrap(), STORE_KEY).unwrap();
        }
        Store::open(&self.files.path().join("messages.redb"), STORE_KEY).unwrap()
    }

    /// Starts the messenger and publishes its address.
    pub(crate) async fn start(&mut self) {
        let address = self.start_quietly().await;
        self.publish_address(address);
    }

    /// Starts the messenger without publishing its address.
    pub(crate) async fn start_quietly(&mut self) -> SocketAddr {
        let messenger = Messenger::bind(
            self.config.clone(),
            self.open_store(),
            self.key.clone(),
            self.device,
            self.directory.clone(),
            CLUSTER,
        );
        let messenger = Box::pin(messenger).await.unwrap();
        let address = messenger.local_addr();
        self.messenger = Some(messenger);
        address
    }

    /// Publishes the address in the directory, and announces it to the contacts of this person.
    pub(crate) fn publish_address(&self, address: SocketAddr) {
        let sequence = self.directory.set_address(&self.name, address);
        self.messenger().announce(self.address_statement(address, sequence));
    }

    pub(crate) fn address_statement(
        &self,
        address: SocketAddr,
        sequence: u64,
    ) -> telegraph_proto::identity::SignedStatement {
        let body = AddressBody {
            addresses: vec![address.to_string()],
            device_id: self.device.as_bytes().to_vec(),
            issued_unix_ms: self.config.clock.unix_ms(),
        };
        self.key.sign(CLUSTER, StatementKind::Address, sequence, &body)
    }

    pub(crate) async fn stop(&mut self) {
        self.messenger.take().unwrap().shutdown().await;
    }

    pub(crate) async fn halt(&mut self) {
        self.messenger.take().unwrap().halt().await;
    }

    /// Cuts the power, unless the disk has done so already. Only what was synced is sure to be
    /// there at the next start.
    pub(crate) async fn lose_power(&mut self, crash: Crash) {
        let disk = self.disk.clone().unwrap();
        disk.power_off();
        self.halt().await;
        disk.crash(crash);
    }

    pub(crate) fn messenger(&self) -> &Messenger {
        self.messenger.as_ref().unwrap()
    }

    pub(crate) async fn send(&self, to: &Person, text: &str) -> MessageId {
        self.messenger().compose(&to.name, text.into()).await.unwrap()
    }

    pub(crate) async fn send_all(&self, to: &Person, texts: impl Iterator<Item = String>) {
        for text in texts {
            self.send(to, &text).await;
        }
    }

    pub(crate) async fn reaches(&self, id: MessageId, stage: DeliveryStage) {
        let reached = self.messenger().wait_for(id, stage.clone(), TIMEOUT).await.unwrap();
        assert!(reached >= stage, "{id} is {reached:?}, expected {stage:?}");
    }

    pub(crate) async fn stage(&self, id: MessageId) -> DeliveryStage {
        self.messenger().stage(id).await.unwrap()
    }

    pub(crate) async fn history(&self, with: Option<&Person>) -> Vec<Message> {
        self.messenger().page_at(&with.map(|person| &person.name).into(), 0, 10_000).await.unwrap()
    }

    /// Returns the texts of the received messages, in the order in which they are shown.
    pub(crate) async fn received(&self) -> Vec<String> {
        let history = self.history(None).await;
        let incoming = history.into_iter().filter(|m| m.direction == crate::Direction::Incoming);
        incoming.map(|m| m.text).collect()
    }

    /// Waits until at least `count` messages have arrived. Returns their texts.
    pub(crate) async fn receives(&self, count: usize) -> Vec<String> {
        let received = until_some("messages arrive", async || {
            let received = self.received().await;
            (received.len() >= count).then_some(received)
        });
        Box::pin(received).await
    }
}

/// Returns alice, who is online, and bob, who is only registered.
pub(crate) async fn only_alice_online() -> (Person, Person) {
    let directory = TestDirectory::new();
    (Person::online(&directory, "alice").await, Person::new(&directory, "bob"))
}

/// Returns alice and bob, who are online and accept all senders.
pub(crate) async fn both_online() -> (Person, Person) {
    let directory = TestDirectory::new();
    (Person::online(&directory, "alice").await, Person::online(&directory, "bob").await)
}

/// Returns alice and bob, who are online and have accepted each other.
pub(crate) async fn contacts() -> (Person, Person) {
    let directory = TestDirectory::new();
    let (alice, bob) =
        (Person::wary(&directory, "alice").await, Person::wary(&directory, "bob").await);
    alice.messenger().accept("bob").await.unwrap();
    bob.messenger().accept("alice").await.unwrap();
    (alice, bob)
}

/// Turns retries by the timer off.
pub(crate) fn without_timer(config: &mut MessengerConfig) {
    (config.first_retry, config.max_retry) = (1_000_000 * TIMEOUT, 1_000_000 * TIMEOUT);
}

pub(crate) fn text(text: &str) -> Content {
    Content { text: text.into(), ..Content::default() }
}

/// Returns the numbers of `messages`, as needed by [`crate::Messenger::mark_shown`].
pub(crate) fn numbers(messages: &[Message]) -> impl Iterator<Item = u64> {
    messages.iter().map(|message| message.number)
}

/// Returns the result of `picks` for the next event that it accepts.
pub(crate) async fn next<T>(events: &mut EventStream, picks: impl Fn(Event) -> Option<T>) -> T {
    let wait = async {
        loop {
            if let Some(picked) = picks(events.recv().await.unwrap()) {
                return picked;
            }
        }
    };
    timeout(TIMEOUT, wait).await.expect("an event")
}

/// Returns a random seed. Prints it, so that a failure can be reproduced with `SEED`.
#[expect(clippy::print_stdout, reason = "the test runner shows it with a failure")]
pub(crate) fn seed() -> u64 {
    let mut bytes = [0; 8];
    getrandom::fill(&mut bytes).unwrap();
    let seed = std::env::var("SEED").map_or(u64::from_be_bytes(bytes), |it| it.parse().unwrap());
    println!("seed {seed}");
    seed
}

/// Returns a uniformly distributed number from 0 up to, but not including, `below`. Advances the
/// seed.
pub(crate) fn draw(seed: &mut u64, below: u64) -> u64 {
    *seed = seed.wrapping_mul(6364136223846793005).wrapping_add(1442695040888963407);
    (*seed >> 33) % below
}
