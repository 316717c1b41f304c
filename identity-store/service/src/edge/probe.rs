//! Client that asks a manager for its state, for `status` and `health`.

use std::sync::Arc;
use std::time::Duration;

use raft_core_ops::internal::certs::tls::{self, TlsError};
use reqwest::{Response, StatusCode};
use serde::de::DeserializeOwned;
use telegraph_proto::diagnosis::{Failure, NoCertificate};
use telegraph_proto::rest;

use crate::certs::SERVER_NAME;
use crate::edge::problem::ProblemKind;

/// Error of a request to a manager.
#[derive(Debug, thiserror::Error)]
pub enum ProbeError {
    /// The authority cannot be used.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The name of the manager has no address.
    #[error(
        "no manager can be asked at {address}: {reason}. Check the address given with --manager"
    )]
    Address {
        /// Address as it was given.
        address: String,
        /// Error from the resolver.
        reason: String,
    },
    /// No server answered in time.
    #[error("no manager answers at {address}: {reason}. Start it, or name another with --manager")]
    Unreachable {
        /// Address as it was given.
        address: String,
        /// The innermost cause.
        reason: String,
    },
    /// The server is not a manager of this authority, or the port is not the one for clients.
    #[error("{address} {reason}")]
    WrongServer {
        /// Address as it was given.
        address: String,
        /// Description of the actual server, with advice.
        reason: String,
    },
}

/// Client for one manager, which must present a certificate of the given authority.
#[derive(Debug)]
pub struct Probe {
    client: reqwest::Client,
    certificate: Arc<NoCertificate>,
    address: String,
    base: String,
}

/// Whether a manager is ready for requests, with the results of its checks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Readiness {
    /// Whether the manager is ready.
    pub is_ready: bool,
    /// Results of the manager's checks, one per line.
    pub detail: String,
}

impl Probe {
    /// Creates a client for the manager at `address` (host:port), which waits at most `timeout` for
    /// each answer. If a name has several addresses, they are tried one after the other.
    pub async fn new(address: &str, ca_pem: &[u8], timeout: Duration) -> Result<Self, ProbeError> {
        let failed = |reason: String| ProbeError::Address { address: address.into(), reason };
        let addresses = raft_core_net::resolve(address).await.map_err(|e| failed(e.to_string()))?;
        let port =
            addresses.first().ok_or_else(|| failed("the host name has no address".into()))?.port();
        let certificate = Arc::new(NoCertificate::default());
        let mut tls = tls::client_config(ca_pem)?;
        tls.client_auth_cert_resolver = certificate.clone();
        // The certificate contains the same name for every address.
        let client = reqwest::Client::builder()
            .tls_backend_preconfigured(tls)
            .resolve_to_addrs(SERVER_NAME, &addresses)
            .timeout(timeout)
            // Shared out among the addresses, of which the first may be dead.
            .connect_timeout(timeout / 2)
            .no_proxy()
            .build()
            .map_err(|error| failed(error.to_string()))?;
        let base = format!("https://{SERVER_NAME}:{port}");
        Ok(Self { client, certificate, address: address.into(), base })
    }

    /// Returns `true` if the process answers at all.
    pub async fn is_live(&self) -> Result<bool, ProbeError> {
        Ok(self.get("livez").await?.status().is_success())
    }

    /// Returns `true` if the manager is ready for requests.
    pub async fn readiness(&self) -> Result<Readiness, ProbeError> {
        let response = self.get("readyz?verbose").await?;
        if response.status().is_success() {
            let text = response.text().await.map_err(|error| self.failure(&error))?;
            return Ok(Readiness { is_ready: true, detail: text.trim_end().to_owned() });
        }
        let problem: rest::Problem = self.read(response).await?;
        Ok(Readiness { is_ready: false, detail: problem.detail.replace("; ", "\n") })
    }

    /// Returns what the manager knows of the cluster; `None` while it does not belong to one.
    pub async fn cluster(&self) -> Result<Option<rest::Cluster>, ProbeError> {
        let response = self.get("cluster").await?;
        let status = response.status();
        if status == StatusCode::OK {
            return Ok(Some(self.read::<rest::Reply<rest::Cluster>>(response).await?.message));
        }
        let problem = self.read::<rest::Problem>(response).await;
        match problem {
            Ok(problem) if problem.kind.ends_with(ProblemKind::NoLeader.slug()) => Ok(None),
            _ => Err(self.wrong_server(format!("answers with HTTP {status}"))),
        }
    }

    async fn get(&self, path: &str) -> Result<Response, ProbeError> {
        let request = self.client.get(format!("{}/{path}", self.base));
        request.send().await.map_err(|error| self.failure(&error))
    }

    async fn read<T: DeserializeOwned>(&self, response: Response) -> Result<T, ProbeError> {
        let read = response.json().await;
        read.map_err(|error| match error.is_decode() {
            true => self.wrong_server("does not answer as a manager does".into()),
            false => self.failure(&error),
        })
    }

    fn failure(&self, error: &reqwest::Error) -> ProbeError {
        match Failure::of(error, &self.certificate) {
            Failure::Stranger(reason) => self.wrong_server(reason),
            Failure::Away(reason) => {
                ProbeError::Unreachable { address: self.address.clone(), reason }
            }
        }
    }

    fn wrong_server(&self, reason: String) -> ProbeError {
        ProbeError::WrongServer { address: self.address.clone(), reason }
    }
}
