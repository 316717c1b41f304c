//! Carries a backup from a running node to the operator's command. Only the node can read its log
//! while that changes, and only the command may have access to the destination.

use std::io::{self, Cursor, Read, Write};
use std::time::Duration;

use futures_util::stream::{self, BoxStream, StreamExt as _};
use raft_core::Node;
use raft_core::error::ReadError;
use telegraph_proto::admin::{BackupChunk, ReadBackupRequest};
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use crate::program::Program;

/// Largest chunk. A paced reader sleeps after each.
const CHUNK_BYTES: usize = 256 << 10;

/// The reply to `ReadBackup`.
pub type Chunks = BoxStream<'static, Result<BackupChunk, Status>>;

/// Begins a backup, and returns its chunks. `timeout` limits the wait for a quorum.
pub async fn send(
    node: &Node,
    program: Program,
    request: ReadBackupRequest,
    timeout: Duration,
    audit_id: String,
) -> Result<Chunks, Status> {
    let backup = if request.wants_image {
        Box::pin(node.begin_fresh_backup(timeout)).await
    } else {
        Box::pin(node.begin_backup(timeout)).await
    };
    let backup = backup.map_err(refused)?;
    let why_no_image = backup.why_no_image().map(String::from);
    // The head of the backup tells of a fence.
    let unconfirmed = backup.unconfirmed().filter(|why| !matches!(why, ReadError::Fenced));
    let warning = unconfirmed.map(|_| without_leader(program));
    let estimated_bytes = backup.estimated_bytes();
    let audit_id = Some(audit_id);
    let first = BackupChunk { data: Vec::new(), estimated_bytes, warning, audit_id, why_no_image };
    // One chunk is prepared while the last is sent.
    let (chunks, outbox) = mpsc::channel(1);
    spawn_blocking(move || {
        if let Err(error) = backup.write_to(&mut Outgoing(&chunks)) {
            // This fails if the command has ended.
            let _ = chunks.blocking_send(Err(refused(error)));
        }
    });
    Ok(stream::iter([Ok(first)]).chain(ReceiverStream::new(outbox)).boxed())
}

/// Returns the warning about a backup that no quorum has confirmed.
pub(super) fn without_leader(Program { noun, .. }: Program) -> String {
    format!("no leader answers this {noun}: the backup may lack the latest changes")
}

fn refused(error: impl ToString) -> Status {
    Status::failed_precondition(error.to_string())
}

struct Outgoing<'a>(&'a mpsc::Sender<Result<BackupChunk, Status>>);

impl Write for Outgoing<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let length = bytes.len().min(CHUNK_BYTES);
        let chunk = BackupChunk { data: bytes[..length].to_vec(), ..BackupChunk::default() };
        self.0.blocking_send(Ok(chunk)).map_err(|_| io::ErrorKind::BrokenPipe)?;
        Ok(length)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Reads the data of the chunks, on one of the runtime's blocking threads.
pub(super) struct Incoming<P> {
    chunks: Streaming<BackupChunk>,
    unread: Cursor<Vec<u8>>,
    received_bytes: u64,
    estimated_bytes: u64,
    /// Gets the received and the total bytes, which are equal only at the end.
    progress: P,
}

impl<P> Incoming<P> {
    pub(super) fn new(chunks: Streaming<BackupChunk>, estimated_bytes: u64, progress: P) -> Self {
        Incoming { chunks, unread: Cursor::default(), received_bytes: 0, estimated_bytes, progress }
    }
}

impl<P: FnMut(u64, u64)> Read for Incoming<P> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        while self.unread.position() == self.unread.get_ref().len() as u64 {
            let next = Handle::current().block_on(self.chunks.message()).map_err(|status| {
                io::Error::other(format!("the backup was interrupted: {}", status.message()))
            })?;
            let Some(chunk) = next else {
                (self.progress)(self.received_bytes, self.received_bytes);
                return Ok(0);
            };
            self.received_bytes += chunk.data.len() as u64;
            (self.progress)(self.received_bytes, self.estimated_bytes.max(self.received_bytes + 1));
            self.unread = Cursor::new(chunk.data);
        }
        self.unread.read(to)
    }
}
