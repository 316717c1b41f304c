//! Three stand-ins for managers on loopback, which say what a test has set, and their clients.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::ops::Deref;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use ed25519_dalek::{Signer as _, SigningKey};
use peer_messaging::{AccountKey, Messenger, MessengerError, PinnedKey, RecoveryCode, derive};
use prost::Message as _;
use serde_json::{Value, json};
use telegraph_proto::account::{AccountId, Username};
use telegraph_proto::identity::{
    AddressBody, HandoverBody, Handovers, RegisterBody, RosterBody, RosterEntry, StatementKind,
};
use telegraph_proto::key_log::{Checkpoint, Entry, Head, PAGE, entry};
use telegraph_proto::rest::Base64;
use telegraph_proto::roster::Roster;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::broadcast::Receiver;
use tokio_rustls::TlsAcceptor;

use crate::account::unix_ms;
use crate::directory::managers::tests::{Authority, authority};
use crate::directory::tests::CLUSTER;
use crate::event::keys::KeyWarning;
use crate::profile::Profile;
use crate::profile::vault::Vault;
use crate::{Client, ClientEvent, Options, Password, Trust};

pub(super) const TIMEOUT: Duration = Duration::from_secs(300);
pub(super) const PASSWORD: &str = "long enough";
const INSTANCE: [u8; 16] = [4; 16];

/// Name with a key.
#[derive(Clone)]
pub(super) struct User {
    pub(super) name: Username,
    pub(super) address: Option<SocketAddr>,
    key: AccountKey,
}

impl User {
    pub(super) fn new(name: &str) -> Self {
        Self { name: name.parse().unwrap(), address: None, key: AccountKey::generate().unwrap() }
    }

    pub(super) fn id(&self) -> AccountId {
        self.key.account_id()
    }

    pub(super) fn handover_to(&self, new: &Self) -> Vec<u8> {
        let body = HandoverBody {
            username: self.name.to_string(),
            old_public_key: self.key.public_key().as_bytes().into(),
            new_public_key: new.key.public_key().as_bytes().into(),
            ..HandoverBody::default()
        };
        let statements = vec![self.key.sign(CLUSTER, StatementKind::Key, u64::MAX, &body)];
        Handovers { statements }.encode_to_vec()
    }

    fn describe(&self) -> Value {
        let (username, public_key) =
            (self.name.to_string(), self.key.public_key().as_bytes().into());
        let body = RegisterBody { username, public_key, ..RegisterBody::default() };
        let register = self.key.sign(CLUSTER, StatementKind::Register, 1, &body);
        let address = self.address.map(|it| {
            let body = AddressBody { addresses: vec![it.to_string()], ..AddressBody::default() };
            Base64::statement(&self.key.sign(CLUSTER, StatementKind::Address, 2, &body))
        });
        json!({
            "username": body.username, "account_id": self.id().to_string(),
            "public_key": Base64(body.public_key), "address_statement": address,
            "register_statement": Base64::statement(&register),
            "status": "online", "term": 1, "index": 1,
        })
    }
}

/// All that one address answers.
#[derive(Default)]
pub(super) struct StandIn {
    pub(super) tls: Option<TlsAcceptor>,
    /// Number of the manager whose key signs. Without one, there is no checkpoint.
    pub(super) signer: Option<u8>,
    pub(super) age_ms: u64,
    pub(super) log: Vec<Entry>,
    /// Replaces the head of `log`.
    pub(super) head: Option<Head>,
    /// Replaces each page of `log`.
    pub(super) page: Option<Vec<u8>>,
    /// Index from which no page is served.
    pub(super) cut: Option<usize>,
    /// Indexes from which pages were requested.
    pub(super) asked: Vec<usize>,
    pub(super) roster: Vec<u8>,
    pub(super) authorities: String,
    pub(super) handovers: Vec<u8>,
    pub(super) users: HashMap<String, Value>,
}

impl StandIn {
    /// Answers lookups with this user, without an entry in the log.
    pub(super) fn name(&mut self, user: &User) {
        self.users.insert(user.name.to_string(), user.describe());
    }

    pub(super) fn enter(&mut self, user: &User) {
        self.name(user);
        self.log.push(entry(&CLUSTER, &user.name, &user.id()));
    }

