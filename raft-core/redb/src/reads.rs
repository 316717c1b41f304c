//! Runs reads of the tables on blocking threads, a limited number at a time.

use std::panic::resume_unwind;
use std::sync::Arc;
use std::time::Duration;

use raft_core::error::{MachineError, ReadError, StopReason};
use raft_core::{Answer, Position};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::machine::RedbMachine;
use crate::reader::Reader;

/// Maximum number of reads that run at a time. The engine needs tokio's blocking threads too.
const READS: usize = 32;

/// Error of reading the tables.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TableReadError {
    /// The read did not begin in time, or the node has stopped.
    #[error(transparent)]
    Node(#[from] ReadError),
    /// The closure failed, or the file cannot be read. This does not stop the node.
    #[error(transparent)]
    Tables(#[from] MachineError),
}

pub(crate) struct Reads<M> {
    pub(crate) reader: Reader<M>,
    turns: Arc<Semaphore>,
}

impl<M: RedbMachine> Reads<M> {
    pub(crate) fn new(reader: Reader<M>) -> Reads<M> {
        Reads { reader, turns: Semaphore::new(READS).into() }
    }

    /// Runs `look` once the tables have `reached` the wanted level.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        reached: impl Future<Output = Result<Position, ReadError>>,
        stopped: impl Future<Output = StopReason>,
        timeout: Duration,
        look: impl FnOnce(&M) -> Result<T, MachineError> + Send + 'static,
    ) -> Result<Answer<T>, TableReadError> {
        let began = Instant::now();
        let at_least = reached.await?;
        let turn = Arc::clone(&self.turns).acquire_owned();
        let turn = tokio::time::timeout(timeout.saturating_sub(began.elapsed()), turn).await;
        let (turn, reader) = (turn.map_err(|_| ReadError::Timeout)?, self.reader.clone());
        let read = tokio::task::spawn_blocking(move || {
            let _turn = turn;
            reader.read(look)
        });
        let seen = read.await.unwrap_or_else(|error| match error.try_into_panic() {
            Ok(panic) => resume_unwind(panic),
            Err(cancelled) => Err(MachineError::new(cancelled)),
        });
        match seen {
            Ok(seen) => Ok(Answer { position: seen.position.max(at_least), ..seen }),
            Err(error) if self.reader.is_open() => Err(error.into()),
            Err(_) => Err(ReadError::Stopped(stopped.await).into()),
        }
    }
}
