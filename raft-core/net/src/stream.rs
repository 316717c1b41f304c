//! A connection with a slot. It ends when it is evicted, or when the peer accepts no data.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Sleep, sleep};
use tokio_util::sync::WaitForCancellationFutureOwned;

use crate::admission::Slot;

/// Maximum time for which the peer may accept no data. Any progress restarts it, and it outlasts
/// three retransmissions of TCP at a round trip of two seconds.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// A connection with a slot.
///
/// - Fails with [`ConnectionAborted`](io::ErrorKind::ConnectionAborted) once it is evicted, and
///   wakes the tasks that wait on it.
/// - Fails with [`TimedOut`](io::ErrorKind::TimedOut) if the peer accepts no data for 30 s.
#[derive(Debug)]
pub struct Admitted<S> {
    stream: S,
    slot: Arc<Slot>,
    displaced: Pin<Box<WaitForCancellationFutureOwned>>,
    /// Timer of a write that waits for the peer.
    stalled: Option<Pin<Box<Sleep>>>,
}

impl<S> Admitted<S> {
    /// Ties a connection to its slot. The slot can be shared with the connection's handler, and is
    /// freed once both have dropped it.
    pub fn new(stream: S, slot: impl Into<Arc<Slot>>) -> Admitted<S> {
        let slot = slot.into();
        let displaced = Box::pin(slot.displaced().clone().cancelled_owned());
        Admitted { stream, slot, displaced, stalled: None }
    }

    /// Slot of the connection.
    pub fn slot(&self) -> &Slot {
        &self.slot
    }

    /// Moves the connection to another slot and frees the previous one. This separates
    /// authenticated connections from unauthenticated ones.
    pub fn move_to(&mut self, slot: impl Into<Arc<Slot>>) {
        let slot = slot.into();
        self.displaced = Box::pin(slot.displaced().clone().cancelled_owned());
        self.slot = slot;
    }

    fn check(&mut self, context: &mut Context<'_>) -> io::Result<()> {
        match self.displaced.as_mut().poll(context) {
            Poll::Ready(()) => Err(io::Error::new(
                io::ErrorKind::ConnectionAborted,
                "evicted at the connection limit",
            )),
            Poll::Pending => Ok(()),
        }
    }

    /// Returns the outcome of a write, or an error if the write has waited for too long.
    fn watch<T>(
        &mut self,
        context: &mut Context<'_>,
        outcome: Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if outcome.is_ready() {
            self.stalled = None;
            return outcome;
        }
        let stalled = self.stalled.get_or_insert_with(|| Box::pin(sleep(STALL_TIMEOUT)));
        ready!(stalled.as_mut().poll(context));
        Poll::Ready(Err(io::Error::new(
            io::ErrorKind::TimedOut,
            "write timeout: the peer is not reading",
        )))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Admitted<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        to: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check(context)?;
        let before = to.filled().len();
        let outcome = ready!(Pin::new(&mut self.stream).poll_read(context, to));
        if to.filled().len() > before {
            self.slot.moved();
        }
        Poll::Ready(outcome)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Admitted<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        from: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.check(context)?;
        let outcome = Pin::new(&mut self.stream).poll_write(context, from);
        self.watch(context, outcome)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        from: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.check(context)?;
        let outcome = Pin::new(&mut self.stream).poll_write_vectored(context, from);
        self.watch(context, outcome)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.check(context)?;
        let outcome = Pin::new(&mut self.stream).poll_flush(context);
        self.watch(context, outcome)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.check(context)?;
        let outcome = Pin::new(&mut self.stream).poll_shutdown(context);
        self.watch(context, outcome)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

    use super::*;
    use crate::{Admission, Limits};

    #[tokio::test(start_paused = true)]
    async fn whoever_has_to_give_way_is_woken_and_frees_nobodys_place() {
        let admission = Admission::new(Limits::of(1));
        let address = "192.0.2.1".parse().unwrap();
        let (ours, _theirs) = duplex(64);
        let mut first = Admitted::new(ours, admission.admit(address).unwrap());
        let waiting = tokio::spawn(async move { first.read_u8().await });
        tokio::task::yield_now().await;
        let _second = admission.admit(address).unwrap();
        let ended = waiting.await.unwrap().unwrap_err();
        assert_eq!(ended.kind(), io::ErrorKind::ConnectionAborted);
        assert_eq!(admission.counts().taken, 1);
    }

    #[tokio::test(start_paused = true)]
    async fn whoever_moves_frees_one_place_and_gives_way_at_the_other() {
        let (door, hall) = (Admission::new(Limits::of(1)), Admission::new(Limits::of(1)));
        let address = "192.0.2.1".parse().unwrap();
        let (ours, _theirs) = duplex(64);
        let mut stream = Admitted::new(ours, door.admit(address).unwrap());
        stream.move_to(hall.admit(address).unwrap());
        assert_eq!((door.counts().taken, hall.counts().taken), (0, 1));
        let _stranger = door.admit(address).unwrap();
        stream.write_all(&[7]).await.unwrap();
        let _other = hall.admit(address).unwrap();
        assert!(stream.write_all(&[7]).await.is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn what_nobody_takes_is_not_offered_for_ever() {
        let admission = Admission::new(Limits::of(1));
        let (ours, mut theirs) = duplex(4);
        let slot = admission.admit("192.0.2.1".parse().unwrap()).unwrap();
        let mut stream = Admitted::new(ours, slot);
        // A slow peer is fine, however long the transfer takes in total.
        let taker = async {
            for _ in 0..6 {
                sleep(STALL_TIMEOUT / 2).await;
                theirs.read_exact(&mut [0; 4]).await.unwrap();
            }
        };
        let (sent, ()) = tokio::join!(stream.write_all(&[7; 28]), taker);
        sent.unwrap();
        let ended = stream.write_all(&[7]).await.unwrap_err();
        assert_eq!(ended.kind(), io::ErrorKind::TimedOut);
    }
}
