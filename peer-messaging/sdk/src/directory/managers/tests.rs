use std::sync::atomic::{AtomicUsize, Ordering};

use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use rustls::ServerConfig;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use telegraph_proto::account::Username;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

use super::*;
use crate::trust::SERVER_NAME;

pub(crate) struct Authority {
    pub(crate) pem: Vec<u8>,
    der: CertificateDer<'static>,
    pub(crate) issuer: Issuer<'static, KeyPair>,
    /// Year in which the managers' certificates become valid.
    first_year: i32,
}

pub(crate) fn authority() -> Authority {
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let certificate = params.self_signed(&key).unwrap();
    let (pem, der) = (certificate.pem().into_bytes(), certificate.der().clone());
    Authority { pem, der, issuer: Issuer::new(params, key), first_year: 2000 }
}

impl Authority {
    pub(crate) fn acceptor(&self) -> TlsAcceptor {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let mut params = CertificateParams::new(vec![SERVER_NAME.to_owned()]).unwrap();
        params.not_before = rcgen::date_time_ymd(self.first_year, 1, 1);
        let leaf = params.signed_by(&key, &self.issuer).unwrap();
        let secret = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
        let config = ServerConfig::builder_with_provider(aws_lc_rs::default_provider().into())
            .with_protocol_versions(&[&rustls::version::TLS13])
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![leaf.der().clone(), self.der.clone()], secret)
            .unwrap();
        TlsAcceptor::from(Arc::new(config))
    }
}

/// Behaviour of a scripted manager.
#[derive(Clone)]
enum Behaviour {
    Answers(u16, &'static str),
    /// Answers `GET /cluster` with the first body, and everything else with the second.
    Says(String, String),
    /// Has no leader for the first request, and answers the second one with this body.
    Recovers(&'static str),
    /// Reads the request and closes the connection.
    HangsUp,
    /// Sends a reply of 40 KB in the course of four seconds.
    Trickles,
    /// Like `Says`, but has no leader except for the request with this number, from 0.
    SaysOnce(String, String, usize),
}

/// Scripted manager that counts its requests and keeps the last one.
struct MockManager {
    address: String,
    requests: Arc<AtomicUsize>,
    last: Arc<Mutex<String>>,
}

async fn manager(authority: &Authority, behaviour: Behaviour) -> MockManager {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let acceptor = authority.acceptor();
    let (requests, last) = (Arc::new(AtomicUsize::new(0)), Arc::new(Mutex::default()));
    let (counter, kept) = (requests.clone(), last.clone());
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let (acceptor, behaviour) = (acceptor.clone(), behaviour.clone());
            let (counter, kept) = (counter.clone(), kept.clone());
            tokio::spawn(async move {
                let Ok(mut stream) = acceptor.accept(stream).await else { return };
                let mut request = vec![0; 64 << 10];
                let length = stream.read(&mut request).await.unwrap_or(0);
                if length == 0 {
                    return;
                }
                *kept.lock().unwrap() = String::from_utf8_lossy(&request[..length]).into_owned();
                let earlier = counter.fetch_add(1, Ordering::SeqCst);
                let (status, body) = match behaviour {
                    Behaviour::Answers(status, body) => (status, body.to_owned()),
                    Behaviour::Says(body, _) | Behaviour::SaysOnce(body, ..)
                        if request.starts_with(b"GET /cluster ") =>
                    {
                        (200, body)
                    }
                    Behaviour::Says(_, body) => (200, body),
                    Behaviour::Recovers(_) if earlier == 0 => (503, NO_LEADER.to_owned()),
                    Behaviour::Recovers(body) => (200, body.to_owned()),
                    Behaviour::SaysOnce(_, body, at) if earlier == at => (200, body),
                    Behaviour::SaysOnce(..) => (503, NO_LEADER.to_owned()),
                    Behaviour::Trickles => (200, " ".repeat(40_000) + DONE),
                    Behaviour::HangsUp => return,
                };
                let head = format!("HTTP/1.1 {status} X\r\ncontent-length: {}\r\n", body.len());
                let reply = format!("{head}connection: close\r\n\r\n{body}");
                for part in reply.as_bytes().chunks(10_000) {
                    let _ = stream.write_all(part).await;
                    if part.len() == 10_000 {
                        tokio::time::sleep(Duration::from_secs(1)).await;
                    }
                }
                let _ = stream.shutdown().await;
            });
        }
    });
    MockManager { address, requests, last }
}

