//! Gateway between clients and a manager that loses or delays a chosen request.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rustls::ServerConfig;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use telegraph_service::testing::tls;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Notify;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::harness::{Site, anywhere};

/// What happens to one request.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) enum Fault {
    RequestLost,
    RequestDelayed(Duration),
    ReplyLost,
}

/// Gateway to the site's manager.
pub(crate) struct Gateway {
    acceptor: TlsAcceptor,
    connector: TlsConnector,
    manager: SocketAddr,
    /// The next fault, and how its request begins.
    planned: Mutex<Option<(&'static str, Fault)>>,
    injected: Notify,
}

impl Gateway {
    pub(crate) async fn before(site: &mut Site) -> Arc<Self> {
        let (listener, own) =
            (TcpListener::bind(anywhere()).await.unwrap(), site.authority.issue(&[]).unwrap());
        let chain = vec![CertificateDer::from_pem_slice(&own.cert_pem).unwrap()];
        let config = ServerConfig::builder_with_provider(aws_lc_rs::default_provider().into());
        let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        let config =
            config.with_single_cert(chain, PrivateKeyDer::from_pem_slice(&own.key_pem).unwrap());
        let gateway = Arc::new(Self {
            acceptor: Arc::new(config.unwrap()).into(),
            connector: Arc::new(tls(&own.ca_pem, None)).into(),
            manager: site.put_behind(listener.local_addr().unwrap()),
            planned: Mutex::default(),
            injected: Notify::new(),
        });
        let serving = gateway.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(serving.clone().carry(stream));
            }
        });
        gateway
    }

    /// Plans a fault for the next request that begins with `start`.
    pub(crate) fn inject(&self, start: &'static str, fault: Fault) {
        *self.planned.lock().unwrap() = Some((start, fault));
    }

    /// Waits until the planned fault has begun.
    pub(crate) async fn injected(&self) {
        self.injected.notified().await;
    }

    async fn carry(self: Arc<Self>, near: TcpStream) -> Option<()> {
        let far = TcpStream::connect(self.manager).await.ok()?;
        near.set_nodelay(true).and(far.set_nodelay(true)).ok()?;
        let mut near = self.acceptor.accept(near).await.ok()?;
        let mut far =
            self.connector.connect("telegraph-manager".try_into().ok()?, far).await.ok()?;
        let (mut fault, mut is_unanswered) = (None, false);
        loop {
            let (mut request, mut reply) = (Vec::with_capacity(4096), Vec::with_capacity(4096));
            let read = tokio::select! {
                read = near.read_buf(&mut request) => read,
                read = far.read_buf(&mut reply) => read,
            };
            if !matches!(read, Ok(1..)) {
                // The manager would drop a request whose connection closes before the reply.
                if is_unanswered {
                    far.read_buf(&mut reply).await.ok()?;
                }
                return None;
            }
            is_unanswered = reply.is_empty();

            let is_meant = |(start, _): &mut (&str, Fault)| request.starts_with(start.as_bytes());
            if let Some((_, planned)) = self.planned.lock().unwrap().take_if(is_meant) {
                fault = Some(planned);
            }
            let is_due = |it: &mut Fault| *it != Fault::ReplyLost || !reply.is_empty();
            if let Some(due) = fault.take_if(is_due) {
                self.injected.notify_one();
                match due {
                    Fault::RequestDelayed(delay) => tokio::time::sleep(delay).await,
                    Fault::RequestLost | Fault::ReplyLost => std::future::pending().await,
                }
            }

            far.write_all(&request).await.and(near.write_all(&reply).await).ok()?;
        }
    }
}
