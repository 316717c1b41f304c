//! Sends append requests to one member: entries on one stream with a limited number of pending
//! requests, and heartbeats on another.

use std::collections::VecDeque;
use std::future::pending;
use std::pin::pin;
use std::sync::atomic::Ordering;

use futures_util::Stream;
use futures_util::future::{Fuse, FusedFuture as _, FutureExt as _};
use futures_util::stream::{self, StreamExt as _};
use openraft::RPCTypes;
use openraft::base::BoxStream;
use openraft::errors::Unreachable;
use openraft::raft::{AppendError, AppendResult};
use tokio::sync::MutexGuard;
use tokio::time::Instant;

use crate::consensus::replication::append_stream::{AppendStream, Request};
use crate::consensus::replication::commit_delay::CommitDelay;
use crate::consensus::replication::peer::{CallError, PeerClient};
use crate::consensus::replication::seed;
use crate::consensus::types::{LogId, TypeConfig, position};
use crate::runtime::planted::PlantedBug;
use crate::transport::channels::STREAM_WINDOW_BYTES;

/// Size of entries from which a request may keep a narrow link busy for long, in bytes.
const LARGE_BYTES: usize = 8 << 10;

/// Reply to one request, or the reason why there is none.
pub(crate) type Answer = Result<AppendResult<TypeConfig>, CallError>;

/// Sends the requests of `input` and returns their replies in order. The stream ends after the
/// first error, or when `input` has ended and all requests are answered. `heartbeats` is the stream
/// that stays open between heartbeats.
pub(crate) async fn stream<'s, S>(
    peer: &'s PeerClient,
    bulk: &'s PeerClient,
    heartbeats: &'s mut Option<AppendStream>,
    mut input: S,
) -> Result<BoxStream<'s, Answer>, CallError>
where
    S: Stream<Item = Request> + Send + Unpin + 'static,
{
    let is_single = input.size_hint() == (1, Some(1));
    let Some(first) = input.next().await else { return Ok(Box::pin(stream::empty())) };
    if peer.outbound.quiet_term.load(Ordering::Relaxed) == first.vote.leader_id.term {
        return Err(
            Unreachable::from_string("replication is paused: the leader has no quorum").into()
        );
    }
    if is_single {
        let reply = heartbeat(peer, heartbeats, &first).await?;
        return Ok(Box::pin(stream::iter([Ok(reply)])));
    }
    if first.prev_log_id.is_none() {
        Box::pin(seed::before_first_entry(bulk, first.vote)).await?;
    }
    let window = peer.outbound.append_window;
    // openraft starts anew when a member's record changes, while the former stream still delivers.
    let sending = match is_large(&first) {
        true => Some(bulk.metrics.sending.lock().await),
        false => bulk.metrics.sending.try_lock().ok(),
    };
    let open = if is_large(&first) {
        if let Some(held) = held_already(bulk, &first).await? {
            return Ok(Box::pin(stream::iter([Ok(Ok(Some(held)))])));
        }
        // Asks first whether the entries fit the member's log, so that they are not sent in vain.
        let question = Request { entries: Vec::new(), ..first };
        let mut open = AppendStream::open(bulk, &question, window).await?;
        if let Err(refusal) = timely_reply(bulk, &mut open).await? {
            return Ok(Box::pin(stream::iter([Ok(Err(refusal))])));
        }
        open.send(bulk, &first)?;
        Ok(open)
    } else {
        AppendStream::open(bulk, &first, window).await
    };
    if PlantedBug::FalseQuorum.is_planted()
        && let (Err(_), Some(last)) = (&open, first.entries.last())
    {
        return Ok(Box::pin(stream::iter([Ok(Ok(Some(last.id)))])));
    }
    let mut pipe = AppendPipeline {
        input: Some(CommitDelay::new(input)),
        open: open?,
        under_way: VecDeque::with_capacity(window),
        window,
        peer: bulk,
        _sending: sending,
    };
    pipe.sent(&first);
    Ok(Box::pin(stream::unfold(Some(pipe), |pipe: Option<AppendPipeline<'_, S>>| async move {
        let mut pipe = pipe?;
        match pipe.next_answer().await {
            Ok(Some(Ok(matched))) => Some((Ok(Ok(matched)), Some(pipe))),
            Ok(Some(refused)) => Some((Ok(refused), None)),
            Ok(None) => None,
            Err(error) => Some((Err(error), None)),
        }
    })))
}

fn is_large(request: &Request) -> bool {
    bytes_of(request) >= LARGE_BYTES
}

fn bytes_of(request: &Request) -> usize {
    request.entries.iter().map(|entry| entry.encoded.len()).sum()
}

