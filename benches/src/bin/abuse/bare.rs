//! Servers that answer every request with the same bytes. Their processor time is that of TLS,
//! HTTP/2 and the kernel, which no manager can avoid.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::server::conn::http2::Builder;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use telegraph_benches::Process;
use telegraph_service::testing::free_address;
use tokio::net::TcpListener;
use tokio::time::sleep;
use tokio_rustls::TlsAcceptor;

use crate::https::HONEST;
use crate::system::System;

/// Answer to every request: as long as that to a heartbeat.
static ANSWER: [u8; 130] = [b' '; 130];

/// Servers in processes of their own, which end when this value is dropped.
pub(crate) struct BareServers {
    pub(crate) addresses: Vec<SocketAddr>,
    pub(crate) process_ids: Vec<u32>,
    _processes: Vec<Process>,
}

impl BareServers {
    /// Starts a server for each manager, with its certificate, and waits until all answer.
    pub(crate) async fn beside(system: &System) -> anyhow::Result<BareServers> {
        let addresses: Vec<_> = system.addresses.iter().map(|_| free_address()).collect();
        let (mut processes, mut process_ids) = (Vec::new(), Vec::new());
        for address in &addresses {
            let (files, port) = (system.directory(), address.port());
            let arguments = ["--bare", &port.to_string(), "--data"].map(Into::into);
            let arguments = [&arguments[..], &[files.join("certs").into_os_string()]].concat();
            let log = files.join(format!("bare-{port}.log"));
            let mut process = Process::unattended(std::env::current_exe()?, arguments, log);
            process.try_start()?;
            while system.caller.visit(*address, "/").await.is_err() {
                process.check()?;
                sleep(Duration::from_millis(20)).await;
            }
            process_ids.push(process.id().context("the server runs")?);
            processes.push(process);
        }
        Ok(BareServers { addresses, process_ids, _processes: processes })
    }
}

/// Serves a port of loopback without end, with the managers' certificate from a directory.
pub(crate) async fn serve(port: u16, certificates: &Path) -> anyhow::Result<()> {
    let certificate = CertificateDer::from_pem_file(certificates.join("manager.pem"))?;
    let key = PrivateKeyDer::from_pem_file(certificates.join("manager.key"))?;
    let provider = Arc::new(aws_lc_rs::default_provider());
    let config = rustls::ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_no_client_auth()
        .with_single_cert(vec![certificate], key)?;
    let tls = TlsAcceptor::from(Arc::new(config));
    let listener = TcpListener::bind((HONEST, port)).await?;
    loop {
        let (stream, _) = listener.accept().await?;
        stream.set_nodelay(true)?;
        let handshake = tls.accept(stream);
        // Errors are reported by the client.
        tokio::spawn(async move {
            let stream = TokioIo::new(handshake.await?);
            let http = Builder::new(TokioExecutor::new());
            anyhow::Ok(http.serve_connection(stream, service_fn(answer)).await?)
        });
    }
}

async fn answer(request: Request<Incoming>) -> hyper::Result<Response<Full<Bytes>>> {
    request.into_body().collect().await?;
    Ok(Response::new(Full::new(Bytes::from_static(&ANSWER))))
}
