//! Ends a connection on which nothing arrives any more.
//!
//! HTTP/2 pings an idle peer. Its own timeout would also end a busy connection whose ping waits
//! behind much data. Here, any byte from the peer counts as an answer, also a receipt.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep};

use crate::rpc::receipts::Receipts;

/// Timeout that HTTP/2 is given for a ping, because it cannot be switched off.
pub const PING_TIMEOUT: Duration = Duration::from_secs(24 * 3600);

/// Maximum number of bytes that are read while a write waits: the receipts of twenty minutes.
const READ_AHEAD_BYTES: usize = 64 << 10;

/// Patience with a silent peer.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Keepalive {
    /// Silence after which HTTP/2 sends a ping.
    pub interval: Duration,
    /// Further silence after which the connection fails.
    pub timeout: Duration,
}

impl Keepalive {
    /// Patience of a caller. A dead connection must not hold up data that a new one would deliver.
    pub const CALLER: Keepalive =
        Keepalive { interval: Duration::from_secs(2), timeout: Duration::from_secs(3) };

    /// Patience of a server, which only frees the place of a caller whose host is gone. Clients may
    /// be seconds away.
    pub const SERVER: Keepalive =
        Keepalive { interval: Duration::from_secs(20), timeout: Duration::from_secs(10) };

    /// Creates the patience of a ping after `interval`, and a failure after a further `timeout`.
    #[must_use]
    pub fn new(interval: Duration, timeout: Duration) -> Keepalive {
        Keepalive { interval, timeout }
    }

    /// Makes a connection for HTTP/2 fail when its peer is silent for too long.
    pub fn watch<S: AsyncRead + AsyncWrite + Unpin>(
        self,
        stream: S,
        receipts: Receipts,
    ) -> impl AsyncRead + AsyncWrite + Unpin {
        Watched {
            stream,
            keepalive: self,
            last_read: Instant::now(),
            check: Box::pin(sleep(self.interval)),
            is_pinged: false,
            read_ahead: BytesMut::new(),
            receipts,
            receipt: &[],
        }
    }
}

struct Watched<S> {
    stream: S,
    keepalive: Keepalive,
    last_read: Instant,
    check: Pin<Box<Sleep>>,
    is_pinged: bool,
    read_ahead: BytesMut,
    receipts: Receipts,
    /// Unwritten rest of a receipt, which precedes all other bytes.
    receipt: &'static [u8],
}

impl<S: AsyncRead + AsyncWrite + Unpin> Watched<S> {
    /// Fails once the peer is silent for too long; never succeeds.
    fn poll_silence<T>(&mut self, context: &mut Context<'_>) -> Poll<io::Result<T>> {
        loop {
            ready!(self.check.as_mut().poll(context));
            if self.is_pinged {
                let why = "keepalive timeout on the connection";
                return Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, why)));
            }
            let (now, ping_at) = (Instant::now(), self.last_read + self.keepalive.interval);
            self.is_pinged = now >= ping_at;
            // Counted from now, because a process that was paused has sent no ping yet.
            let next = if self.is_pinged { now + self.keepalive.timeout } else { ping_at };
            self.check.as_mut().reset(next);
        }
    }

    fn poll_peer(
        &mut self,
        context: &mut Context<'_>,
        to: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = to.filled().len();
        if Pin::new(&mut self.stream).poll_read(context, to)?.is_pending() {
            return self.poll_silence(context);
        }
        if to.filled().len() > before {
            self.receipts.record_read(&to.filled()[before..]);
            self.last_read = Instant::now();
            if std::mem::take(&mut self.is_pinged) {
                self.check.as_mut().reset(self.last_read + self.keepalive.interval);
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Runs an operation on the writing side. While that waits, this listens to the peer, because
    /// HTTP/2 stops reading when it cannot write a ping.
    fn poll_output<T>(
        &mut self,
        context: &mut Context<'_>,
        output: impl FnOnce(Pin<&mut S>, &mut Context<'_>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if self.poll_receipt(context)?.is_ready()
            && let Poll::Ready(done) = output(Pin::new(&mut self.stream), context)
        {
            return Poll::Ready(done);
        }
        if self.read_ahead.len() < READ_AHEAD_BYTES {
            let mut room = [0; 1024];
            let mut read = ReadBuf::new(&mut room);
            ready!(self.poll_peer(context, &mut read))?;
            if !read.filled().is_empty() {
                self.read_ahead.extend_from_slice(read.filled());
                context.waker().wake_by_ref();
            }
        }
        self.poll_silence(context)
    }

    fn poll_receipt(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.receipt.is_empty() {
            match ready!(Pin::new(&mut self.stream).poll_write(context, self.receipt))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => self.receipt = &self.receipt[written..],
            }
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Watched<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        to: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.read_ahead.is_empty() {
            return self.poll_peer(context, to);
        }
        let length = self.read_ahead.len().min(to.remaining());
        to.put_slice(&self.read_ahead.split_to(length));
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Watched<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        from: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(from)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        from: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let write = self.poll_output(context, |to, context| to.poll_write_vectored(context, from));
        let written = ready!(write)?;
        let mut left = written;
        for slice in from {
            let part = &slice[..left.min(slice.len())];
            self.receipts.record_written(part);
            left -= part.len();
        }
        Poll::Ready(Ok(written))
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    /// Also writes a receipt that is due. HTTP/2 flushes each time it has read all there is.
    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if this.receipt.is_empty() {
            this.receipt = this.receipts.take_due(this.last_read);
        }
        this.poll_output(context, AsyncWrite::poll_flush)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_output(context, AsyncWrite::poll_shutdown)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncWriteExt as _, duplex};

    use super::*;
    use crate::rpc::receipts::ReceiptCount;

    #[tokio::test(start_paused = true)]
    async fn a_waiting_write_fails_only_once_the_peer_is_silent() {
        let (near, mut far) = duplex(64);
        let mut near = Keepalive::CALLER.watch(near, Receipts::of_caller(ReceiptCount::default()));
        let began = Instant::now();
        let write = async { (near.write_all(&[0; 128]).await, began.elapsed()) };
        let answer = async {
            for _ in 0..15 {
                sleep(Duration::from_secs(4)).await;
                far.write_all(&[0]).await.unwrap();
            }
        };
        let ((written, took), ()) = tokio::join!(write, answer);
        assert_eq!(written.unwrap_err().kind(), io::ErrorKind::TimedOut);
        assert_eq!(took.as_secs(), 65);
    }
}
