//! A running messenger, with its store in a file, and a peer that calls and answers it over TLS.
//!
//! If `kind` is odd, the peer is a contact and was offered a file. Another file is always offered
//! to a third user. Each part is a call or an answer: its `kind` is one of the constants below, its
//! parts are the messages. The messenger accepts each file that it is offered.

use std::io::Read as _;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use peer_messaging::content::{Attachment, NewMessage};
use peer_messaging::file::{FileAction, TransferState};
use peer_messaging::{
    Contact, Direction, Directory, DirectoryError, MessageId, Messenger, MessengerConfig, Store,
    StoreHealth, fuzzing,
};
use prost::Message;
use sha2::{Digest as _, Sha256};
use telegraph_proto::account::{AccountId, DeviceId, Username};
use telegraph_proto::identity::{AddressBody, SignedStatement, StatementKind};
use telegraph_proto::peer::content::Kind;
use telegraph_proto::peer::peer_service_client::PeerServiceClient;
use telegraph_proto::peer::peer_service_server::PeerService;
use telegraph_proto::peer::{self as proto, FileOffer};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};
use tonic::codegen::BoxStream;
use tonic::codegen::tokio_stream::iter;
use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status};

use crate::input::{IS_SEED, Input, seed};
use crate::people::{ALICE, BOB, CAROL, CLUSTER, DEVICE, Person, complete};
use crate::targets::peers::{FILE, envelope, id, offer};

const DELIVER: u32 = 0;
const MARK_READ: u32 = 1;
const KNOCK: u32 = 2;
const TYPING: u32 = 3;
const FETCH: u32 = 4;
const DELIVER_REPLY: u32 = 5;
const KNOCK_REPLY: u32 = 6;
const CHUNKS: u32 = 7;

const MAX_STEPS: usize = 8;
/// Numbers in the ids of the messenger's offers to the peer and to the third user.
const OFFERS: [u64; 2] = [100, 101];
/// Time for which the messenger's own calls are awaited: longer for seeds, which must be accepted.
const TIMEOUT: Duration = Duration::from_millis(100);
const SEED_TIMEOUT: Duration = Duration::from_secs(15);

type Client = PeerServiceClient<Channel>;
type Reply<T> = Result<Response<T>, Status>;
type Lookup<'a> =
    std::pin::Pin<Box<dyn Future<Output = Result<Contact, DirectoryError>> + Send + 'a>>;

/// The peer's calls and answers.
#[derive(Clone)]
struct Script(Vec<Input>);

/// Directory in which no user has an address.
struct People;

/// No task panics, and the store stays sound. A stranger keeps to its quota and gets no file; a
/// file is stored only if it is the one that was offered.
pub(crate) fn run(bytes: &[u8]) -> bool {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.expect("a runtime starts").block_on(Box::pin(converse(Input::read(bytes))))
}

async fn converse(input: Input) -> bool {
    let folder = tempfile::tempdir().expect("there is a folder for temporary files");
    let store = Store::open(&folder.path().join("store"), [7; 32]).expect("a store is created");
    let config = MessengerConfig { listen: ([127, 0, 0, 1], 0).into(), ..Default::default() };
    let (quota, key, device) =
        (config.quota_per_stranger.messages, ALICE.account_key(), DeviceId::new([1; 16]));
    let alice = Messenger::bind(config, store, key, device, Arc::new(People), CLUSTER);
    let alice = alice.await.expect("a messenger starts");
    let script = Script(input.parts.iter().take(MAX_STEPS).map(|it| Input::read(it)).collect());
    let (to, is_contact) = ((&ALICE.public_key, alice.local_addr()), input.kind % 2 == 1);
    let bob = fuzzing::connect(&BOB.account_key(), to, script.clone()).await;
    if is_contact {
        offer_file(&alice, &BOB, OFFERS[0], FILE).await;
    }
    offer_file(&alice, &CAROL, OFFERS[1], b"a secret").await;
    let mut is_served = !script.0.is_empty();
    for step in &script.0 {
        is_served &= call(bob.clone(), step, is_contact).await.is_ok();
    }
    for message in files(&alice).await {
        _ = alice.act_on_file(message.number, FileAction::Start).await;
    }
    let limit = if IS_SEED.load(Ordering::Relaxed) { SEED_TIMEOUT } else { TIMEOUT };
    is_served &= timeout(limit, settled(&alice)).await.is_ok();
    let stored = check(&alice, if is_contact { u64::MAX } else { quota }).await;
    alice.halt().await;
    is_served && (script.step(CHUNKS).is_none() || stored > 0)
}

