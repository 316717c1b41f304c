//! A caller's connection to an HTTP API that takes JSON.

use std::sync::Arc;

use anyhow::ensure;
use bytes::Bytes;
use http::header::{CONTENT_TYPE, HOST};
use http::request;
use http_body_util::{BodyExt as _, Full};
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::Mutex;

/// One HTTP/1.1 connection. Its clones take turns on it.
#[derive(Clone, Debug)]
pub struct HttpConnection(Arc<Mutex<SendRequest<Full<Bytes>>>>);

impl HttpConnection {
    /// Begins to speak HTTP over an open stream. Fails if that is already broken.
    pub async fn over(
        stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    ) -> anyhow::Result<HttpConnection> {
        let (sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        // The task ends with the last clone. Its errors are reported by the requests.
        tokio::spawn(connection);
        Ok(HttpConnection(Arc::new(Mutex::new(sender))))
    }

    /// Sends a request, and returns the body of its response. Fails unless that is a success.
    pub async fn send(&self, request: request::Builder, json: String) -> anyhow::Result<Bytes> {
        let request = request.header(HOST, "localhost").header(CONTENT_TYPE, "application/json");
        let request = request.body(Full::new(Bytes::from(json)))?;

        let mut sender = self.0.lock().await;
        sender.ready().await?;
        let (head, body) = sender.send_request(request).await?.into_parts();
        let body = body.collect().await?.to_bytes();
        ensure!(head.status.is_success(), "{}: {}", head.status, String::from_utf8_lossy(&body));
        Ok(body)
    }
}
