//! Connection between members, with or without TLS, that closes when its node stops.

use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::{fmt, io};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_util::sync::WaitForCancellationFutureOwned;
use tokio_util::task::task_tracker::TaskTrackerToken;
use tonic::transport::server::Connected;

use crate::runtime::tasks::TaskSet;
use crate::transport::AnyConnection;

/// The other end of an accepted connection. The default has the fewest rights.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Remote {
    /// Its address; `None` if unknown.
    pub(crate) address: Option<SocketAddr>,
    /// Whether it has shown a member's certificate. Without TLS, every caller has these rights.
    pub(crate) has_member_rights: bool,
}

/// A connection. Once its node has stopped, every operation fails and pending ones are woken.
pub(crate) struct Socket {
    stream: AnyConnection,
    remote: Remote,
    ended: Pin<Box<WaitForCancellationFutureOwned>>,
    _alive: TaskTrackerToken,
}

impl Socket {
    /// Ties a stream to the tasks of a node.
    pub(crate) fn new(stream: AnyConnection, remote: Remote, tasks: &TaskSet) -> Socket {
        let ended = Box::pin(tasks.ended().clone().cancelled_owned());
        Socket { stream, remote, ended, _alive: tasks.token() }
    }

    fn check(&mut self, context: &mut Context<'_>) -> io::Result<()> {
        match self.ended.as_mut().poll(context) {
            Poll::Ready(()) => Err(io::ErrorKind::ConnectionAborted.into()),
            Poll::Pending => Ok(()),
        }
    }
}

impl fmt::Debug for Socket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Socket").field("remote", &self.remote).finish_non_exhaustive()
    }
}

impl AsyncRead for Socket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        to: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check(context)?;
        Pin::new(&mut self.stream).poll_read(context, to)
    }
}

impl AsyncWrite for Socket {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        from: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.check(context)?;
        Pin::new(&mut self.stream).poll_write(context, from)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        from: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.check(context)?;
        Pin::new(&mut self.stream).poll_write_vectored(context, from)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.check(context)?;
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.check(context)?;
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

impl Connected for Socket {
    type ConnectInfo = Remote;

    fn connect_info(&self) -> Remote {
        self.remote
    }
}