/// Maximum time for anything to happen, however busy the machine is.
const TIMEOUT: Duration = Duration::from_secs(300);
/// Timeout of requests that have to end by themselves. It is far longer than any test runs.
const NO_TIMEOUT: Duration = Duration::from_secs(1 << 20);

const DONE: &str = r#"{"message":"done","status":200}"#;
const WRONG_PASSWORD: &str =
    r#"{"type":"/problems/wrong-credentials","title":"","status":401,"detail":"","request_id":""}"#;
const NO_LEADER: &str =
    r#"{"type":"/problems/no-leader","title":"","status":503,"detail":"d","request_id":"r"}"#;

fn client(trust: &Trust, addresses: &[&str], timeout: Duration) -> ManagerClient {
    let find = Discovery::fixed(addresses.iter().map(|&a| a.to_owned()));
    ManagerClient::new(trust.clone(), find, timeout, |_| {}).unwrap()
}

fn patient(authority: &Authority, addresses: &[&str]) -> ManagerClient {
    let trust = Trust::Authority(authority.pem.clone());
    client(&trust, addresses, NO_TIMEOUT)
}

/// Returns the result of a request, and panics after [`TIMEOUT`].
async fn within_timeout<T>(request: impl Future<Output = T>) -> T {
    tokio::time::timeout(TIMEOUT, request).await.expect("an answer before the deadline")
}

fn delete_request() -> rest::DeleteRequest {
    rest::DeleteRequest { password: Secret("p".into()), statement: rest::Base64(Vec::new()) }
}

fn login_request() -> rest::LoginRequest {
    rest::LoginRequest {
        username: "alice".into(),
        password: Secret("p".into()),
        device_id: "0".repeat(32),
        device_name: String::new(),
        ip: None,
        port: None,
        address_statement: None,
    }
}

fn reconnect_request() -> rest::ReconnectRequest {
    rest::ReconnectRequest { port: 7, address_statement: rest::Base64(Vec::new()) }
}

fn alice() -> Username {
    Username::parse("alice").unwrap()
}

const LOOPBACK: std::net::IpAddr = std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

#[tokio::test]
async fn a_manager_that_is_gone_or_has_no_leader_is_passed_over() {
    let ca = authority();
    // Bound, so that no other program listens on the port, but not listening itself.
    let taken = tokio::net::TcpSocket::new_v4().unwrap();
    taken.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let gone = taken.local_addr().unwrap().to_string();
    let leaderless = manager(&ca, Behaviour::Answers(503, NO_LEADER)).await;
    let good = manager(&ca, Behaviour::Answers(200, DONE)).await;
    let client = patient(&ca, &[&gone, &leaderless.address, &good.address]);
    // The request is not repeatable, but is sent to the next manager, because it had no effect
    // here.
    client.delete_account(&delete_request()).await.unwrap();
    assert_eq!(leaderless.requests.load(Ordering::SeqCst), 1);
    // The manager that worked comes first from now on.
    assert_eq!(client.addresses()[0], good.address);
    client.delete_account(&delete_request()).await.unwrap();
    assert_eq!(leaderless.requests.load(Ordering::SeqCst), 1);
}

#[tokio::test]
async fn a_login_whose_answer_was_lost_is_recognised_at_another_manager() {
    let ca = authority();
    let cut = manager(&ca, Behaviour::HangsUp).await;
    let other = manager(&ca, Behaviour::Answers(401, WRONG_PASSWORD)).await;
    let client = patient(&ca, &[&cut.address, &other.address]);
    let key_at = |manager: &MockManager| {
        let request = manager.last.lock().unwrap().clone();
        let key = request.lines().find_map(|line| line.strip_prefix("idempotency-key: "));
        key.unwrap().to_owned()
    };
    client.login(&login_request()).await.unwrap_err();
    let first = key_at(&other);
    assert_eq!(first, key_at(&cut));
    client.login(&login_request()).await.unwrap_err();
    assert_ne!(first, key_at(&other), "another login");
}

