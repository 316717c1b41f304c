//! Tests with malformed data, and with callers that violate the protocol.

use std::net::SocketAddr;
use std::sync::Arc;

use prost::Message as _;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use telegraph_proto::account::{AccountId, DeviceId};
use telegraph_proto::identity::{SignedStatement, StatementKind};
use telegraph_proto::peer::receipt::Outcome;
use telegraph_proto::peer::{
    Content, DeliverRequest, Envelope, KnockRequest, MarkReadRequest, ReadReceipt,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tonic::Code;

use crate::model::envelope::{self, MAX_ENVELOPES, PROTOCOL_VERSION, Sender};
use crate::model::message::MessageId;
use crate::tests::harness::{CLUSTER, Person, TIMEOUT, TestDirectory, both_online, text};
use crate::transport::connection::{self, PeerClient};
use crate::transport::tls::Identity;
use crate::{AccountKey, DeliveryStage};

/// Caller that uses the protocol directly, without a messenger.
pub(super) struct Caller {
    key: AccountKey,
    pub(super) client: PeerClient,
    sender: Sender,
}

pub(super) async fn caller(of: &Person) -> Caller {
    caller_as(AccountKey::generate().unwrap(), of).await
}

pub(super) async fn caller_as(key: AccountKey, of: &Person) -> Caller {
    let identity = Identity::new(&key).unwrap();
    let address = of.messenger().local_addr();
    let client = connection::connect(&identity, &of.key.public_key(), address, TIMEOUT)
        .await
        .unwrap()
        .client;
    let sender = Sender { account_id: key.account_id(), device_id: DeviceId::new([9; 16]) };
    Caller { key, client, sender }
}

impl Caller {
    pub(super) fn envelope(&self, to: &AccountId, sequence: u64) -> Envelope {
        let link = (sequence, [].as_slice());
        envelope::compose(&self.sender, to, MessageId::generate(), link, 1, &text("noise"))
    }

    pub(super) async fn deliver(&mut self, envelopes: Vec<Envelope>) -> Result<Vec<Outcome>, Code> {
        let request =
            DeliverRequest { protocol_version: PROTOCOL_VERSION, envelopes: encoded(&envelopes) };
        let reply = self.client.deliver(request).await.map_err(|status| status.code())?;
        Ok(reply.into_inner().receipts.iter().map(|receipt| receipt.outcome()).collect())
    }
}

#[tokio::test]
async fn envelopes_that_are_wrong_in_any_field_are_refused_and_not_kept() {
    let directory = TestDirectory::new();
    let bob = Person::online(&directory, "bob").await;
    let mut mallory = caller(&bob).await;
    let own = bob.key.account_id();
    let good = mallory.envelope(&own, 1);
    type Spoil = fn(&mut Envelope);
    let spoilt: [(&str, Spoil, Outcome); 20] = [
        ("no id", |e| e.message_id.clear(), Outcome::Refused),
        ("a long id", |e| e.message_id = vec![0x77; 4000], Outcome::Refused),
        ("an id of another kind", |e| e.message_id = vec![0; 16], Outcome::Refused),
        ("no sender", |e| e.from_account_id.clear(), Outcome::Refused),
        ("a short sender", |e| e.from_account_id.truncate(31), Outcome::Refused),
        ("another sender", |e| e.from_account_id = vec![1; 32], Outcome::Refused),
        ("no device", |e| e.from_device_id.clear(), Outcome::Refused),
        ("a long device", |e| e.from_device_id.push(0), Outcome::Refused),
        ("no addressee", |e| e.to_account_id.clear(), Outcome::Refused),
        ("another addressee", |e| e.to_account_id = vec![1; 32], Outcome::NotAddressee),
        ("number zero", |e| e.sequence = 0, Outcome::Refused),
        ("the highest number", |e| e.sequence = u64::MAX, Outcome::Refused),
        ("a number out of bounds", |e| e.sequence = (1 << 48) + 1, Outcome::Refused),
        ("no hash", |e| e.previous.clear(), Outcome::Refused),
        ("a long hash", |e| e.previous.push(0), Outcome::Refused),
        ("no content", |e| e.content.clear(), Outcome::Refused),
        ("bytes that are no content", |e| e.content = vec![0xff; 9], Outcome::Refused),
        ("no text", |e| set_text(e, ""), Outcome::Refused),
        ("a long text", |e| set_text(e, &"x".repeat(16_385)), Outcome::Refused),
        (
            "an answer to nothing",
            |e| e.content = Content { in_reply_to: vec![1; 15], ..text("x") }.encode_to_vec(),
            Outcome::Refused,
        ),
    ];
    for (what, spoil, outcome) in spoilt {
        let mut envelope = good.clone();
        spoil(&mut envelope);
        assert_eq!(mallory.deliver(vec![envelope]).await, Ok(vec![outcome]), "{what}");
    }
    assert!(bob.history(None).await.is_empty());
    // The valid envelope is accepted, and stored once.
    assert_eq!(mallory.deliver(vec![good.clone()]).await, Ok(vec![Outcome::Delivered]));
    assert_eq!(mallory.deliver(vec![good]).await, Ok(vec![Outcome::Delivered]));
    assert_eq!(bob.history(None).await.len(), 1);
}

#[tokio::test]
async fn numbers_of_a_device_are_used_once_and_what_is_missing_is_marked() {
    let (alice, bob) = super::harness::contacts().await;
    let mut mallory = caller_as(alice.key.clone(), &bob).await;
    let own = bob.key.account_id();
    let mut previous = Vec::new();
    for sequence in [1, 2, 7, 8] {
        let mut envelope = mallory.envelope(&own, sequence);
        envelope.previous = if sequence == 1 { vec![0; 32] } else { previous };
        previous = envelope::link(MessageId::from_slice(&envelope.message_id).unwrap());
        assert_eq!(mallory.deliver(vec![envelope]).await, Ok(vec![Outcome::Delivered]));
    }
    let gaps = async || -> Vec<u64> {
        let history = bob.history(None).await.into_iter();
        history.filter(|message| message.has_gap).map(|message| message.sequence).collect()
    };
    assert_eq!(gaps().await, [7]);
    // Another message with a used number is refused, together with all messages after it. The
    // receipts contain the number at which to continue.
    let again = vec![mallory.envelope(&own, 7), mallory.envelope(&own, 9)];
    let request = DeliverRequest { protocol_version: PROTOCOL_VERSION, envelopes: encoded(&again) };
    let receipts = mallory.client.deliver(request).await.unwrap().into_inner().receipts;
    for receipt in receipts {
        assert_eq!(receipt.outcome(), Outcome::NumberUsed);
        assert_eq!((receipt.received_up_to, &receipt.received_hash), (8, &previous));
    }
    assert_eq!(bob.history(None).await.len(), 4);
    // The first message from a device does not have the number 1, so messages are missing here,
    // too.
    mallory.sender.device_id = DeviceId::new([8; 16]);
    let late = mallory.envelope(&own, 3);
    assert_eq!(mallory.deliver(vec![late]).await, Ok(vec![Outcome::Delivered]));
    assert_eq!(gaps().await, [7, 3]);
}

fn set_text(envelope: &mut Envelope, new: &str) {
    envelope.content = text(new).encode_to_vec();
}

fn encoded(envelopes: &[Envelope]) -> Vec<Vec<u8>> {
    envelopes.iter().map(Envelope::encode_to_vec).collect()
}

#[tokio::test]
async fn calls_of_the_wrong_shape_are_refused_and_change_nothing() {
    let directory = TestDirectory::new();
    let bob = Person::online(&directory, "bob").await;
    let mut mallory = caller(&bob).await;
    let own = bob.key.account_id();
    let many: Vec<Envelope> = (1..=300).map(|n| mallory.envelope(&own, n)).collect();
    assert_eq!(mallory.deliver(Vec::new()).await, Err(Code::InvalidArgument));
    let too_many = many[..=MAX_ENVELOPES].to_vec();
    assert_eq!(mallory.deliver(too_many).await, Err(Code::InvalidArgument));
    let falling = vec![many[1].clone(), many[0].clone()];
    assert_eq!(mallory.deliver(falling).await, Err(Code::InvalidArgument));
    let mut other_device = many[..2].to_vec();
    other_device[1].from_device_id = vec![8; 16];
    assert_eq!(mallory.deliver(other_device).await, Err(Code::InvalidArgument));
    let envelopes = encoded(&many[..1]);
    let newer = DeliverRequest { protocol_version: 3, envelopes };
    let status = mallory.client.deliver(newer).await.unwrap_err();
    assert_eq!(status.code(), Code::FailedPrecondition);
    // More than 1 MiB.
    let mut large = mallory.envelope(&own, 1);
    set_text(&mut large, &"x".repeat(1 << 20));
    let mut client = mallory.client.clone().max_encoding_message_size(usize::MAX);
    let request =
        DeliverRequest { protocol_version: PROTOCOL_VERSION, envelopes: encoded(&[large]) };
    assert_eq!(client.deliver(request).await.unwrap_err().code(), Code::OutOfRange);
    assert!(bob.history(None).await.is_empty());
}

#[tokio::test]
async fn a_receipt_counts_only_from_the_recipient() {
    let directory = TestDirectory::new();
    let (alice, bob) =
        (Person::online(&directory, "alice").await, Person::online(&directory, "bob").await);
    let carol = Person::new(&directory, "carol");
    alice.messenger().accept("carol").await.unwrap();
    let id = alice.deliver(&bob, "hello").await.id;
    let receipt = ReadReceipt { message_id: id.to_vec(), read_unix_ms: 5 };
    let read = |count| MarkReadRequest {
        protocol_version: PROTOCOL_VERSION,
        receipts: vec![receipt.clone(); count],
    };
    for mut other in [caller(&alice).await, caller_as(carol.key.clone(), &alice).await] {
        assert_eq!(other.client.mark_read(read(1)).await.unwrap().into_inner().marked, 0);
    }
    let mut client = caller_as(bob.key.clone(), &alice).await.client;
    assert_eq!(client.mark_read(read(257)).await.unwrap_err().code(), Code::InvalidArgument);
    assert_eq!(alice.stage(id).await, DeliveryStage::Delivered);

    assert_eq!(client.mark_read(read(2)).await.unwrap().into_inner().marked, 1);
    let read = alice.message(id).await;
    assert_eq!(read.read_unix_ms, read.delivered_unix_ms, "by bob's clock long before that");
}

#[tokio::test]
async fn a_knock_moves_nobody_but_the_caller() {
    let (alice, bob) = both_online().await;
    alice.deliver(&bob, "hello").await;
    let mut mallory = caller(&alice).await;
    let elsewhere: SocketAddr = "127.0.0.1:9".parse().unwrap();
    let stolen = bob.address_statement(elsewhere, 99);
    let mut damaged = stolen.clone();
    damaged.signature[0] ^= 1;
    let body = telegraph_proto::identity::DeleteBody::default();
    let wrong_kind = mallory.key.sign(CLUSTER, StatementKind::Delete, 99, &body);
    let wrong_cluster = mallory.key.sign([4; 16], StatementKind::Address, 99, &body);
    let wrongs = [stolen, damaged, wrong_kind, wrong_cluster, SignedStatement::default()];
    for address in wrongs.map(Some) {
        let request = KnockRequest {
            protocol_version: PROTOCOL_VERSION,
            address,
            has_accepted: true,
            testimony: Vec::new(),
        };
        let status = mallory.client.knock(request).await.unwrap_err();
        assert_eq!(status.code(), Code::InvalidArgument);
    }
    alice.deliver(&bob, "still there?").await;
}

/// TLS alert "protocol_version" (RFC 8446 section 6.2).
const PROTOCOL_VERSION_ALERT: u8 = 70;

/// Sends a client hello of TLS 1.2, without the extension that lists the supported versions.
/// Returns the answer.
async fn answer_to_tls_1_2(address: SocketAddr) -> Vec<u8> {
    // Signature algorithms and groups, which every client hello contains.
    let extensions = [0, 13, 0, 4, 0, 2, 8, 7, 0, 10, 0, 4, 0, 2, 0, 29];
    let mut body = vec![3, 3];
    body.extend([7; 32]);
    body.extend([0, 0, 4, 0xc0, 0x2b, 0xc0, 0x2f, 1, 0, 0, 16]);
    body.extend(extensions);
    let length = u8::try_from(body.len()).unwrap();
    let mut hello = vec![0x16, 3, 1, 0, length + 4, 1, 0, 0, length];
    hello.extend(body);
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(&hello).await.unwrap();
    let mut answer = Vec::new();
    timeout(TIMEOUT, stream.read_to_end(&mut answer)).await.unwrap().unwrap();
    answer
}

/// Returns an ordinary X.509 certificate with its key.
fn certificate() -> (CertificateDer<'static>, PrivatePkcs8KeyDer<'static>) {
    let key = rcgen::KeyPair::generate().unwrap();
    let params = rcgen::CertificateParams::new(vec!["telegraph-peer".into()]).unwrap();
    let certificate = params.self_signed(&key).unwrap();
    (certificate.der().clone(), key.serialize_der().into())
}

/// Connects to a server with `config`. Returns `Ok` if the server answered over HTTP/2.
async fn try_to_call(config: ClientConfig, address: SocketAddr) -> Result<(), String> {
    let stream = TcpStream::connect(address).await.unwrap();
    let name = ServerName::try_from("telegraph-peer").unwrap();
    let connector = tokio_rustls::TlsConnector::from(Arc::new(config));
    let mut stream = connector.connect(name, stream).await.map_err(|e| e.to_string())?;
    // HTTP/2 begins with a preface and settings. A server that accepts the caller answers with its
    // own settings.
    stream.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await.map_err(|e| e.to_string())?;
    stream.write_all(&[0, 0, 0, 4, 0, 0, 0, 0, 0]).await.map_err(|e| e.to_string())?;
    let mut answer = [0; 9];
    stream.read_exact(&mut answer).await.map_err(|e| e.to_string())?;
    Ok(())
}

#[tokio::test]
async fn only_raw_keys_over_tls_1_3_with_hybrid_key_exchange_and_http_2_come_in() {
    let directory = TestDirectory::new();
    let bob = Person::online(&directory, "bob").await;
    let address = bob.messenger().local_addr();
    let key = AccountKey::generate().unwrap();
    let identity = Identity::new(&key).unwrap();
    let fitting = || identity.client(&bob.key.public_key()).unwrap();
    try_to_call(fitting(), address).await.unwrap();

    let mut no_alpn = fitting();
    no_alpn.alpn_protocols.clear();
    try_to_call(no_alpn, address).await.expect_err("without ALPN");
    let mut other_alpn = fitting();
    other_alpn.alpn_protocols = vec![b"http/1.1".to_vec()];
    try_to_call(other_alpn, address).await.expect_err("with another protocol");

    let verifier = || Arc::new(Trusting);
    let builder = |provider: rustls::crypto::CryptoProvider, version| {
        let mut config = ClientConfig::builder_with_provider(Arc::new(provider))
            .with_protocol_versions(&[version])
            .unwrap()
            .dangerous()
            .with_custom_certificate_verifier(verifier())
            .with_no_client_auth();
        config.alpn_protocols = vec![b"h2".to_vec()];
        config
    };
    let provider = aws_lc_rs::default_provider;
    let no_key = builder(provider(), &rustls::version::TLS13);
    try_to_call(no_key, address).await.expect_err("without a key");
    assert_eq!(
        answer_to_tls_1_2(address).await[..7],
        [0x15, 3, 3, 0, 2, 2, PROTOCOL_VERSION_ALERT]
    );

    let mut classical = aws_lc_rs::default_provider();
    classical.kx_groups = vec![aws_lc_rs::kx_group::X25519];
    let mut config = fitting();
    let resolver = config.client_auth_cert_resolver.clone();
    config = builder(classical, &rustls::version::TLS13);
    config.client_auth_cert_resolver = resolver;
    try_to_call(config, address).await.expect_err("with a classical key exchange");

    let mut x509 = builder(provider(), &rustls::version::TLS13);
    let (certificate, der) = certificate();
    let signing = aws_lc_rs::sign::any_supported_type(&der.into()).unwrap();
    let certified = rustls::sign::CertifiedKey::new(vec![certificate], signing);
    x509.client_auth_cert_resolver = Arc::new(rustls::sign::SingleCertAndKey::from(certified));
    try_to_call(x509, address).await.expect_err("with a certificate");

    let roots = RootCertStore::empty();
    let mut no_raw_keys = ClientConfig::builder_with_provider(Arc::new(provider()))
        .with_protocol_versions(&[&rustls::version::TLS13])
        .unwrap()
        .with_root_certificates(roots)
        .with_no_client_auth();
    no_raw_keys.alpn_protocols = vec![b"h2".to_vec()];
    try_to_call(no_raw_keys, address).await.expect_err("by certificates");
    try_to_call(fitting(), address).await.unwrap();
}

#[tokio::test]
async fn a_key_that_is_not_the_signers_is_refused_both_ways() {
    let directory = TestDirectory::new();
    let bob = Person::online(&directory, "bob").await;
    let address = bob.messenger().local_addr();
    let (mine, other) = (AccountKey::generate().unwrap(), AccountKey::generate().unwrap());
    // The caller presents one key and signs with another.
    let pkcs8 = other.to_pkcs8();
    let signing =
        aws_lc_rs::sign::any_eddsa_type(&PrivatePkcs8KeyDer::from(pkcs8.as_slice())).unwrap();
    let shown = vec![crate::transport::tls::to_spki(&mine.public_key()).into()];
    let certified = Arc::new(rustls::sign::CertifiedKey::new(shown, signing));
    let mut config = Identity::new(&mine).unwrap().client(&bob.key.public_key()).unwrap();
    config.client_auth_cert_resolver =
        Arc::new(rustls::client::AlwaysResolvesClientRawPublicKeys::new(certified));
    try_to_call(config, address).await.expect_err("another key signs");
    // A caller that expects another key disconnects.
    let identity = Identity::new(&mine).unwrap();
    let wrong = connection::connect(&identity, &other.public_key(), address, TIMEOUT).await;
    assert!(matches!(wrong, Err(connection::ConnectError::WrongKey)), "{wrong:?}");
}

#[tokio::test]
async fn random_bytes_and_half_handshakes_hurt_nobody() {
    let directory = TestDirectory::new();
    let mut bob = Person::new(&directory, "bob");
    bob.config.connections = 16;
    bob.start().await;
    let address = bob.messenger().local_addr();
    // There are more silent callers than places for them. The oldest ones are disconnected.
    let mut silent = Vec::new();
    for _ in 0..6 {
        silent.push(TcpStream::connect(address).await.unwrap());
    }
    for length in [1, 5, 64, 1000, 70_000] {
        let mut bytes = vec![0; length];
        getrandom::fill(&mut bytes).unwrap();
        for first in [bytes[0], 0x16] {
            bytes[0] = first;
            let mut stream = TcpStream::connect(address).await.unwrap();
            let _ = stream.write_all(&bytes).await;
            let _ = stream.shutdown().await;
            let mut rest = Vec::new();
            let _ = timeout(TIMEOUT, stream.read_to_end(&mut rest)).await.unwrap();
        }
    }
    // Random data inside of TLS, where HTTP/2 is expected.
    let key = AccountKey::generate().unwrap();
    let config = Identity::new(&key).unwrap().client(&bob.key.public_key()).unwrap();
    let connector = tokio_rustls::TlsConnector::from(Arc::new(config));
    let stream = TcpStream::connect(address).await.unwrap();
    let name = ServerName::from(address.ip());
    let mut stream = connector.connect(name, stream).await.unwrap();
    let mut bytes = vec![0; 100_000];
    getrandom::fill(&mut bytes).unwrap();
    let _ = stream.write_all(&bytes).await;
    let mut rest = Vec::new();
    let _ = timeout(TIMEOUT, stream.read_to_end(&mut rest)).await.unwrap();
    drop(silent);
    let alice = Person::online(&directory, "alice").await;
    alice.deliver(&bob, "still there?").await;
}

/// Verifier that accepts any server. A test must fail because the server refuses the caller, and
/// not because the caller refuses the server.
#[derive(Debug)]
struct Trusting;

impl rustls::client::danger::ServerCertVerifier for Trusting {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: rustls::pki_types::UnixTime,
    ) -> Result<rustls::client::danger::ServerCertVerified, rustls::Error> {
        Ok(rustls::client::danger::ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &rustls::DigitallySignedStruct,
    ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
        Ok(rustls::client::danger::HandshakeSignatureValid::assertion())
    }

    fn verify_tls13_signature(
        &self,
        _: &[u8],
        _: &CertificateDer<'_>,
        _: &rustls::DigitallySignedStruct,
    ) -> Result<rustls::client::danger::HandshakeSignatureValid, rustls::Error> {
        Ok(rustls::client::danger::HandshakeSignatureValid::assertion())
    }

    fn supported_verify_schemes(&self) -> Vec<rustls::SignatureScheme> {
        vec![rustls::SignatureScheme::ED25519]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}
