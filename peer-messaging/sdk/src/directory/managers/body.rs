//! Body of a request, with a flag that shows whether it was sent.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

use bytes::Bytes;
use http_body::{Frame, SizeHint};
use zeroize::Zeroizing;

/// JSON body of a request. It is wiped when dropped, and never printed.
#[derive(Clone)]
pub(crate) struct Body(Zeroizing<Vec<u8>>);

impl Body {
    pub(crate) fn new(json: Vec<u8>) -> Self {
        Self(Zeroizing::new(json))
    }

    /// Returns the body for an HTTP client. The flag later shows whether it was sent.
    pub(crate) fn to_http(&self, sent_flag: &SentFlag) -> reqwest::Body {
        let outgoing =
            TrackedBody { json: Some(self.0.to_vec().into()), sent_flag: sent_flag.clone() };
        reqwest::Body::wrap(outgoing)
    }
}

impl std::fmt::Debug for Body {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Body({} bytes)", self.0.len())
    }
}

/// Whether the HTTP client has taken the body in order to send it. It takes the body only once it
/// has a connection, and managers act only on a body that they have read. A body that was not taken
/// therefore had no effect.
#[derive(Debug, Clone, Default)]
pub(crate) struct SentFlag(Arc<AtomicBool>);

impl SentFlag {
    pub(crate) fn is_sent(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }
}

struct TrackedBody {
    /// `None` once the body was taken.
    json: Option<Bytes>,
    sent_flag: SentFlag,
}

impl http_body::Body for TrackedBody {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Self::Data>, Infallible>>> {
        self.sent_flag.0.store(true, Ordering::Release);
        let json = self.json.take();
        Poll::Ready(json.map(|json| Ok(Frame::data(json))))
    }

    fn is_end_stream(&self) -> bool {
        self.json.is_none()
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.json.as_ref().map_or(0, Bytes::len) as u64)
    }
}
