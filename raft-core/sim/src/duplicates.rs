//! Duplicated calls. A stream never delivers a packet twice, so whole connections are repeated:
//! their votes, entries, snapshots and proposals arrive again, possibly terms and restarts later.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::future::BoxFuture;
use raft_core::testing::{Acceptor, AnyConnection, Random, Transport};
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
}

impl Recordings {
    /// Returns a transport whose outgoing connections are recorded.
    pub(crate) fn tap(&self, transport: Arc<dyn Transport>) -> Arc<dyn Transport> {
        Arc::new(Tap { transport, recordings: self.clone() })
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
    transport: Arc<dyn Transport>,
    recordings: Recordings,
}

impl Transport for Tap {
    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<AnyConnection>> {
        let (from, to) = (Arc::clone(&self.transport), address.to_owned());
        let recordings = self.recordings.clone();
        Box::pin(async move {
            let connection = from.connect(&to).await?;
            let number = recordings.all().len();
            recordings.all().push(Recording { from, to, writes: Vec::new() });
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

impl AsyncRead for Tapped {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        to: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.connection).poll_read(context, to)
    }
}

impl AsyncWrite for Tapped {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        from: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.connection).poll_write(context, from))?;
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
