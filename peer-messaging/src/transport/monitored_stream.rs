//! Stream wrapper that detects when the other end is gone.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_util::sync::CancellationToken;

/// Flag that is set when the stream of a [`MonitoredStream`] has ended, and its count of bytes.
#[derive(Debug, Clone, Default)]
pub(crate) struct Liveness(CancellationToken, Arc<AtomicUsize>);

/// Stream that forwards all data and detects its end.
#[derive(Debug)]
pub(crate) struct MonitoredStream<S> {
    stream: S,
    liveness: Liveness,
}

impl Liveness {
    /// Returns `true` if the other end has closed, reading has failed, or the stream was dropped.
    pub(crate) fn has_ended(&self) -> bool {
        self.0.is_cancelled()
    }

    /// Waits until the stream has ended.
    pub(crate) async fn ended(&self) {
        self.0.cancelled().await;
    }

    /// Returns the number of bytes that were read so far. It may wrap around.
    pub(crate) fn received(&self) -> usize {
        self.1.load(Ordering::Relaxed)
    }

    fn end(&self) {
        self.0.cancel();
    }
}

impl PartialEq for Liveness {
    /// Returns `true` if both belong to the same stream.
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.1, &other.1)
    }
}

impl<S> MonitoredStream<S> {
    pub(crate) fn new(stream: S, liveness: Liveness) -> Self {
        Self { stream, liveness }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for MonitoredStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let read = ready!(Pin::new(&mut self.stream).poll_read(context, buffer));
        self.liveness.1.fetch_add(buffer.filled().len() - before, Ordering::Relaxed);
        if read.is_err() || (buffer.filled().len() == before && buffer.remaining() > 0) {
            self.liveness.end();
        }
        Poll::Ready(read)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for MonitoredStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}

impl<S> Drop for MonitoredStream<S> {
    /// Sets the flag, because the connection no longer uses the stream.
    fn drop(&mut self) {
        self.liveness.end();
    }
}