/// Returns the last entry of a request that the member has already. openraft's search for the end
/// of its log would send such entries again at each step.
async fn held_already(peer: &PeerClient, request: &Request) -> Result<Option<LogId>, CallError> {
    let mut ids = request.entries.iter().map(|entry| entry.id);
    let end = match ask_for(peer, request, ids.next_back()).await? {
        Ok(all) => return Ok(all),
        Err(AppendError::Conflict { hint: Some(hint), .. }) => {
            hint.log_ids.last().copied().map(position)
        }
        // Older programs do not name the end of their log.
        Err(_) => peer.metrics.acknowledged(request.vote.leader_id.term),
    };
    match ids.find(|id| Some(position(*id)) == end) {
        None => Ok(None),
        held => Ok(ask_for(peer, request, held).await?.unwrap_or(None)),
    }
}

/// Asks whether the member has an entry of `request` on its disk.
async fn ask_for(peer: &PeerClient, request: &Request, entry: Option<LogId>) -> Answer {
    let question = Request { prev_log_id: entry, entries: Vec::new(), ..*request };
    timely_reply(peer, &mut AppendStream::open(peer, &question, 1).await?).await
}

/// Receives the reply to a request without entries.
async fn timely_reply(peer: &PeerClient, open: &mut AppendStream) -> Answer {
    let reply = pin!(open.reply(peer));
    peer.unless_stalled(peer.outbound.append_stall, RPCTypes::AppendEntries, reply).await?
}

/// Sends a heartbeat. openraft passes each one as a stream of its own, but opening a stream costs
/// several times as much as a message on one that stays open.
async fn heartbeat(
    peer: &PeerClient,
    kept: &mut Option<AppendStream>,
    request: &Request,
) -> Result<AppendResult<TypeConfig>, CallError> {
    // A cancelled call drops the stream, and with it a reply that no later call expects.
    if let Some(mut open) = kept.take().filter(|open| open.is_for(request))
        && open.send(peer, request).is_ok()
        && let Ok(reply) = timely_reply(peer, &mut open).await
    {
        *kept = Some(open).filter(|_| reply.is_ok());
        return Ok(reply);
    }
    let mut open = AppendStream::open(peer, request, 1).await?;
    let reply = timely_reply(peer, &mut open).await?;
    *kept = Some(open).filter(|_| reply.is_ok());
    Ok(reply)
}

/// Stream of append requests with several pending ones.
///
/// Invariant: at most `window` requests are pending, so the outgoing channel always has room.
struct AppendPipeline<'p, S> {
    /// `None` once it has ended.
    input: Option<CommitDelay<S>>,
    open: AppendStream,
    /// Times at which the pending requests were passed to the connection, oldest first, and the
    /// bytes of their entries.
    under_way: VecDeque<(Instant, usize)>,
    window: usize,
    peer: &'p PeerClient,
    _sending: Option<MutexGuard<'p, ()>>,
}

impl<S> AppendPipeline<'_, S> {
    fn sent(&mut self, request: &Request) {
        self.under_way.push_back((Instant::now(), bytes_of(request)));
        self.peer.metrics.under_way.set(self.under_way.len() as u64);
    }

    fn answered(&mut self, reply: &AppendResult<TypeConfig>) {
        let sent = self.under_way.pop_front();
        self.peer.metrics.under_way.set(self.under_way.len() as u64);
        if let (Some((sent, _)), Ok(_)) = (sent, reply) {
            self.peer.metrics.replicate.time(sent.elapsed());
        }
    }
}

impl<S> Drop for AppendPipeline<'_, S> {
    fn drop(&mut self) {
        self.peer.metrics.under_way.set(0);
    }
}

impl<S: Stream<Item = Request> + Send + Unpin> AppendPipeline<'_, S> {
    async fn next_answer(&mut self) -> Result<Option<AppendResult<TypeConfig>>, CallError> {
        // Later requests give the oldest one no more time.
        let (peer, mut stalled) = (self.peer, pin!(Fuse::terminated()));
        loop {
            if self.under_way.is_empty() && self.input.is_none() {
                return Ok(None);
            }
            assert!(self.under_way.len() <= self.window, "the window is kept");
            let bytes: usize = self.under_way.iter().map(|(_, bytes)| bytes).sum();
            let has_room =
                self.under_way.len() < self.window && bytes < STREAM_WINDOW_BYTES as usize;
            let next_input = async {
                match &mut self.input {
                    Some(input) if has_room => input.next().await,
                    _ => pending().await,
                }
            };
            if stalled.is_terminated()
                && let Some((_, bytes)) = self.under_way.front()
            {
                let stall = match bytes {
                    LARGE_BYTES.. => peer.outbound.transfer_stall.max(peer.outbound.append_stall),
                    _ => peer.outbound.append_stall,
                };
                stalled.set(peer.unless_stalled(stall, RPCTypes::AppendEntries, pending()).fuse());
            }
            tokio::select! {
                reply = self.open.reply(self.peer) => {
                    let reply = reply?;
                    self.answered(&reply);
                    return Ok(Some(reply));
                }
                request = next_input => match request {
                    Some(request) => {
                        self.open.send(self.peer, &request)?;
                        self.sent(&request);
                    }
                    None => self.input = None,
                },
                late = &mut stalled => return late,
            }
        }
    }
}
