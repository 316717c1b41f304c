//! Bodies of responses, tracked until they are sent. A request is in progress until its response is
//! sent.
//!
//! A client can request a lot and read none of it. The slot of a request therefore stays with the
//! bytes of its response until they are written to the connection.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use hyper::body::{Frame, SizeHint};

use crate::http::connection::{ActiveRequest, UnsentChunk};

/// Maximum size of a chunk of a response, in bytes. A client that reads one within the idle timeout
/// of a connection is fast enough: that is half a kilobyte per second.
const MAX_CHUNK_BYTES: usize = 16 * 1024;

/// Attaches the slot of a request to its response.
pub fn track_response(response: Response, active_request: Arc<ActiveRequest>) -> Response {
    response.map(|body| Body::new(ResponseBody { body, remaining: Bytes::new(), active_request }))
}

/// Body of a response, in chunks that record when they are sent.
#[derive(Debug)]
struct ResponseBody {
    body: Body,
    /// Data that was read from the body but not returned as a chunk yet.
    remaining: Bytes,
    active_request: Arc<ActiveRequest>,
}

impl hyper::body::Body for ResponseBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        while self.remaining.is_empty() {
            match ready!(Pin::new(&mut self.body).poll_frame(context)) {
                Some(Ok(frame)) => match frame.into_data() {
                    Ok(data) => self.remaining = data,
                    Err(trailers) => return Poll::Ready(Some(Ok(trailers))),
                },
                end => return Poll::Ready(end),
            }
        }
        let length = self.remaining.len().min(MAX_CHUNK_BYTES);
        let bytes = self.remaining.split_to(length);
        let chunk = ResponseChunk {
            bytes,
            _unsent: self.active_request.track_chunk(),
            _active_request: Arc::clone(&self.active_request),
        };
        Poll::Ready(Some(Ok(Frame::data(Bytes::from_owner(chunk)))))
    }

    fn is_end_stream(&self) -> bool {
        self.remaining.is_empty() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let (remaining, body) = (self.remaining.len() as u64, self.body.size_hint());
        let mut hint = SizeHint::new();
        hint.set_lower(body.lower() + remaining);
        if let Some(upper) = body.upper() {
            hint.set_upper(upper + remaining);
        }
        hint
    }
}

/// Chunk of a response. Dropping it after it is sent releases its guards.
struct ResponseChunk {
    bytes: Bytes,
    _unsent: UnsentChunk,
    _active_request: Arc<ActiveRequest>,
}

impl AsRef<[u8]> for ResponseChunk {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}
