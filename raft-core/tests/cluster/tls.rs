use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use raft_core::error::StartError;
use raft_core::{Event, Tls};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::version::TLS13;
use rustls::{ClientConfig, RootCertStore};
use telegraph_test_support::until;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::JoinSet;
use tokio_rustls::TlsConnector;

use super::certificates::{Authority, NAME, YEAR};
use super::harness::{Cluster, TIMEOUT, own_ip, steady};
use super::metrics::sample;

/// Returns whether a client receives the first HTTP/2 frame.
async fn is_served(
    cluster: &Cluster,
    authority: &Tls,
    identity: Option<&Tls>,
    hybrid: bool,
    alpn: &[u8],
) -> bool {
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(&authority.ca_pem) {
        roots.add(certificate.unwrap()).unwrap();
    }
    let mut provider = rustls::crypto::aws_lc_rs::default_provider();
    provider.kx_groups = match hybrid {
        true => vec![rustls::crypto::aws_lc_rs::kx_group::X25519MLKEM768],
        false => vec![rustls::crypto::aws_lc_rs::kx_group::X25519],
    };
    let builder = ClientConfig::builder_with_provider(Arc::new(provider))
        .with_protocol_versions(&[&TLS13])
        .unwrap()
        .with_root_certificates(roots);
    let mut config = match identity {
        None => builder.with_no_client_auth(),
        Some(tls) => builder
            .with_client_auth_cert(
                CertificateDer::pem_slice_iter(&tls.cert_pem).map(Result::unwrap).collect(),
                PrivateKeyDer::from_pem_slice(&tls.key_pem).unwrap(),
            )
            .unwrap(),
    };
    config.alpn_protocols = vec![alpn.to_vec()];
    let stream = TcpStream::connect(cluster.node(1).local_addr()).await.unwrap();
    let name = ServerName::try_from(NAME).unwrap();
    let Ok(mut stream) = TlsConnector::from(Arc::new(config)).connect(name, stream).await else {
        return false;
    };
    // In TLS 1.3, a client learns that it was refused only when it reads.
    let preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
    stream.write_all(preface).await.is_ok()
        && matches!(stream.read(&mut [0; 9]).await, Ok(count) if count > 0)
}

/// Type of a TLS alert record, which ends a connection.
const ALERT: u8 = 21;

/// Sends bytes to a node and returns everything that it sends until it closes the connection.
async fn answer_to(cluster: &Cluster, bytes: &[u8]) -> Vec<u8> {
    let mut stream = TcpStream::connect(cluster.node(1).local_addr()).await.unwrap();
    stream.write_all(bytes).await.unwrap();
    let mut answer = Vec::new();
    let _ = stream.read_to_end(&mut answer).await;
    answer
}

