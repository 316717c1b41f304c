//! Packs the operations of concurrent callers into one command, which shares the cost of an entry.

#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use serde::Serialize;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use crate::answer::{Answer, ReplyError};
use crate::codec::{self, Undecodable};
use crate::error::{CommandError, ProposeError};
use crate::limits::{SESSION_REPLY_BYTES, SESSION_WINDOW};
use crate::rpc::propose::deadline;

/// Maximum number of operations in a pack. More would save little, and make all of them wait.
const PACK_OPERATIONS: usize = 256;

/// Maximum size of a pack with several operations, in bytes.
const PACK_BYTES: usize = 128 << 10;

/// Room for the framing of a pack's replies, in bytes.
const FRAMING_BYTES: usize = 8;

/// Number of operations that are queued; further callers wait.
const QUEUE: usize = 4096;

type Outcome<R> = Result<Answer<R>, CommandError>;

/// Proposes operations `O` in packs, and hands each caller its own reply `R`. Cheap to clone;
/// clones share packs.
///
/// There is no timer: a pack takes the operations that are ready, so a lone one leaves at once.
/// They share one position, one log time and, in a session, its guarantee of being applied once.
/// Concurrent operations are applied in any order.
pub struct Packer<O, R> {
    queue: mpsc::Sender<Queued<O, R>>,
    timeout: Duration,
}

struct Queued<O, R> {
    operation: O,
    bytes: usize,
    deadline: Instant,
    caller: oneshot::Sender<Outcome<R>>,
}

struct Pack<O, R> {
    operations: Vec<O>,
    deadline: Instant,
    callers: Vec<oneshot::Sender<Outcome<R>>>,
}

impl<O: Serialize + Send + Sync + 'static, R: Send + 'static> Packer<O, R> {
    /// Creates a packer for a service with its own form of a pack. `propose` sends one within the
    /// time that its oldest operation has left of `timeout`, and returns a reply for each, in
    /// order. Must be called within tokio.
    ///
    /// Use a session of `open_session`, **never a named or resumed one**: those recognise a command
    /// by its number, and the same operations do not form the same packs again.
    ///
    /// `reply_bytes` is the size of the largest encoded reply. A pack takes only as many operations
    /// as a session can keep replies for, in 2 KiB. If they are larger and the pack had to be sent
    /// again, it is still applied once, but may fail with [`ProposeError::ReplyForgotten`].
    /// If they exceed 9 MiB, all of its operations may fail with [`ProposeError::ReplyNotKept`].
    pub fn new<F>(
        reply_bytes: usize,
        timeout: Duration,
        propose: impl Fn(Arc<Vec<O>>, Duration) -> F + Send + 'static,
    ) -> Self
    where
        F: Future<Output = Result<Answer<Vec<R>>, CommandError>> + Send + 'static,
    {
        let limit = (SESSION_REPLY_BYTES - FRAMING_BYTES) / reply_bytes.max(1);
        let (queue, queued) = mpsc::channel(QUEUE);
        tokio::spawn(run(queued, limit.clamp(1, PACK_OPERATIONS), propose));
        Packer { queue, timeout }
    }

    /// Proposes an operation and waits until its pack is applied. If the call is dropped, the
    /// operation may still be applied, also after later ones.
    ///
    /// An operation that is too large, too deep, too new or unreadable fails alone, as does one
    /// whose row cannot be stored. All other errors are those
    /// of the whole pack; see [`CommandError::may_have_happened`].
    pub async fn propose(&self, operation: O) -> Result<Answer<R>, CommandError> {
        let (bytes, (caller, outcome)) = (codec::encode(&operation)?.len(), oneshot::channel());
        let deadline = deadline(self.timeout);
        let _ = self.queue.send(Queued { operation, bytes, deadline, caller }).await;
        let detail = "the task of the packer has panicked, or its runtime has ended";
        outcome.await.map_err(|_| ProposeError::Timeout { detail: detail.into() })?
    }
}