    pub(super) fn checkpoint(&self) -> Option<Checkpoint> {
        let key = SigningKey::from_bytes(&[self.signer?; 32]);
        let head = self.head.unwrap_or_else(|| Head::default().after(&self.log));
        let (time, signer) = (unix_ms() - self.age_ms, key.verifying_key().to_bytes());
        Some(Checkpoint::new([CLUSTER, INSTANCE], head, time, signer, |it| key.sign(it).to_bytes()))
    }

    fn answer(&mut self, node_id: u8, path: &str) -> Option<Value> {
        let roster = Base64(self.roster.clone());
        Some(match Vec::from_iter(path.split(['/', '=']))[1..] {
            ["cluster"] => json!({
                "cluster_id": hex::encode(CLUSTER), "node_id": node_id, "leader": 1, "voters": 3,
                "managers": [], "version": "", "authorities": self.authorities, "roster": roster,
                "registration": "open", "key_log": false, "published": false,
            }),
            ["register"] => json!({"account_id": ""}),
            ["users", name] => self.users.get(name)?.clone(),
            ["handovers", _] => json!({"handovers": Base64(self.handovers.clone())}),
            ["keys", "checkpoint"] => {
                let checkpoint = Base64(self.checkpoint()?.encode());
                json!({"checkpoint": checkpoint, "roster": roster, "others": []})
            }
            ["keys?from", from] if from.parse().ok() != self.cut => {
                self.asked.push(from.parse().ok()?);
                let page = self.log.iter().skip(from.parse().ok()?).take(PAGE).flatten().copied();
                let page = self.page.clone().unwrap_or_else(|| page.collect());
                json!({"entries": Base64(page), "size": self.log.len()})
            }
            _ => return None,
        })
    }
}

async fn serve(stream: TcpStream, node_id: u8, stand_in: Arc<Mutex<StandIn>>) -> Option<()> {
    let tls = stand_in.lock().unwrap().tls.clone()?;
    let (mut stream, mut request) = (tls.accept(stream).await.ok()?, Vec::with_capacity(4096));
    stream.read_buf(&mut request).await.ok()?;
    let path = str::from_utf8(&request).ok()?.split(' ').nth(1)?;
    let message = stand_in.lock().unwrap().answer(node_id, path);
    let status = if message.is_some() { 200 } else { 404 };
    let body = match message {
        Some(message) => json!({"message": message, "status": status}),
        None => json!({
            "type": "not-found", "title": "", "status": status, "detail": "", "request_id": "",
        }),
    };
    let reply = format!("HTTP/1.1 {status} X\r\nconnection: close\r\n\r\n{body}");
    stream.write_all(reply.as_bytes()).await.and(stream.shutdown().await).ok()?;
    stream.read_to_end(&mut request).await.ok().map(drop)
}

/// Returns a roster of the managers 1 to 3.
pub(super) fn roster(by: &Authority, version: u64, edit: impl FnOnce(&mut RosterBody)) -> Roster {
    let manager = |number| RosterEntry {
        name: String::new(),
        public_key: SigningKey::from_bytes(&[number; 32]).verifying_key().to_bytes().into(),
    };
    let mut body = RosterBody {
        cluster_id: CLUSTER.into(),
        instance_id: INSTANCE.into(),
        version,
        managers: (1..=3).map(manager).collect(),
        authorities: pem(&[by]),
        is_strict: false,
    };
    edit(&mut body);
    Roster::new(&body, |it| rcgen::SigningKey::sign(by.issuer.key(), it).unwrap()).unwrap()
}

pub(super) fn pem(authorities: &[&Authority]) -> String {
    authorities.iter().map(|it| String::from_utf8_lossy(&it.pem)).collect()
}

/// Managers that are honest until a test changes them. They know alice and bob.
pub(super) struct Stage {
    pub(super) authority: Authority,
    pub(super) alice: User,
    pub(super) bob: User,
    stand_ins: [Arc<Mutex<StandIn>>; 3],
    addresses: Vec<String>,
    directory: TempDir,
}

impl Stage {
    pub(super) async fn new() -> Self {
        let (stand_ins, addresses) = Default::default();
        let (alice, bob, directory) =
            (User::new("alice"), User::new("bob"), TempDir::new().unwrap());
        let mut stage =
            Self { authority: authority(), alice, bob, stand_ins, addresses, directory };
        for (number, stand_in) in (1..).zip(stage.stand_ins.clone()) {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            stage.addresses.push(listener.local_addr().unwrap().to_string());
            stand_in.lock().unwrap().signer = Some(number);
            tokio::spawn(async move {
                while let Ok((stream, _)) = listener.accept().await {
                    stream.set_nodelay(true).unwrap();
                    tokio::spawn(serve(stream, number, stand_in.clone()));
                }
            });
        }
        stage.all(|it| {
            it.tls = Some(stage.authority.acceptor());
            it.enter(&stage.alice);
            it.enter(&stage.bob);
        });
        stage.show(&roster(&stage.authority, 10, |_| {}));
        stage
    }