/// Returns a `ClientHello` that offers TLS 1.2 with one of its cipher suites, without extensions.
fn client_hello_of_tls_1_2() -> Vec<u8> {
    let mut hello = vec![3, 3];
    hello.extend([7; 32]);
    hello.extend([0, 0, 2, 0xc0, 0x2f, 1, 0]);
    let length = hello.len() as u8;
    [vec![22, 3, 1, 0, length + 4, 1, 0, 0, length], hello].concat()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_members_of_this_authority_with_this_tls_are_served() {
    let (ours, theirs) = (Authority::new(), Authority::new());
    let (member, stranger) = (ours.sign(NAME), theirs.sign(NAME));
    let credentials = member.clone();
    let cluster = Cluster::prepare_on_tcp(1, move |config| {
        config.allow_plaintext = false;
        config.tls = Some(credentials.clone());
    })
    .await;
    cluster.start(1).await;
    assert!(is_served(&cluster, &member, Some(&member), true, b"h2").await);
    assert!(!is_served(&cluster, &member, None, true, b"h2").await, "no certificate");
    assert!(!is_served(&cluster, &member, Some(&stranger), true, b"h2").await, "foreign");
    assert!(!is_served(&cluster, &stranger, Some(&member), true, b"h2").await, "fooled");
    assert!(!is_served(&cluster, &member, Some(&member), false, b"h2").await, "classical");
    assert!(!is_served(&cluster, &member, Some(&member), true, b"http/1.1").await, "http/1");
    let answer = answer_to(&cluster, &client_hello_of_tls_1_2()).await;
    assert_eq!(answer.first(), Some(&ALERT), "TLS 1.2");
    let answer = answer_to(&cluster, b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await;
    assert!(matches!(answer.first(), None | Some(&ALERT)), "plaintext");
    cluster.node(1).bootstrap().await.unwrap();
    cluster.propose(1, "still here").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_with_a_foreign_certificate_stays_out() {
    let (ours, theirs) = (Authority::new(), Authority::new());
    let sound = ours.sign(NAME);
    let mut cluster = Cluster::formed_on_tcp(move |config| {
        steady(config);
        config.allow_plaintext = false;
        config.tls = Some(sound.clone());
    })
    .await;
    cluster.halt(3).await;
    let foreign = theirs.sign(NAME);
    cluster.adjust = Box::new(move |config| {
        config.allow_plaintext = false;
        config.tls = Some(foreign.clone());
    });
    cluster.start(3).await;
    cluster.insist(1, "among ourselves").await;
    cluster.insist(2, "among ourselves, too").await;
    assert_eq!(cluster.kept(3).commands().len(), 0);
    let leads = |id| cluster.node(id).status().leader.is_some();
    assert!(leads(1) && leads(2) && !leads(3));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unusable_credentials_are_refused_at_start() {
    let authority = Authority::new();
    let sound = authority.sign(NAME);
    let other = authority.sign(NAME);
    let faults: [fn(&mut Tls, &Tls); 5] = [
        |tls, _| tls.ca_pem.clear(),
        |tls, _| tls.cert_pem = b"garbage".to_vec(),
        |tls, _| tls.key_pem = b"garbage".to_vec(),
        |tls, other| tls.key_pem.clone_from(&other.key_pem),
        |tls, _| tls.server_name = "not a name".into(),
    ];
    for (number, spoil) in faults.into_iter().enumerate() {
        let mut tls = sound.clone();
        spoil(&mut tls, &other);
        let cluster =
            Cluster::prepare_on_tcp(1, move |config| config.tls = Some(tls.clone())).await;
        let refused = cluster.try_start(1).await;
        assert!(matches!(refused, Err(StartError::Tls(_))), "fault {number}: {refused:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_certificate_that_the_other_members_would_refuse_is_refused_at_start_with_the_reason() {
    let (ours, theirs) = (Authority::new(), Authority::new());
    let foreign = Tls { ca_pem: ours.sign(NAME).ca_pem, ..theirs.sign(NAME) };
    let faults = [
        (ours.sign("another-service"), [NAME, "another-service"]),
        (foreign, ["the authority", "not signed"]),
        (ours.sign_for(NAME, YEAR..2 * YEAR), ["certificate", "expired"]),
        (ours.sign_for(NAME, 900 * YEAR..901 * YEAR), ["certificate", "not valid yet"]),
    ];
    for (tls, words) in faults {
        let cluster =
            Cluster::prepare_on_tcp(1, move |config| config.tls = Some(tls.clone())).await;
        let refused = cluster.try_start(1).await.unwrap_err();
        assert!(matches!(refused, StartError::Tls(_)), "{refused:?}");
        let said = refused.to_string();
        assert!(words.iter().all(|word| said.contains(word)), "{words:?}: {said}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_end_of_a_certificate_is_measured_and_told_before_it_comes() {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap();
    let (week, until) = (Duration::from_secs(7 * 24 * 3600), now.as_secs() + 7 * 24 * 3600);
    let tls = Authority::new().sign_for(NAME, now - YEAR..Duration::from_secs(until));
    let cluster = Cluster::prepare_on_tcp(1, move |config| config.tls = Some(tls.clone())).await;
    cluster.start(1).await;
    let mut events = cluster.node(1).events();
    let left = loop {
        if let Event::CertificateEnds { left } = events.recv().await.unwrap() {
            break left;
        }
    };
    assert!(left <= week && left > week / 2, "{left:?}");
    let measured = sample(&cluster, 1, "raft_certificate_expiry_timestamp_seconds");
    assert_eq!(measured, until as f64);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_go_over_to_another_authority_restarted_one_at_a_time() {
    let (old, new) = (Authority::new(), Authority::new());
    let (old, new) = (old.sign(NAME), new.sign(NAME));
    let both = [old.ca_pem.as_slice(), &new.ca_pem].concat();
    let first = old.clone();
    let mut cluster = Cluster::formed_on_tcp(move |config| config.tls = Some(first.clone())).await;
    let steps = [Tls { ca_pem: both.clone(), ..old }, Tls { ca_pem: both, ..new.clone() }, new];
    for (number, step) in steps.into_iter().enumerate() {
        cluster.adjust = Box::new(move |config| config.tls = Some(step.clone()));
        for id in 1..=3 {
            cluster.halt(id).await;
            cluster.start(id).await;
            cluster.insist(id, &format!("step {number} of member {id}")).await;
        }
    }
}

/// Opens silent connections to a node from an address that belongs to no member, and replaces each
/// one that the node closes.
async fn knock(at: SocketAddr, from: IpAddr) {
    loop {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(SocketAddr::new(from, 0)).unwrap();
        // The node may be down.
        let Ok(mut stream) = socket.connect(at).await else {
            tokio::task::yield_now().await;
            continue;
        };
        let _ = stream.read(&mut [0]).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn strangers_who_say_nothing_keep_no_member_out() {
    let sound = Authority::new().sign(NAME);
    let cluster = Cluster::formed_on_tcp(move |config| {
        config.allow_plaintext = false;
        config.tls = Some(sound.clone());
        config.max_handshakes = 4;
        config.connect_timeout = TIMEOUT;
    })
    .await;
    let mut strangers = JoinSet::new();
    let from = own_ip();
    for id in 1..=3 {
        let at = cluster.node(id).local_addr();
        strangers.extend((0..16).map(|_| knock(at, from)));
    }
    let displaced = "raft_connections_displaced_total{state=\"handshake\"}";
    until("the strangers to throw each other out", async || {
        (1..=3).all(|id| sample(&cluster, id, displaced) > 100.0)
    })
    .await;
    // A restarted member must connect to the others, and they to it.
    let follower = cluster.follower().await;
    cluster.halt(follower).await;
    cluster.start(follower).await;
    let leader = cluster.leader().await;
    cluster.halt(leader).await;
    // On a busy machine, the restarted member may have been elected.
    let left = cluster.running()[0];
    let name = cluster.insist(left, "in spite of them").await;
    cluster.start(leader).await;
    cluster.agree_on(&[name]).await;
}
