//! JSON over HTTPS: one HTTP/1.1 connection to the gateway of etcd, or to that of the host.

use std::sync::atomic::{AtomicU64, Ordering};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use bytes::Bytes;
use http::header::AUTHORIZATION;
use http::{HeaderValue, Request, request};
use raft_core_headline::{HttpConnection, metric};
use serde_json::Value;

use crate::credentials::Credentials;
use crate::system::{Program, Status};

static NEXT_IDEMPOTENCY_KEY: AtomicU64 = AtomicU64::new(0);

#[derive(Clone, Debug)]
pub(crate) struct Client {
    program: Program,
    connection: HttpConnection,
    bearer: HeaderValue,
}

impl Client {
    pub(crate) async fn connect(
        program: Program,
        address: &str,
        credentials: &Credentials,
    ) -> anyhow::Result<Client> {
        let stream = Box::pin(credentials.connect(address, b"http/1.1")).await?;
        let connection = Box::pin(HttpConnection::over(stream)).await?;
        Ok(Client { program, connection, bearer: credentials.bearer.parse()? })
    }

    /// Writes a value. etcd has no idempotency keys, and so ignores `once`.
    pub(crate) async fn put(&self, key: &str, value: &[u8], once: bool) -> anyhow::Result<()> {
        let (request, body) = if self.program == Program::Etcd {
            let [key, value] = [key.as_bytes(), value].map(|it| BASE64_STANDARD.encode(it));
            (Request::post("/v3/kv/put"), format!(r#"{{"key":"{key}","value":"{value}"}}"#))
        } else {
            let (mut request, value) = (Request::post("/v1/commands"), str::from_utf8(value)?);
            if once {
                let number = NEXT_IDEMPOTENCY_KEY.fetch_add(1, Ordering::Relaxed);
                request = request.header("idempotency-key", number);
            }
            (request, format!(r#"{{"Put":{{"key":"{key}","value":"{value}"}}}}"#))
        };
        self.send(request, body).await.map(drop)
    }

    /// Reads a value linearizably, which is the default of both gateways.
    pub(crate) async fn get(&self, key: &str) -> anyhow::Result<Option<Bytes>> {
        let is_etcd = self.program == Program::Etcd;
        let (route, body, field) = if is_etcd {
            let key = BASE64_STANDARD.encode(key);
            ("/v3/kv/range", format!(r#"{{"key":"{key}"}}"#), "/kvs/0/value")
        } else {
            ("/v1/queries", format!(r#"{{"Get":"{key}"}}"#), "/value/Value")
        };
        let reply: Value = serde_json::from_slice(&self.send(Request::post(route), body).await?)?;

        let Some(text) = reply.pointer(field).and_then(Value::as_str) else { return Ok(None) };
        let value = if is_etcd { BASE64_STANDARD.decode(text)? } else { text.into() };
        Ok(Some(value.into()))
    }

    /// Requests the status of a hosted member.
    pub(crate) async fn status(&self) -> anyhow::Result<Status> {
        Ok(serde_json::from_slice(&self.send(Request::get("/status"), String::new()).await?)?)
    }

    /// Has a hosted member write a snapshot, and waits for it.
    pub(crate) async fn snapshot(&self) -> anyhow::Result<()> {
        self.send(Request::post("/snapshot"), String::new()).await.map(drop)
    }

    /// Returns the number of snapshots that a hosted member has written since its start.
    pub(crate) async fn snapshots_written(&self) -> anyhow::Result<u64> {
        let page = self.send(Request::get("/metrics"), String::new()).await?;
        Ok(metric(str::from_utf8(&page)?, "raft_snapshot_build_seconds_count")? as u64)
    }

    async fn send(&self, mut request: request::Builder, body: String) -> anyhow::Result<Bytes> {
        // etcd knows its callers by their certificate.
        if self.program != Program::Etcd {
            request = request.header(AUTHORIZATION, self.bearer.clone());
        }
        self.connection.send(request, body).await
    }
}
