//! Taps on the members' connections, which repeat them and see that resets break them.
//!
//! A stream never delivers a packet twice, so whole connections are repeated: their votes, entries,
//! snapshots and proposals arrive again, possibly terms and restarts later.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::future::BoxFuture;
use raft_core::internal::testing::{Acceptor, AnyConnection, Transport};
use raft_core::membership::NodeId;
use raft_core::testing::Random;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _, ReadBuf, copy, sink, split};
use tokio::time::sleep;

/// Number of writes that are recorded of a connection.
const WRITES_MAX: usize = 100;

/// Pause after each repeated write, in which the recipient acts on it.
const PAUSE: Duration = Duration::from_millis(3);

/// Connections that members have opened; clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Recordings(Arc<Mutex<Vec<Recording>>>);

#[derive(Clone, Debug)]
struct Recording {
    from: Arc<dyn Transport>,
    to: String,
    writes: Vec<Vec<u8>>,
    caller: NodeId,
    is_open: bool,
    is_reset: bool,
}

impl Recordings {
    /// Returns a transport whose outgoing connections are recorded.
    pub(crate) fn tap(&self, caller: NodeId, transport: Arc<dyn Transport>) -> Arc<dyn Transport> {
        Arc::new(Tap { caller, transport, recordings: self.clone() })
    }

    /// Demands that the open connections from one host to another carry no more data. Returns
    /// their number.
    pub(crate) fn expect_reset(&self, from: NodeId, to: NodeId) -> u64 {
        let (host, mut count) = (format!("node-{to}:"), 0);
        for one in self.all().iter_mut() {
            if one.is_open && one.caller == from && one.to.starts_with(&host) {
                one.is_reset = true;
                count += 1;
            }
        }
        count
    }

    /// Repeats a random connection in the background.
    pub(crate) fn repeat_one(&self, random: &mut Random) {
        let all = self.all();
        if let Some(one) = all.get(random.below(all.len() as u64) as usize) {
            tokio::spawn(one.clone().repeat());
        }
    }

    fn all(&self) -> MutexGuard<'_, Vec<Recording>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Recording {
    async fn repeat(self) -> io::Result<()> {
        let (mut replies, mut calls) = split(self.from.connect(&self.to).await?);
        tokio::spawn(async move { copy(&mut replies, &mut sink()).await });
        for bytes in self.writes {
            calls.write_all(&bytes).await?;
            sleep(PAUSE).await;
        }
        calls.shutdown().await
    }
}

#[derive(Debug)]
struct Tap {
    caller: NodeId,
    transport: Arc<dyn Transport>,
    recordings: Recordings,
}

impl Transport for Tap {
    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<AnyConnection>> {
        let (from, to) = (Arc::clone(&self.transport), address.to_owned());
        let (caller, recordings) = (self.caller, self.recordings.clone());
        Box::pin(async move {
            let connection = from.connect(&to).await?;
            let number = recordings.all().len();
            let one =
                Recording { from, to, writes: Vec::new(), caller, is_open: true, is_reset: false };
            recordings.all().push(one);
            Ok(Box::new(Tapped { connection, recordings, number }) as AnyConnection)
        })
    }

    fn listen(&self, address: SocketAddr) -> BoxFuture<'static, io::Result<Box<dyn Acceptor>>> {
        self.transport.listen(address)
    }
}

struct Tapped {
    connection: AnyConnection,
    recordings: Recordings,
    number: usize,
}

impl Tapped {
    /// Passes on the result of a read or write, which must be an error after a reset.
    fn check<T>(&self, result: Poll<io::Result<T>>) -> Poll<io::Result<T>> {
        let Recording { caller, to, is_reset, .. } = &self.recordings.all()[self.number];
        let has_failed = matches!(result, Poll::Ready(Err(_)));
        assert!(has_failed || !is_reset, "a connection of {caller} to {to} outlives its reset");
        result
    }
}

impl Drop for Tapped {
    fn drop(&mut self) {
        self.recordings.all()[self.number].is_open = false;
    }
}

impl AsyncRead for Tapped {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        to: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let result = Pin::new(&mut self.connection).poll_read(context, to);
        self.check(result)
    }
}

impl AsyncWrite for Tapped {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        from: &[u8],
    ) -> Poll<io::Result<usize>> {
        let result = Pin::new(&mut self.connection).poll_write(context, from);
        let written = ready!(self.check(result))?;
        let writes = &mut self.recordings.all()[self.number].writes;
        if writes.len() < WRITES_MAX {
            writes.push(from[..written].to_vec());
        }
        Poll::Ready(Ok(written))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_shutdown(context)
    }
}