    pub(super) fn at(&self, number: usize) -> MutexGuard<'_, StandIn> {
        self.stand_ins[number - 1].lock().unwrap()
    }

    pub(super) fn all(&self, mut change: impl FnMut(&mut StandIn)) {
        (1..=3).for_each(|number| change(&mut self.at(number)));
    }

    pub(super) fn show(&self, roster: &Roster) {
        self.all(|it| it.roster = roster.as_bytes().into());
    }

    pub(super) fn options(&self, profile: &str) -> Options {
        Options {
            managers: self.addresses.clone(),
            trust: Some(Trust::Authority(self.authority.pem.clone())),
            timeout: TIMEOUT,
            ..Options::new(self.directory.path().join(profile))
        }
    }

    /// Writes a profile as a registration does, and opens it.
    pub(super) async fn client(&self, user: &User) -> Seat {
        let (options, keys) = (self.options(user.name.as_str()), derive(PASSWORD, &user.name));
        let (profile, key) = (Profile::open(&options.profile).unwrap(), &user.key);
        let sealed = Base64(key.seal_by_password(&keys.seal_key).unwrap());
        let by_code =
            Base64(key.seal_by_recovery_code(&RecoveryCode::generate().unwrap()).unwrap());
        let (vault, _) = Vault::create(&keys.store_key, &key.local_key(), sealed, by_code).unwrap();
        let mut settings = profile.settings().unwrap();
        (settings.username, settings.cluster_id) = (Some(user.name.clone()), Some(CLUSTER));
        profile.save_vault(&vault).and(profile.save_settings(&settings)).unwrap();
        profile.save_authority(&self.authority.pem, options.trust.as_ref()).unwrap();
        drop(profile);
        Seat::open(options).await
    }
}

/// Unlocked client. It reads the log only on demand, because it is not online.
pub(super) struct Seat {
    client: Client,
    pub(super) messenger: Messenger,
    events: Receiver<ClientEvent>,
}

impl Deref for Seat {
    type Target = Client;

    fn deref(&self) -> &Client {
        &self.client
    }
}

impl Seat {
    pub(super) async fn open(options: Options) -> Self {
        let client = Client::open(options).unwrap();
        client.unlock(&Password::new(PASSWORD).unwrap()).await.unwrap();
        let messenger = Box::pin(client.messenger()).await.unwrap();
        Self { events: client.events(), messenger, client }
    }

    pub(super) async fn close(self) -> Options {
        self.go_offline().await.unwrap();
        self.options().clone()
    }

    pub(super) async fn restart(self) -> Self {
        Self::open(self.close().await).await
    }

    /// Looks a name up. Returns the pin of that key, or the reason for its refusal.
    pub(super) async fn meet(&self, name: &str) -> Result<PinnedKey, String> {
        match Box::pin(self.messenger.accept(name)).await {
            Ok(found) => Ok(self.messenger.pinned_key(&found.account_id).unwrap()),
            Err(MessengerError::DirectoryUnavailable(why)) => Err(why),
            Err(other) => panic!("{other}"),
        }
    }

    pub(super) fn pin(&self, user: &User) -> PinnedKey {
        self.messenger.pinned_key(&user.id()).unwrap()
    }

    /// Returns the account that has a name here, and the one that waits for acceptance.
    pub(super) async fn keys_of(&self, name: &str) -> (AccountId, Option<AccountId>) {
        let found = self.messenger.conversation(name).await.unwrap();
        (found.with.account_id, found.new_account_id)
    }

    /// Reads the log. Returns the number of confirmed entries, and the warnings.
    pub(super) async fn check(&self) -> (u64, Vec<KeyWarning>) {
        let status = Box::pin(self.check_keys()).await.unwrap();
        (status.confirmed, status.warnings)
    }

    /// Returns the events since the last call.
    pub(super) fn told(&mut self) -> Vec<ClientEvent> {
        std::iter::from_fn(|| self.events.try_recv().ok()).collect()
    }
}
