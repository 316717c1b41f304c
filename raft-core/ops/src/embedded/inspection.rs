//! Shows an operator the log and the state of a node, as lines of JSON.

use std::io::{self, BufWriter, Write};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{bail, ensure};
use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream, StreamExt as _};
use raft_core::Position;
use raft_core::command::{Handle, Protocol};
use raft_core::error::SubscriptionError;
use raft_core::internal::contents::BackupContents;
use serde_json::json;
use telegraph_proto::admin::{JsonChunk, RunSqlRequest};
use telegraph_proto::diagnosis::with_causes;
use tokio::runtime::Handle as Runtime;
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tonic::Status;

use crate::embedded::json_line;

/// Size of a chunk of the output, in bytes.
const CHUNK_BYTES: usize = 64 << 10;

/// Time after which a reader that takes nothing is given up. It keeps old rows from being freed.
const READER_TIMEOUT: Duration = Duration::from_mins(5);

pub enum Subject {
    Log { after: Option<Position> },
    State { table: Option<String> },
}

/// The output. If it is incomplete, its last item is an error.
pub type Lines = BoxStream<'static, Result<JsonChunk, Status>>;

/// Reads a running node, without its types.
pub type Inspector = Arc<dyn Fn(Subject) -> Lines + Send + Sync>;

/// Runs an operator's SQL, and returns lines of JSON.
pub type RunSql =
    Arc<dyn Fn(RunSqlRequest) -> BoxFuture<'static, Result<String, SqlFailure>> + Send + Sync>;

pub struct SqlFailure {
    pub why: String,
    pub may_have_happened: bool,
}

struct Pipe(mpsc::Sender<JsonChunk>);

pub(super) fn is_write(request: &RunSqlRequest) -> bool {
    request.is_write || request.key.is_some()
}

/// Returns the commands of a backup as they were proposed, without running `apply`.
pub fn proposals<P: Protocol>(mut backup: BackupContents, after: Option<Position>) -> Lines {
    lines_of(move |to| {
        while let Some((position, entry)) = backup.next_proposal()? {
            if Some(position) <= after {
                continue;
            }
            let line = match P::decode_command(entry.version, &entry.payload) {
                Ok(command) => {
                    json_line::of_command(position, entry.time_unix_ms, command, None::<()>)
                        .unwrap_or_else(|error| unreadable(position, error))
                }
                Err(error) => unreadable(position, error),
            };
            writeln!(to, "{line}")?;
        }
        Ok(())
    })
}

/// Writes the commands that the node has applied by now.
pub fn write_log<P: Protocol>(
    handle: &Handle<P>,
    after: Option<Position>,
    to: &mut dyn Write,
) -> anyhow::Result<()> {
    let last = handle.node().applied();
    let start = after.unwrap_or_default();
    ensure!(start.index <= last.index, "this log ends at {last}, so it lacks {start}");
    let mut log = handle.subscribe(Some(start)).ending_at(last);
    let mut seeks_beginning = after.is_none();
    while last != Position::default() {
        match Runtime::current().block_on(log.next()) {
            Ok(Some(change)) => {
                let line = json_line::of_change(&change);
                writeln!(to, "{}", line.unwrap_or_else(|it| unreadable(change.position, it)))?;
                seeks_beginning = false;
            }
            Ok(None) => break,
            Err(SubscriptionError::Purged { resume_from }) if seeks_beginning => {
                log = handle.subscribe(Some(resume_from)).ending_at(last);
            }
            Err(SubscriptionError::Purged { resume_from }) => {
                bail!("a snapshot has replaced these commands; go on with --after {resume_from}")
            }
            Err(error) => return Err(error.into()),
        }
    }
    ensure!(log.position().index >= last.index, "the node has stopped before the end of the log");
    Ok(())
}

fn unreadable(position: Position, error: impl ToString) -> String {
    json!({"position": position.to_string(), "error": error.to_string()}).to_string()
}

/// Runs `write` on a blocking thread, no faster than its output is taken.
pub fn lines_of(
    write: impl FnOnce(&mut dyn Write) -> anyhow::Result<()> + Send + 'static,
) -> Lines {
    let (sender, mut chunks) = mpsc::channel(1);
    let writing = spawn_blocking(move || {
        let mut to = BufWriter::with_capacity(CHUNK_BYTES, Pipe(sender));
        write(&mut to)?;
        anyhow::Ok(to.flush()?)
    });
    let failure = stream::once(writing).filter_map(async |ended| {
        let error = ended.unwrap_or_else(|panic| Err(panic.into())).err()?;
        Some(Err(Status::failed_precondition(with_causes(error.as_ref()))))
    });
    stream::poll_fn(move |context| chunks.poll_recv(context)).map(Ok).chain(failure).boxed()
}

impl Write for Pipe {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let length = bytes.len().min(CHUNK_BYTES);
        let chunk = JsonChunk { text: bytes[..length].into() };
        let sent = Runtime::current().block_on(self.0.send_timeout(chunk, READER_TIMEOUT));
        let why = "the output was not read for five minutes, and is incomplete; write it to a file";
        sent.map(|()| length).map_err(|_| io::Error::other(why))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
