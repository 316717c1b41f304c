//! Loads a snapshot while it arrives, by following its file.
//!
//! The loader neither holds the transfer up nor needs a buffer. A resumed transfer is loaded from
//! the start of the file. After any failure here, the snapshot is restored in the usual way.

use std::io::{self, BufReader, Read};
use std::sync::mpsc::{self, TryRecvError};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use raft_core_base::disk::threads;
use telegraph_proto::raft::SnapshotMeta;
use tokio::sync::{Semaphore, oneshot};

use crate::runtime::blocking::is_simulated;
use crate::state_machine::{LoadedSnapshot, MachineError, SnapshotLoader};
use crate::storage::snapshot::file::damaged;

/// Request for the result of a load.
type Claim = oneshot::Sender<Option<LoadedSnapshot>>;

/// The load of a node, if it has one; cheap to clone.
#[derive(Clone)]
pub(crate) struct Preload {
    current: Arc<Mutex<Option<Load>>>,
    /// Taken until a loader has ended, and its result is used or dropped.
    turn: Arc<Semaphore>,
}

/// Dropping it ends the loader at its next read.
struct Load {
    meta: SnapshotMeta,
    lengths: mpsc::Sender<u64>,
    claim: oneshot::Sender<Claim>,
}

/// The transfer's end of a load. Dropping it gives up a load that has not been claimed.
pub(crate) struct Feed(Preload);

impl Preload {
    pub(crate) fn new() -> Preload {
        Preload { current: Arc::default(), turn: Arc::new(Semaphore::new(1)) }
    }

    /// Begins to load `body`, as far as the feed reports it. The last feed must have been dropped.
    pub(crate) fn start(
        &self,
        loader: impl Future<Output = Option<SnapshotLoader>> + Send + 'static,
        meta: SnapshotMeta,
        body: impl Read + Send + 'static,
    ) -> Feed {
        let ((lengths, reported), (claim, claimed)) =
            (mpsc::channel(), oneshot::channel::<Claim>());
        let (sessions, checksum) = (meta.session_bytes, meta.checksum);
        let body =
            Arriving { body, reported, arrived: 0, offset: 0, checksum: 0 }.take(meta.length);
        *self.current() = Some(Load { meta, lengths, claim });
        let (turn, node) = (Arc::clone(&self.turn), tracing::Span::current());
        tokio::spawn(async move {
            let turn = turn.acquire_owned().await.ok()?;
            let loader = loader.await?;
            let work = move || -> Option<LoadedSnapshot> {
                let loaded = load(loader, body, sessions, checksum);
                let loaded =
                    loaded.inspect_err(|error| tracing::debug!(%error, "snapshot preload failed"));
                // One value, so that its parts are dropped in this order.
                let held = Box::new((loaded.ok()?, turn));
                Some(Box::new(move |records| {
                    let (install, _turn) = *held;
                    install(records)
                }))
            };
            if is_simulated() {
                // The only thread cannot wait for the file.
                return claimed.await.ok()?.send(work()).ok();
            }
            let loading = threads::spawn("raft-load", move || {
                let loaded = node.in_scope(work);
                claimed.blocking_recv().ok()?.send(loaded).ok()
            });
            loading.map(drop).ok()
        });
        Feed(self.clone())
    }

    /// Waits for the load of a snapshot that has arrived. Its checksum is then verified.
    pub(crate) async fn take(&self, meta: &SnapshotMeta) -> Option<LoadedSnapshot> {
        let load = self.current().take_if(|load| load.meta == *meta)?;
        let (claim, loaded) = oneshot::channel();
        let _ = load.lengths.send(meta.length);
        load.claim.send(claim).ok()?;
        loaded.await.ok()?
    }

    /// Gives up the load and all later ones, and waits until it has ended.
    pub(crate) async fn close(&self) {
        // Queued first, so that no load that starts meanwhile gets a turn.
        let give_up = async { drop(self.current().take()) };
        let _turn = tokio::join!(biased; self.turn.acquire(), give_up);
        self.turn.close();
    }