async fn offer_file(alice: &Messenger, to: &Person, number: u64, bytes: &'static [u8]) {
    let own = alice.clone();
    let file = spawn_blocking(move || own.seal_file(bytes, bytes.len() as u64)).await;
    let file = file.expect("it does not panic").expect("there is room");
    let offer = Attachment::File(FileOffer { name: "own".into(), ..Default::default() });
    let message = NewMessage { attachment: Some(offer), ..Default::default() };
    let id = MessageId::from_slice(&id(number)).expect("it is of version 7");
    alice.send_file(id, &contact(to).username, message, file).await.expect("a file is offered");
}

async fn call(mut bob: Client, step: &Input, is_contact: bool) -> Result<(), Status> {
    match step.kind % 8 {
        DELIVER => drop(bob.deliver(first::<proto::DeliverRequest>(step)?).await?),
        MARK_READ => drop(bob.mark_read(first::<proto::MarkReadRequest>(step)?).await?),
        TYPING => drop(bob.typing(first::<proto::TypingRequest>(step)?).await?),
        KNOCK => {
            let mut request: proto::KnockRequest = first(step)?;
            request.address.iter_mut().for_each(sign_if_harmless);
            let reply = bob.knock(request).await?.into_inner();
            assert_eq!(reply.has_accepted, is_contact, "a peer has changed its standing");
        }
        FETCH => {
            let mut chunks = match bob.fetch(first::<proto::FetchRequest>(step)?).await {
                Err(refusal) if refusal.code() == Code::NotFound => return Ok(()),
                chunks => chunks?.into_inner(),
            };
            while let Some(chunk) = chunks.message().await? {
                assert!(is_contact && chunk.data == FILE, "bytes leave that were not offered");
            }
        }
        _ => {}
    }
    Ok(())
}

/// Returns the messages in which the peer offers a file.
async fn files(alice: &Messenger) -> Vec<peer_messaging::Message> {
    let mut files = alice.files(u64::MAX, usize::MAX).await.expect("the files are listed");
    files.retain(|it| it.direction == Direction::Incoming);
    files
}

/// Returns when all is fetched, and only the offer to the third user is not delivered.
async fn settled(alice: &Messenger) {
    use TransferState::{Transferring, Waiting};
    let is_active = |message: &peer_messaging::Message| {
        message.transfer.is_some_and(|it| matches!(it.state, Waiting | Transferring))
    };
    while alice.pending() > 1 || files(alice).await.iter().any(is_active) {
        sleep(Duration::from_millis(1)).await;
    }
}

/// Returns the number of files that were received.
async fn check(alice: &Messenger, quota: u64) -> usize {
    assert!(matches!(*alice.store_health().borrow(), StoreHealth::Healthy), "the store has failed");
    for conversation in alice.conversations().await.expect("the conversations are listed") {
        assert!(conversation.unread <= quota, "a stranger exceeds its quota");
    }
    let history = alice.history(None, usize::MAX).await.expect("the history is read");
    history.iter().for_each(telegraph_interface::fuzzing::show);
    let mut stored = 0;
    for message in files(alice).await {
        let Ok((offer, mut file)) = alice.open_file(message.number) else { continue };
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).expect("a stored file is read");
        let found = (bytes.len() as u64, Sha256::digest(&bytes).to_vec());
        assert_eq!(found, (offer.size_bytes, offer.sha256), "another file is stored");
        stored += 1;
    }
    stored
}

/// Signs a statement, unless the messenger would then connect to another program.
fn sign_if_harmless(statement: &mut SignedStatement) {
    let addresses = AddressBody::decode(&*statement.body).unwrap_or_default().addresses;
    let mut addresses = addresses.iter().filter_map(|it| it.parse::<SocketAddr>().ok());
    if addresses.all(|it| it.ip().is_loopback() && it.port() <= 1) {
        complete(statement);
    }
}

fn first<T: Message + Default>(step: &Input) -> Result<T, Status> {
    T::decode(step.part(0)).map_err(|error| Status::invalid_argument(error.to_string()))
}

impl Script {
    fn step(&self, kind: u32) -> Option<&Input> {
        self.0.iter().find(|step| step.kind % 8 == kind)
    }
}

#[tonic::async_trait]
impl PeerService for Script {
    type FetchStream = BoxStream<proto::Chunk>;

