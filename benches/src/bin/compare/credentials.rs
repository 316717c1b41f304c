//! Certificates for a run over TLS, created for the run and removed after it.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use hyper_util::rt::TokioIo;
use raft_core_client::Tls;
use rustls::pki_types::ServerName;
use telegraph_service::certs::{self, Files, SERVER_NAME};
use telegraph_service::testing::tls;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tonic::transport::{Channel, Endpoint, Uri};

/// ALPN protocol id of gRPC.
const ALPN: &[u8] = b"h2";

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
        let connector = self.connector();
        let name = ServerName::try_from(SERVER_NAME)?;
        let address: Arc<str> = address.into();
        let dial = tower::service_fn(move |_: Uri| {
            let (connector, name) = (connector.clone(), name.clone());
            let address = Arc::clone(&address);
            async move {
                let tcp = TcpStream::connect(&*address).await?;
                tcp.set_nodelay(true)?;
                connector.connect(name, tcp).await.map(TokioIo::new)
            }
        });
        Ok(Endpoint::from_static("http://member").connect_with_connector_lazy(dial))
    }

    fn connector(&self) -> TlsConnector {
        let Tls { ca_pem, cert_pem, key_pem, .. } = self.tls.clone();
        let own = certs::Credentials { ca_pem, cert_pem, key_pem };
        let mut config = tls(&own.ca_pem, Some(&own));
        config.alpn_protocols = vec![ALPN.to_vec()];
        TlsConnector::from(Arc::new(config))
    }
}