#[tokio::test]
async fn an_answer_that_stays_lost_leaves_the_outcome_unknown() {
    let ca = authority();
    let cut = manager(&ca, Behaviour::HangsUp).await;
    let trust = Trust::Authority(ca.pem.clone());
    let client = client(&trust, &[&cut.address], Duration::from_secs(2));
    let outcome = within_timeout(client.delete_account(&delete_request())).await;
    assert!(matches!(outcome, Err(ManagerError::OutcomeUnknown)), "{outcome:?}");
}

fn cluster_of(node_id: u64, voters: u32, others: &[&str]) -> rest::Cluster {
    rest::Cluster {
        cluster_id: "00".repeat(16),
        node_id,
        leader: 1,
        voters,
        managers: others.iter().map(|&other| other.to_owned()).collect(),
        version: String::new(),
        instance_id: String::new(),
        authorities: String::new(),
    }
}

/// Returns the body of a reply to `GET /cluster`.
fn described(cluster: &rest::Cluster) -> String {
    let mut message = serde_json::json!(cluster);
    message["registration"] = "closed".into();
    message["key_log"] = false.into();
    message["published"] = false.into();
    message["roster"] = "".into();
    serde_json::json!({ "message": message, "status": 200 }).to_string()
}

/// Starts a manager that claims to be `node_id` of `voters`, and names `others` as managers.
async fn one_of(ca: &Authority, node_id: u64, voters: u32, others: &[&str]) -> MockManager {
    let cluster = cluster_of(node_id, voters, others);
    let peer = rest::Peer {
        username: "alice".into(),
        account_id: String::new(),
        public_key: rest::Base64(Vec::new()),
        register_statement: rest::Base64(Vec::new()),
        ip: None,
        port: None,
        address_statement: None,
        status: rest::Status::Offline,
        last_seen: None,
        term: 1,
        index: 1,
    };
    let cluster = described(&cluster);
    let peer = serde_json::json!({ "message": peer, "status": 200 }).to_string();
    manager(ca, Behaviour::Says(cluster, peer)).await
}

#[tokio::test]
async fn a_manager_that_makes_the_cluster_small_does_not_spare_itself_a_comparison() {
    let ca = authority();
    let third = one_of(&ca, 3, 3, &[]).await;
    let honest = one_of(&ca, 2, 3, &[&third.address]).await;
    let liar = one_of(&ca, 1, 1, &[]).await;
    let listed = [liar.address.as_str(), &honest.address];
    // It is believed when it is the only known manager.
    let client = patient(&ca, &listed[..1]);
    client.cluster().await.unwrap();
    assert_eq!(client.user_from_majority(&alice()).await.len(), 1);
    // The configured list and earlier answers outweigh its claim.
    for remembered in [2, 3] {
        let client = patient(&ca, &listed);
        client.expect_voters(remembered);
        assert_eq!(client.cluster().await.unwrap().voters, 1);
        assert_eq!(client.user_from_majority(&alice()).await.len(), 2);
        assert_eq!((client.voters(), client.majority()), (3, 2));
    }
    // A manager that was asked names another one, which is then asked as well.
    let client = patient(&ca, &listed);
    client.expect_voters(5);
    client.cluster().await.unwrap();
    assert_eq!((client.majority(), client.user_from_majority(&alice()).await.len()), (3, 3));
    client.expect_voters(u32::MAX);
    assert_eq!(client.voters(), 64, "one lie cannot ask for more than there can be");
}

