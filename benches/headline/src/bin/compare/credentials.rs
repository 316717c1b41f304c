//! The certificates and the token of a run, which are created as an operator would create them.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use hyper_util::rt::TokioIo;
use raft_core_client::Tls;
use raft_core_headline::{output, this_program};
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::version::TLS13;
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::transport::{Channel, Endpoint, Uri};

use crate::hosted::{IN_MEMORY, NAME};

/// One certificate (P-256) for the members and clients of both systems, and the host's token.
#[derive(Clone, Debug)]
pub(crate) struct Credentials {
    pub(crate) ca: PathBuf,
    pub(crate) cert: PathBuf,
    pub(crate) key: PathBuf,
    pub(crate) tokens: PathBuf,
    /// Value of the header `Authorization`.
    pub(crate) bearer: String,
    /// The certificates, for `raft-core-client`.
    pub(crate) tls: Tls,
    /// The same for all other clients.
    config: Arc<ClientConfig>,
}

impl Credentials {
    /// Creates the files in a directory.
    pub(crate) fn make(directory: &Path) -> anyhow::Result<Credentials> {
        let run = |words: &str| {
            output(this_program(&format!("{IN_MEMORY} {words}"))?.current_dir(directory))
        };
        run("certs init")?;
        let token = run("token add load --allow commands,queries,metrics --tokens tokens")?;

        let names = ["certs/ca.pem", "certs/node.pem", "certs/node.key", "tokens"];
        let [ca, cert, key, tokens] = names.map(|name| directory.join(name));
        let tls = Tls { files: None, ..Tls::from_files(&ca, &cert, &key, NAME)? };
        let config = Arc::new(client_config(&tls)?);
        let bearer = format!("Bearer {}", token.trim());
        Ok(Credentials { ca, cert, key, tokens, bearer, tls, config })
    }

    /// Creates a channel that connects to `address` on first use.
    pub(crate) fn channel(&self, address: &str) -> Channel {
        let (this, address) = (self.clone(), address.to_owned());
        let dial = tower::service_fn(move |_: Uri| {
            let (this, address) = (this.clone(), address.clone());
            async move { this.connect(&address, b"h2").await.map(TokioIo::new) }
        });
        Endpoint::from_static("http://member").connect_with_connector_lazy(dial)
    }

    /// Opens a connection for the protocol with this ALPN id.
    pub(crate) async fn connect(
        &self,
        address: &str,
        protocol: &[u8],
    ) -> io::Result<TlsStream<TcpStream>> {
        let mut config = ClientConfig::clone(&self.config);
        config.alpn_protocols = vec![protocol.to_vec()];
        let connector = TlsConnector::from(Arc::new(config));
        let name = ServerName::try_from(NAME).map_err(io::Error::other)?;

        let tcp = TcpStream::connect(address).await?;
        tcp.set_nodelay(true)?;
        connector.connect(name, tcp).await
    }
}

/// Returns the settings of a client that presents the certificate if the server asks for one.
fn client_config(tls: &Tls) -> anyhow::Result<ClientConfig> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(&tls.ca_pem)?)?;
    let chain = vec![CertificateDer::from_pem_slice(&tls.cert_pem)?];
    let key = PrivateKeyDer::from_pem_slice(&tls.key_pem)?;

    let builder = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()));
    let builder = builder.with_protocol_versions(&[&TLS13])?.with_root_certificates(roots);
    Ok(builder.with_client_auth_cert(chain, key)?)
}
