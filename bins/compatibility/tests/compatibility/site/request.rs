//! One HTTP request, which is not repeated.

use std::path::Path;

use reqwest::{Client, RequestBuilder};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, RootCertStore};

use crate::site::PATIENCE;

/// Returns the status and the body, or `None` if the server is away or not ready.
#[tokio::main(flavor = "current_thread")]
pub(crate) async fn send(
    authority: Option<&Path>,
    request: impl FnOnce(Client) -> RequestBuilder,
) -> Option<(u16, String)> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(authority.map(|it| CertificateDer::from_pem_file(it).unwrap()));
    let tls = ClientConfig::builder().with_root_certificates(roots).with_no_client_auth();
    let client = Client::builder().tls_backend_preconfigured(tls).no_proxy().timeout(PATIENCE);
    let response = request(client.build().unwrap()).send().await.ok()?;
    let status = response.status().as_u16();
    Some((status, response.text().await.ok()?)).filter(|_| !matches!(status, 503 | 504))
}