#[tokio::test]
async fn a_refusal_is_final_and_typed() {
    let ca = authority();
    let taken = r#"{"type":"/problems/username-taken","title":"","status":409,"detail":"taken",
        "request_id":"r"}"#;
    let first = manager(&ca, Behaviour::Answers(409, taken)).await;
    let second = manager(&ca, Behaviour::Answers(200, DONE)).await;
    let client = patient(&ca, &[&first.address, &second.address]);
    let outcome = client.reconnect(&alice(), LOOPBACK, &reconnect_request()).await;
    assert!(matches!(outcome, Err(ManagerError::NameTaken(text)) if text == "taken"));
    assert_eq!(second.requests.load(Ordering::SeqCst), 0);
}

#[tokio::test]
async fn an_impostor_gets_no_request() {
    let (ca, other) = (authority(), authority());
    let impostor = manager(&other, Behaviour::Answers(200, DONE)).await;
    let client = patient(&ca, &[&impostor.address]);
    client.set_token(Some(Secret("tg_secret".into())));
    let outcome = within_timeout(client.user(&alice())).await;
    assert!(matches!(outcome, Err(ManagerError::Untrusted { .. })), "{outcome:?}");
    assert_eq!(impostor.requests.load(Ordering::SeqCst), 0);
}

#[tokio::test]
async fn a_fingerprint_does_for_the_authority_s_certificate() {
    use sha2::{Digest, Sha256};
    let (ca, other) = (authority(), authority());
    let good = manager(&ca, Behaviour::Answers(200, DONE)).await;
    let pinned = Trust::Fingerprint(Sha256::digest(&ca.der).into());
    let wrong = Trust::Fingerprint(Sha256::digest(&other.der).into());
    let pinned = client(&pinned, &[&good.address], NO_TIMEOUT);
    within_timeout(pinned.delete_account(&delete_request())).await.unwrap();
    let wrong = client(&wrong, &[&good.address], NO_TIMEOUT);
    let outcome = within_timeout(wrong.delete_account(&delete_request())).await;
    assert!(matches!(outcome, Err(ManagerError::Untrusted { .. })), "{outcome:?}");
}

#[tokio::test]
async fn requests_carry_token_path_and_query_as_they_should() {
    let ca = authority();
    let peers = r#"{"message":{"peers":[],"next":null},"status":200}"#;
    let good = manager(&ca, Behaviour::Answers(200, peers)).await;
    let client = patient(&ca, &[&good.address]);
    client.set_token(Some(Secret("tg_secret".into())));
    client.peers(Some("a&b=c")).await.unwrap();
    let request = good.last.lock().unwrap().clone();
    assert!(request.starts_with("GET /peers?after=a%26b%3Dc HTTP/1.1\r\n"), "{request}");
    assert!(request.contains("authorization: Bearer tg_secret\r\n"), "{request}");
    // A path segment stays a single segment, regardless of its characters.
    let _ = client.revoke("../login").await;
    let request = good.last.lock().unwrap().clone();
    assert!(request.starts_with("DELETE /sessions/..%2Flogin "), "{request}");
}

