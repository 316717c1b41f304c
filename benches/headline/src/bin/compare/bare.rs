//! An HTTPS server that answers every request with the same bytes. No service on this machine can
//! serve the same callers faster.

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context as _;
use bytes::Bytes;
use clap::Parser;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use rustls::ServerConfig;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use telegraph_test_support::{Process, free_address, until};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;

use crate::client::Client;
use crate::cluster::Setup;
use crate::gateway;
use crate::keys::VALUE_BYTES;
use crate::load::{self, Load, Measured};
use crate::system::Program;

/// The first argument with which this program is such a server.
pub(crate) const BARE: &str = "bare-server";

/// The server in a process of its own. Dropping it kills that.
pub(crate) struct Bare {
    process: Process,
    address: SocketAddr,
}

#[derive(Parser)]
struct Arguments {
    address: SocketAddr,
    cert: PathBuf,
    key: PathBuf,
}

impl Bare {
    pub(crate) async fn start(setup: &Setup) -> anyhow::Result<Bare> {
        let address = free_address();
        let arguments: [OsString; 4] = [
            BARE.into(),
            address.to_string().into(),
            setup.credentials.cert.clone().into(),
            setup.credentials.key.clone().into(),
        ];
        let log = setup.directory.join("bare.log");
        let mut process = Process::unattended(std::env::current_exe()?, arguments, log);
        process.try_start()?;

        until("the bare server listens", async || TcpStream::connect(address).await.is_ok()).await;
        Ok(Bare { process, address })
    }

    /// Sends it the requests that the host would get.
    pub(crate) async fn run(&self, setup: &Setup, load: Load) -> anyhow::Result<Measured> {
        let address = self.address.to_string();
        let mut clients = Vec::new();
        for _ in 0..load.clients {
            let client =
                gateway::Client::connect(Program::HostInMemory, &address, &setup.credentials);
            clients.push(Client::Gateway(client.await?));
        }

        let process = self.process.id().context("the bare server has ended")?;
        load::run(&clients, &setup.keys, &load, &[process], async { Ok(()) }).await
    }
}

/// Serves without end, as the arguments of this process say.
pub(crate) fn serve() -> anyhow::Result<()> {
    let Arguments { address, cert, key } = Arguments::parse_from(std::env::args_os().skip(1));
    let tls = acceptor(&cert, &key)?;
    let found = Bytes::from(format!(r#"{{"value":{{"Value":"{}"}}}}"#, "x".repeat(VALUE_BYTES)));

    tokio::runtime::Runtime::new()?.block_on(async {
        let listener = TcpListener::bind(address).await?;
        loop {
            let (stream, _) = listener.accept().await?;
            // The client reports what fails.
            tokio::spawn(converse(stream, tls.clone(), found.clone()));
        }
    })
}

fn acceptor(cert: &Path, key: &Path) -> anyhow::Result<TlsAcceptor> {
    let chain = vec![CertificateDer::from_pem_file(cert)?];
    let config = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_no_client_auth()
        .with_single_cert(chain, PrivateKeyDer::from_pem_file(key)?)?;
    Ok(TlsAcceptor::from(Arc::new(config)))
}

async fn converse(stream: TcpStream, tls: TlsAcceptor, found: Bytes) -> anyhow::Result<()> {
    stream.set_nodelay(true)?;
    let stream = TokioIo::new(tls.accept(stream).await?);
    let answer = service_fn(|request: Request<Incoming>| async {
        request.into_body().collect().await?;
        hyper::Result::Ok(Response::new(Full::new(found.clone())))
    });
    Ok(http1::Builder::new().serve_connection(stream, answer).await?)
}
