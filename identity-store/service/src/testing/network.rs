//! Ports for managers, and clients that trust them.

use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::{fs, io, mem};

use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::version::TLS13;
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpSocket;

use crate::certs::Credentials;

/// Binds a port without listening. While the socket exists, a manager can listen there again and
/// again, and the system chooses the port for no other program.
pub fn reserve(ip: Ipv4Addr, port: u16) -> io::Result<TcpSocket> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind((ip, port).into())?;
    Ok(socket)
}

/// Returns a free port that no running process has got from here. It is below those that the system
/// gives to connections, so that it stays free while its manager is down.
pub fn free_port() -> u16 {
    static LEFT: Mutex<Range<u16>> = Mutex::new(0..0);
    let mut left = LEFT.lock().expect("ports are left");
    loop {
        match left.find(|port| reserve(Ipv4Addr::LOCALHOST, *port).is_ok()) {
            Some(port) => return port,
            None => *left = claim_ports(),
        }
    }
}

/// Claims a hundred ports until this process ends, by a UDP socket on the first. Returns the rest.
fn claim_ports() -> Range<u16> {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let claim = |_| {
        let block = (std::process::id() + NEXT.fetch_add(1, Ordering::Relaxed)) % 200;
        let first = 10_000 + 100 * block as u16;
        mem::forget(UdpSocket::bind((Ipv4Addr::LOCALHOST, first)).ok()?);
        Some(first + 1..first + 100)
    };
    (0..200).find_map(claim).expect("a free port")
}

pub fn free_address() -> SocketAddr {
    (Ipv4Addr::LOCALHOST, free_port()).into()
}

/// Creates a TLS configuration that trusts `ca_pem` and presents a certificate, if given.
pub fn tls(ca_pem: &[u8], certificate: Option<&Credentials>) -> ClientConfig {
    let mut roots = RootCertStore::empty();
    for authority in CertificateDer::pem_slice_iter(ca_pem) {
        roots.add(authority.expect("a certificate")).expect("an authority");
    }
    let config = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()));
    let config = config.with_protocol_versions(&[&TLS13]).expect("the provider has TLS 1.3");
    let config = config.with_root_certificates(roots);
    let Some(own) = certificate else { return config.with_no_client_auth() };
    let chain = vec![CertificateDer::from_pem_slice(&own.cert_pem).expect("a certificate")];
    let key = PrivateKeyDer::from_pem_slice(&own.key_pem).expect("a key");
    config.with_client_auth_cert(chain, key).expect("the key fits the certificate")
}

/// Prepares a client that uses no proxy, and trusts only the authority in a file.
pub fn http_client(authority: Option<&Path>) -> reqwest::ClientBuilder {
    let ca_pem = authority.map_or(Vec::new(), |file| fs::read(file).expect("the file reads"));
    reqwest::Client::builder().tls_backend_preconfigured(tls(&ca_pem, None)).no_proxy()
}
