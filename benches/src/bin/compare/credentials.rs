//! Certificates for a run over TLS, created for the run and removed after it.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use hyper_util::rt::TokioIo;
use raft_core_client::Tls;
use rustls::pki_types::ServerName;
use telegraph_service::certs::{self, Files, SERVER_NAME};
use telegraph_service::testing::tls;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::transport::{Channel, Endpoint, Uri};

/// One certificate (P-256) for both members and clients, and the authority that signed it.
#[derive(Clone, Debug)]
pub(crate) struct Credentials {
    pub(crate) ca: PathBuf,
    pub(crate) cert: PathBuf,
    pub(crate) key: PathBuf,
    /// The same credentials, for a client.
    pub(crate) tls: Tls,
}

impl Credentials {
    /// Creates the certificates and writes them to a directory.
    pub(crate) fn make(directory: &Path) -> anyhow::Result<Credentials> {
        let files = Files::of(&directory.join("certs"));
        files.initialise(&[])?;
        let tls = Tls { files: None, ..files.read()? };
        Ok(Credentials { ca: files.ca, cert: files.cert, key: files.key, tls })
    }

    /// Creates a channel that connects to `address` on first use, over mutual TLS.
    pub(crate) fn channel(&self, address: &str) -> anyhow::Result<Channel> {
        let (this, address) = (self.clone(), address.to_owned());
        let dial = tower::service_fn(move |_: Uri| {
            let (this, address) = (this.clone(), address.clone());
            async move { this.connect(&address, b"h2").await }
        });
        Ok(Endpoint::from_static("http://member").connect_with_connector_lazy(dial))
    }

    /// Opens a connection over mutual TLS, for the protocol with this ALPN id.
    pub(crate) async fn connect(
        &self,
        address: &str,
        protocol: &[u8],
    ) -> io::Result<TokioIo<TlsStream<TcpStream>>> {
        let Tls { ca_pem, cert_pem, key_pem, .. } = self.tls.clone();
        let own = certs::Credentials { ca_pem, cert_pem, key_pem };
        let mut config = tls(&own.ca_pem, Some(&own));
        config.alpn_protocols = vec![protocol.to_vec()];
        let name = ServerName::try_from(SERVER_NAME).map_err(io::Error::other)?;
        let tcp = TcpStream::connect(address).await?;
        tcp.set_nodelay(true)?;
        TlsConnector::from(Arc::new(config)).connect(name, tcp).await.map(TokioIo::new)
    }
}