    async fn deliver(&self, request: Request<proto::DeliverRequest>) -> Reply<proto::DeliverReply> {
        let receipts = vec![delivered(); request.get_ref().envelopes.len()];
        let usual = proto::DeliverReply { receipts, is_request: false };
        self.step(DELIVER_REPLY).map_or(Ok(usual), first).map(Response::new)
    }

    async fn mark_read(&self, _: Request<proto::MarkReadRequest>) -> Reply<proto::MarkReadReply> {
        Ok(Response::new(Default::default()))
    }

    async fn knock(&self, _: Request<proto::KnockRequest>) -> Reply<proto::KnockReply> {
        let mut reply: proto::KnockReply =
            self.step(KNOCK_REPLY).map_or(Ok(Default::default()), first)?;
        reply.address.iter_mut().for_each(sign_if_harmless);
        Ok(Response::new(reply))
    }

    async fn typing(&self, _: Request<proto::TypingRequest>) -> Reply<proto::TypingReply> {
        Ok(Response::new(Default::default()))
    }

    async fn fetch(&self, _: Request<proto::FetchRequest>) -> Reply<Self::FetchStream> {
        let chunks = self.step(CHUNKS).ok_or(Status::not_found(""))?.parts.clone();
        Ok(Response::new(Box::pin(iter(chunks.into_iter().map(|data| Ok(proto::Chunk { data }))))))
    }
}

impl Directory for People {
    fn lookup<'a>(&'a self, name: &'a Username) -> Lookup<'a> {
        Box::pin(async move { Ok(contact(if name.as_str() == BOB.name { &BOB } else { &CAROL })) })
    }

    fn by_account<'a>(&'a self, id: &'a AccountId) -> Lookup<'a> {
        Box::pin(async move { Ok(contact(if *id == BOB.id { &BOB } else { &CAROL })) })
    }
}

fn contact(person: &Person) -> Contact {
    Contact {
        account_id: person.id,
        username: person.name.parse().expect("it is a name"),
        public_key: person.public_key,
        addresses: Vec::new(),
        address_sequence: 0,
        is_online: true,
    }
}

fn delivered() -> proto::Receipt {
    proto::Receipt { outcome: proto::receipt::Outcome::Delivered.into(), ..Default::default() }
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    fn of(kind: u32, message: impl Message) -> Vec<u8> {
        seed(kind, [message.encode_to_vec()])
    }
    let (protocol_version, has_accepted, message_id) = (2, true, id(OFFERS[0]));
    let deliver = |kinds: Vec<Option<Kind>>| {
        let envelopes = (1..).zip(kinds).map(|(number, kind)| envelope(number, kind)).collect();
        of(DELIVER, proto::DeliverRequest { protocol_version, envelopes })
    };
    let address = |sequence| {
        let (addresses, device_id) = (vec!["127.0.0.1:1".into()], DEVICE.to_vec());
        let body = AddressBody { addresses, device_id, issued_unix_ms: 2 };
        Some(BOB.states(StatementKind::Address, sequence, &body))
    };
    let knock = of(
        KNOCK,
        proto::KnockRequest {
            protocol_version,
            address: address(2),
            has_accepted,
            testimony: Vec::new(),
        },
    );
    let answer = of(
        KNOCK_REPLY,
        proto::KnockReply { address: address(3), has_accepted, testimony: Vec::new() },
    );
    let typing = of(TYPING, proto::TypingRequest { protocol_version });
    let fetch = of(FETCH, proto::FetchRequest { message_id: message_id.clone(), first_chunk: 0 });
    let theft = of(FETCH, proto::FetchRequest { message_id: id(OFFERS[1]), first_chunk: 0 });
    let receipts = vec![proto::ReadReceipt { message_id: message_id.clone(), read_unix_ms: 9 }];
    let read = of(MARK_READ, proto::MarkReadRequest { protocol_version, receipts });
    let receipt =
        of(DELIVER_REPLY, proto::DeliverReply { receipts: vec![delivered()], is_request: true });
    let status = proto::FileStatus { message_id, is_own_message: false, decision: 1 };
    vec![
        seed(
            0,
            [
                knock.clone(),
                typing.clone(),
                deliver(vec![None, None, Some(offer()), None]),
                theft.clone(),
            ],
        ),
        seed(1, [knock, typing, read, answer, receipt]),
        seed(1, [deliver(vec![Some(Kind::FileStatus(status))]), fetch, theft]),
        seed(1, [deliver(vec![Some(offer())]), seed(CHUNKS, [FILE])]),
    ]
}