/// Sends packs until all handles, and with them all callers, are gone.
async fn run<O, R, F: Future<Output = Outcome<Vec<R>>>>(
    mut queued: mpsc::Receiver<Queued<O, R>>,
    limit: usize,
    propose: impl Fn(Arc<Vec<O>>, Duration) -> F,
) {
    let (mut ready, mut under_way) = (VecDeque::new(), FuturesUnordered::new());
    loop {
        let packs = tokio::select! {
            biased;
            Some(again) = under_way.next() => again,
            first = queued.recv(), if under_way.len() < SESSION_WINDOW as usize => {
                let Some(first) = first else { return };
                // Lets the callers run that are ready, such as those that were just answered.
                tokio::task::yield_now().await;
                ready.push_back(first);
                ready.extend(std::iter::from_fn(|| queued.try_recv().ok()).take(QUEUE));
                ready.retain(|it| !it.caller.is_closed());
                Vec::from_iter(std::iter::from_fn(|| take_pack(&mut ready, limit)))
            }
        };
        for Pack { operations, deadline, callers } in packs {
            let operations = Arc::new(operations);
            let proposed = propose(Arc::clone(&operations), deadline - Instant::now());
            under_way.push(async move { settle(proposed.await, operations, deadline, callers) });
        }
    }
}

fn take_pack<O, R>(ready: &mut VecDeque<Queued<O, R>>, limit: usize) -> Option<Pack<O, R>> {
    let Queued { mut bytes, deadline, .. } = *ready.front()?;
    let others = ready.iter().take(limit).skip(1).take_while(|next| {
        bytes += next.bytes;
        bytes <= PACK_BYTES
    });
    let last = others.count();
    let (operations, callers) = ready.drain(..=last).map(|it| (it.operation, it.caller)).unzip();
    Some(Pack { operations, deadline, callers })
}

/// Answers the callers of a pack, or returns its halves if one operation may have spoilt it.
fn settle<O, R>(
    outcome: Outcome<Vec<R>>,
    operations: Arc<Vec<O>>,
    deadline: Instant,
    mut callers: Vec<oneshot::Sender<Outcome<R>>>,
) -> Vec<Pack<O, R>> {
    let error = match outcome {
        Ok(Answer { position, value }) if value.len() == callers.len() => {
            for (caller, value) in callers.into_iter().zip(value) {
                let _ = caller.send(Ok(Answer { position, value }));
            }
            return Vec::new();
        }
        Ok(Answer { position, .. }) => {
            let source = Undecodable::new("`apply` must return one reply for each operation");
            ReplyError::Unreadable { position, source }.into()
        }
        Err(error) => error,
    };
    let half = callers.len() / 2;
    if half > 0
        && is_of_content(&error)
        && let Some(mut operations) = Arc::into_inner(operations)
    {
        let rest = Pack {
            operations: operations.split_off(half),
            deadline,
            callers: callers.split_off(half),
        };
        return vec![Pack { operations, deadline, callers }, rest];
    }
    callers.into_iter().for_each(|caller| drop(caller.send(Err(error.clone()))));
    Vec::new()
}

/// Returns `true` if a pack was refused for its content, and will never be applied.
fn is_of_content(error: &CommandError) -> bool {
    match error {
        CommandError::Propose(error) => {
            matches!(
                error,
                ProposeError::TooLarge { .. }
                    | ProposeError::TooDeep { .. }
                    | ProposeError::VersionNotReadable { .. }
            )
        }
        error => !error.may_have_happened(),
    }
}

impl<O, R> Clone for Packer<O, R> {
    fn clone(&self) -> Packer<O, R> {
        Packer { queue: self.queue.clone(), ..*self }
    }
}

impl<O, R> fmt::Debug for Packer<O, R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Packer").finish_non_exhaustive()
    }
}