#[tokio::test]
async fn nonsense_and_too_much_of_it_are_an_error_and_not_believed() {
    let ca = authority();
    let nonsense = manager(&ca, Behaviour::Answers(200, r#"{"message":{"peers":7}}"#)).await;
    let outcome = within_timeout(patient(&ca, &[&nonsense.address]).peers(None)).await;
    assert!(matches!(outcome, Err(ManagerError::Malformed(_))), "{outcome:?}");
}

#[tokio::test]
async fn without_managers_a_request_ends_when_its_time_is_up() {
    let trust = Trust::Fingerprint([1; 32]);
    let client = client(&trust, &["127.0.0.1:1"], Duration::from_millis(300));
    let ended = tokio::time::timeout(TIMEOUT, client.cluster()).await.unwrap();
    assert!(matches!(ended, Err(ManagerError::Unavailable(_))), "{ended:?}");
}

#[tokio::test]
async fn most_being_strangers_is_final_and_one_of_several_is_passed_over() {
    let (ca, other) = (authority(), authority());
    let stranger = manager(&other, Behaviour::Answers(200, DONE)).await;
    let another = manager(&other, Behaviour::Answers(200, DONE)).await;
    // Accepts connections and sends nothing, like a manager that may recover soon.
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let silent = silent.local_addr().unwrap().to_string();
    let client = patient(&ca, &[&stranger.address, &another.address, &silent]);
    let outcome = within_timeout(client.cluster()).await;
    assert!(matches!(outcome, Err(ManagerError::Untrusted { .. })), "{outcome:?}");
    // The only real manager recovers after a while.
    let leaderless = manager(&ca, Behaviour::Recovers(DONE)).await;
    let client = patient(&ca, &[&stranger.address, &leaderless.address]);
    within_timeout(client.delete_account(&delete_request())).await.unwrap();
}

#[tokio::test]
async fn a_request_that_never_left_did_nothing() {
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = silent.local_addr().unwrap().to_string();
    let trust = Trust::Fingerprint([1; 32]);
    // The timeout ends the request in the middle of the handshake.
    let client = client(&trust, &[&address], Duration::from_millis(300));
    let outcome = within_timeout(client.delete_account(&delete_request())).await;
    assert!(matches!(outcome, Err(ManagerError::Unavailable(_))), "{outcome:?}");
}

#[tokio::test]
async fn a_clock_that_is_wrong_is_told_at_once() {
    let ca = Authority { first_year: 2999, ..authority() };
    let early = manager(&ca, Behaviour::Answers(200, DONE)).await;
    let told =
        within_timeout(patient(&ca, &[&early.address]).cluster()).await.unwrap_err().to_string();
    assert!(told.contains("this machine's clock says"), "{told}");
    assert!(told.contains("begins Tue, 01 Jan 2999 00:00:00 GMT. Set the clock"), "{told}");
}

#[tokio::test]
async fn a_port_that_speaks_no_tls_is_told_at_once() {
    let plain = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = plain.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = plain.accept().await {
            let _ = stream.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await;
            // Closed only after the other side has closed: otherwise the data it sent could reset
            // the connection and discard the answer.
            tokio::spawn(async move { stream.read_to_end(&mut Vec::new()).await });
        }
    });
    let told =
        within_timeout(patient(&authority(), &[&address]).cluster()).await.unwrap_err().to_string();
    assert!(told.contains("does not speak TLS"), "{told}");
}

#[tokio::test]
async fn every_address_of_a_manager_s_name_is_tried() {
    struct Several(Vec<std::net::SocketAddr>);
    impl reqwest::dns::Resolve for Several {
        fn resolve(&self, _: reqwest::dns::Name) -> reqwest::dns::Resolving {
            let all: reqwest::dns::Addrs = Box::new(self.0.clone().into_iter());
            Box::pin(std::future::ready(Ok(all)))
        }
    }
    let ca = authority();
    let good = manager(&ca, Behaviour::Answers(200, DONE)).await;
    let port = good.address.rsplit_once(':').unwrap().1.parse().unwrap();
    // For example, `localhost` resolves to IPv6 as well, while a manager listens on IPv4 alone.
    let all = Several(vec![
        (std::net::Ipv6Addr::LOCALHOST, port).into(),
        ([127, 0, 0, 9], port).into(),
        (LOOPBACK, port).into(),
    ]);
    let tls = Trust::Authority(ca.pem.clone()).client_config().unwrap();
    let endpoint =
        Endpoint::with_resolver(Arc::new(all), &good.address, &tls, &Distance::default());
    let attempt = endpoint::Attempt::new(&Arc::new(endpoint.unwrap()));
    let call = ManagerClient::read_call(&["logout"]);
    within_timeout(attempt.run::<serde_json::Value>(&call)).await.unwrap();
}

