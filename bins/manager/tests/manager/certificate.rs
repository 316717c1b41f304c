//! Replacement of the managers' certificate in its files while a manager runs.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use raft_core::Tls;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use telegraph_service::certs::{Files, SERVER_NAME};
use telegraph_service::testing::tls;
use telegraph_test_support::until;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::harness::{TestEnvironment, client, read_response};

/// Returns the certificate that the manager at an address presents to clients.
async fn presented_certificate(address: SocketAddr, authority: &Tls) -> CertificateDer<'static> {
    let stream = TcpStream::connect(address).await.unwrap();
    let connector = TlsConnector::from(Arc::new(tls(&authority.ca_pem, None)));
    let name = ServerName::try_from(SERVER_NAME).unwrap();
    let stream = connector.connect(name, stream).await.unwrap();
    stream.get_ref().1.peer_certificates().unwrap()[0].clone()
}

#[tokio::test]
async fn clients_are_shown_the_renewed_certificate_without_a_restart() {
    let environment = TestEnvironment::new(1, Duration::from_secs(60));
    let directory = environment.directory.path().join("certs");
    let files = Files::of(&directory);
    files.initialise(&[]).unwrap();
    let old = files.read().unwrap();
    let mut config = environment.config(1);
    config.node.tls = Some(old.clone());
    let server = environment.start_with(config).await;
    let address = server.manager.rest_addr();
    let is = |tls: &Tls| CertificateDer::from_pem_slice(&tls.cert_pem).unwrap();
    assert_eq!(presented_certificate(address, &old).await, is(&old));
    files.renew(&[]).unwrap();
    let new = files.read().unwrap();
    until("the new certificate is shown", async || {
        presented_certificate(address, &old).await == is(&new)
    })
    .await;
    server.manager.shutdown().await.unwrap();
}

#[tokio::test]
async fn a_client_that_keeps_the_authorities_it_is_told_is_served_while_they_change() {
    let environment = TestEnvironment::new(1, Duration::from_secs(60));
    let directory = environment.directory.path().join("certs");
    let files = Files::of(&directory);
    files.initialise(&[]).unwrap();
    let mut trusted = files.read().unwrap();
    let mut config = environment.config(1);
    config.node.tls = Some(trusted.clone());
    let server = environment.start_with(config).await;
    let address = server.manager.rest_addr();
    let is = |tls: &Tls| CertificateDer::from_pem_slice(&tls.cert_pem).unwrap();
    for _ in 0..3 {
        files.rotate().unwrap();
        let files = files.read().unwrap();
        let mut named = String::new();
        until("the changed files are in use", async || {
            let client = client(tls(&trusted.ca_pem, None), address);
            let answer = client.get(format!("{}/cluster", server.base)).send().await.unwrap();
            let answer = read_response(answer).await;
            named = answer.message()["authorities"].as_str().unwrap().to_owned();
            let shown = presented_certificate(address, &trusted).await;
            named.as_bytes() == files.ca_pem && shown == is(&files)
        })
        .await;
        trusted.ca_pem = named.into_bytes();
    }
    server.manager.shutdown().await.unwrap();
}
