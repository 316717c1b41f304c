//! Stand-in for the program of 25291cc, as far as a contact sees it: it refuses every call, and
//! knocks with version 1.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::serve::Listener;
use chacha20poly1305::aead::{Aead as _, Payload};
use chacha20poly1305::{KeyInit as _, XChaCha20Poly1305};
use ed25519_dalek::SigningKey;
use ed25519_dalek::pkcs8::EncodePrivateKey as _;
use peer_messaging::derive;
use rustls::client::AlwaysResolvesClientRawPublicKeys;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::aws_lc_rs::sign::any_eddsa_type;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::AlwaysResolvesServerRawPublicKeys;
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::sign::CertifiedKey;
use rustls::{
    ClientConfig, DigitallySignedStruct, DistinguishedName, Error, ServerConfig, SignatureScheme,
};
use telegraph_client::client::Client;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use crate::harness::{PASSWORD, anywhere, name};

/// gRPC's status for a failed precondition.
const REFUSED: &str = "9";

/// Returns the key that bob proves in TLS, from the sealed copy at the manager.
async fn key_of(bob: &Client) -> Arc<CertifiedKey> {
    let sealed = bob.managers().account().await.unwrap().sealed_by_password.0;
    let (head, rest) = sealed.split_at(33);
    let (nonce, msg) = rest.split_first_chunk::<24>().unwrap();
    let aad = &[b"telegraph/sealed-key/v1 password\0", head].concat();
    let cipher = XChaCha20Poly1305::new(&(*derive(PASSWORD, &name("bob")).seal_key).into());
    let secret = cipher.decrypt(nonce.into(), Payload { msg, aad }).unwrap();
    let pkcs8 = SigningKey::try_from(&secret[..]).unwrap().to_pkcs8_der().unwrap();
    let key = any_eddsa_type(&pkcs8.as_bytes().into()).unwrap();
    let public = key.public_key().unwrap().to_vec();
    Arc::new(CertifiedKey::new(vec![public.into()], key))
}

/// Answers calls at the returned address until the runtime ends.
pub(super) async fn listen(bob: &Client) -> SocketAddr {
    let key = Arc::new(AlwaysResolvesServerRawPublicKeys::new(key_of(bob).await));
    let mut config = ServerConfig::builder_with_provider(Arc::new(
        rustls::crypto::aws_lc_rs::default_provider(),
    ))
    .with_safe_default_protocol_versions()
    .unwrap()
    .with_client_cert_verifier(Arc::new(AnyKey))
    .with_cert_resolver(key);
    config.alpn_protocols = vec![b"h2".into()];
    let port = Port(TcpListener::bind(anywhere()).await.unwrap(), Arc::new(config).into());
    let address = port.local_addr().unwrap();
    let refuse = async |_request: bytes::Bytes| {
        [
            ("content-type", "application/grpc"),
            ("grpc-status", REFUSED),
            ("grpc-message", "this%20program%20speaks%20version%201"),
        ]
    };
    tokio::spawn(axum::serve(port, axum::Router::new().fallback(refuse)).into_future());
    address
}

/// Makes the first call of a delivery, which is refused.
pub(super) async fn knock(bob: &Client, address: SocketAddr) {
    let mut config = ClientConfig::builder_with_provider(Arc::new(
        rustls::crypto::aws_lc_rs::default_provider(),
    ))
    .with_safe_default_protocol_versions()
    .unwrap()
    .dangerous()
    .with_custom_certificate_verifier(Arc::new(AnyKey))
    .with_client_cert_resolver(Arc::new(AlwaysResolvesClientRawPublicKeys::new(key_of(bob).await)));
    config.alpn_protocols = vec![b"h2".into()];
    let client = reqwest::Client::builder().tls_backend_preconfigured(config).no_proxy();
    let url = format!("https://{address}/telegraph.peer.v1.PeerService/Knock");
    // A frame of two bytes: the field `protocol_version` with the value 1.
    let call = client.build().unwrap().post(url).body(vec![0, 0, 0, 0, 2, 8, 1]);
    assert_eq!(call.send().await.unwrap().headers()["grpc-status"], REFUSED);
}

struct Port(TcpListener, TlsAcceptor);

impl Listener for Port {
    type Io = TlsStream<TcpStream>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, SocketAddr) {
        loop {
            let (stream, from) = self.0.accept().await.unwrap();
            if let Ok(stream) = self.1.accept(stream).await {
                return (stream, from);
            }
        }
    }

    fn local_addr(&self) -> std::io::Result<SocketAddr> {
        self.0.local_addr()
    }
}

#[derive(Debug)]
struct AnyKey;

/// Defines the methods that both kinds of verifier have.
macro_rules! accept_signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            _: &[u8],
            _: &CertificateDer<'_>,
            _: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            Err(Error::General("messengers speak TLS 1.3".into()))
        }

        fn verify_tls13_signature(
            &self,
            _: &[u8],
            _: &CertificateDer<'_>,
            _: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, Error> {
            Ok(HandshakeSignatureValid::assertion())
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            vec![SignatureScheme::ED25519]
        }

        fn requires_raw_public_keys(&self) -> bool {
            true
        }
    };
}

impl ServerCertVerifier for AnyKey {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    accept_signatures!();
}

impl ClientCertVerifier for AnyKey {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        Ok(ClientCertVerified::assertion())
    }

    accept_signatures!();
}