    fn current(&self) -> MutexGuard<'_, Option<Load>> {
        self.current.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Feed {
    /// Reports the number of bytes of the body that are in the file.
    pub(crate) fn report(&self, length: u64) {
        let _ = self.0.current().as_ref().map(|load| load.lengths.send(length));
    }
}

impl Drop for Feed {
    fn drop(&mut self) {
        self.0.current().take();
    }
}

fn load(
    loader: SnapshotLoader,
    body: io::Take<Arriving<impl Read>>,
    session_bytes: u64,
    checksum: u32,
) -> Result<LoadedSnapshot, MachineError> {
    let mut body = BufReader::new(body);
    io::copy(&mut body.by_ref().take(session_bytes), &mut io::sink())?;
    let loaded = loader(&mut body)?;
    io::copy(&mut body, &mut io::sink())?;
    let body = body.into_inner();
    match body.limit() == 0 && body.get_ref().checksum == checksum {
        true => Ok(loaded),
        false => Err(damaged("its checksum does not match its header").into()),
    }
}

/// Reader that waits for the bytes of a file, and sums them up.
struct Arriving<R> {
    body: R,
    reported: mpsc::Receiver<u64>,
    arrived: u64,
    offset: u64,
    checksum: u32,
}

impl<R: Read> Read for Arriving<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        loop {
            self.arrived = match self.reported.try_recv() {
                Ok(length) => length,
                Err(TryRecvError::Empty) if self.offset < self.arrived => break,
                Err(_) => {
                    self.reported.recv().map_err(|_| io::Error::other("the transfer ended"))?
                }
            };
        }
        let read = self.body.by_ref().take(self.arrived - self.offset).read(into)?;
        self.checksum = crc32c::crc32c_append(self.checksum, &into[..read]);
        self.offset += read as u64;
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

    use super::*;

    fn meta() -> SnapshotMeta {
        let checksum = crc32c::crc32c(b"--abc");
        SnapshotMeta { length: 5, session_bytes: 2, checksum, ..SnapshotMeta::default() }
    }

    /// Starts a loader that passes its bytes on. The channel closes when nothing is left of it.
    fn start(preload: &Preload, file: &'static [u8]) -> (Feed, UnboundedReceiver<u8>) {
        let (seen, bytes) = unbounded_channel();
        let loader: SnapshotLoader = Box::new(move |from| {
            for byte in BufReader::new(from).bytes() {
                seen.send(byte?).unwrap();
            }
            Ok(Box::new(move |_| seen.send(b'!').map_err(MachineError::new)))
        });
        (preload.start(async { Some(loader) }, meta(), file), bytes)
    }

    #[tokio::test]
    async fn the_loader_follows_the_transfer_and_begins_anew_with_the_next() {
        let preload = Preload::new();
        let (feed, mut bytes) = start(&preload, b"--abc");
        feed.report(3);
        assert_eq!(bytes.recv().await, Some(b'a'));
        drop(feed);
        assert_eq!(bytes.recv().await, None);
        let (_feed, mut bytes) = start(&preload, b"--abc");
        assert!(preload.take(&SnapshotMeta::default()).await.is_none());
        preload.take(&meta()).await.unwrap()(&[]).unwrap();
        assert_eq!(Vec::from_iter(std::iter::from_fn(|| bytes.try_recv().ok())), b"abc!");
    }

    #[tokio::test]
    async fn a_damaged_or_short_file_is_not_used() {
        for file in [&b"--abd"[..], b"-+abc", b"--ab"] {
            let preload = Preload::new();
            let _running = start(&preload, file);
            assert!(preload.take(&meta()).await.is_none());
        }
    }

    #[tokio::test]
    async fn closing_waits_until_a_loader_or_its_result_is_gone() {
        for arrived in [3, 5] {
            let preload = Preload::new();
            let (feed, mut bytes) = start(&preload, b"--abc");
            feed.report(arrived);
            bytes.recv().await.unwrap();
            preload.close().await;
            assert!(bytes.is_closed());
        }
    }
}