#[tokio::test]
async fn authorities_that_a_trusted_manager_names_are_kept_and_those_of_strangers_are_not() {
    use sha2::{Digest, Sha256};
    let (old, new) = (authority(), authority());
    let both = String::from_utf8([old.pem.clone(), new.pem.clone()].concat()).unwrap();
    let unrelated = String::from_utf8(authority().pem).unwrap();
    let switched = manager(&new, Behaviour::Answers(200, DONE)).await;
    for (named, is_kept) in [(&both, true), (&unrelated, false)] {
        let cluster = rest::Cluster {
            cluster_id: "00".repeat(16),
            node_id: 1,
            leader: 1,
            voters: 1,
            managers: Vec::new(),
            version: String::new(),
            instance_id: String::new(),
            authorities: named.clone(),
        };
        let cluster = described(&cluster);
        let first = manager(&old, Behaviour::Says(cluster, DONE.into())).await;
        for trust in
            [Trust::Authority(old.pem.clone()), Trust::Fingerprint(Sha256::digest(&old.der).into())]
        {
            let kept = Arc::new(Mutex::new(Vec::new()));
            let keeper = Arc::clone(&kept);
            let find = Discovery::fixed([first.address.clone()]);
            let keep = move |pem: &[u8]| *keeper.lock().unwrap() = pem.to_vec();
            let client = ManagerClient::new(trust, find, NO_TIMEOUT, keep).unwrap();
            within_timeout(client.cluster()).await.unwrap();
            assert_eq!(*kept.lock().unwrap() == both.as_bytes(), is_kept);
            let fingerprints = vec![hex::encode(Sha256::digest(&new.der))];
            let added = is_kept.then_some(ClientEvent::AuthorityAdded { fingerprints });
            assert_eq!(
                [
                    client.internal().take_new_authorities(),
                    client.internal().take_new_authorities()
                ],
                [added, None]
            );
            if is_kept {
                client.add_endpoints(std::slice::from_ref(&switched.address));
                client.state().endpoints.rotate_left(1);
                within_timeout(client.delete_account(&delete_request())).await.unwrap();
            }
        }
    }
    assert_eq!(switched.requests.load(Ordering::SeqCst), 2);
}

/// Returns a client of three voters, of which one answers with each of `peers`. With `only`, they
/// give that answer to the request with this number alone.
pub(crate) async fn naming(peers: &[rest::Peer], only: Option<usize>) -> ManagerClient {
    let (ca, mut addresses) = (authority(), Vec::new());
    for (node_id, peer) in (1..).zip(peers) {
        let cluster = described(&cluster_of(node_id, 3, &[]));
        let peer = serde_json::json!({ "message": peer, "status": 200 }).to_string();
        let behaviour = match only {
            Some(number) => Behaviour::SaysOnce(cluster, peer, number),
            None => Behaviour::Says(cluster, peer),
        };
        addresses.push(manager(&ca, behaviour).await.address);
    }
    patient(&ca, &addresses.iter().map(String::as_str).collect::<Vec<_>>())
}

#[tokio::test]
async fn a_reply_that_keeps_arriving_outlasts_the_time_limit() {
    let ca = authority();
    let slow = manager(&ca, Behaviour::Trickles).await;
    let client = client(&Trust::Authority(ca.pem), &[&slow.address], Duration::from_secs(3));
    within_timeout(client.leave()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_silent_manager_delays_the_next_by_a_second_and_a_half_also_for_a_write() {
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = patient(&authority(), &[]);
    client.add_endpoints(&[silent.local_addr().unwrap().to_string()]);
    let call = ManagerClient::write_call("logout", &()).unwrap();
    let (mut race, begun) = (Race::<()>::new(&call, NO_TIMEOUT), tokio::time::Instant::now());
    // The third attempt is not made while two are under way.
    for tenths in [15, 30, 30] {
        assert!(race.ask(&client.endpoints()[0]).await.is_continue());
        assert_eq!(begun.elapsed().as_millis() / 100, tenths);
    }
}

#[tokio::test(start_paused = true)]
async fn a_comparison_waits_for_all_managers_together_and_long_enough_for_distant_ones() {
    let silent = [(); 5].map(|()| std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    let client = patient(&authority(), &[]);
    client.add_endpoints(&silent.each_ref().map(|it| it.local_addr().unwrap().to_string()));
    client.expect_voters(5);
    client.distance().record(Duration::ZERO);
    let begun = tokio::time::Instant::now();
    assert!(client.user_from_majority(&alice()).await.is_empty());
    // The last two are asked after 1.5 s, and a handshake has 5.5 s.
    assert_eq!(begun.elapsed().as_millis() / 100, 70);
}
