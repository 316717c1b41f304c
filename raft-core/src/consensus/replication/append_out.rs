//! Sends append requests to one member: entries on one stream with a limited number of pending
//! requests, and heartbeats on another.

use std::collections::VecDeque;
use std::future::pending;
use std::pin::pin;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::Stream;
use futures_util::future::{Fuse, FusedFuture as _, FutureExt as _};
use futures_util::stream::{self, StreamExt as _};
use openraft::RPCTypes;
use openraft::base::BoxStream;
use openraft::errors::Unreachable;
use openraft::raft::{AppendError, AppendResult};
use tokio::sync::MutexGuard;
use tokio::time::Instant;

use crate::consensus::adapter::types::{LogId, TypeConfig, position};
use crate::consensus::replication::append_stream::{AppendStream, Request};
use crate::consensus::replication::commit_delay::CommitDelay;
use crate::consensus::replication::peer::{CallError, PeerClient};
use crate::consensus::replication::seed;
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
        let why = "replication is paused: the leader has no quorum";
        return Err(Unreachable::from_string(why).into());
    }
    if is_single {
        return Ok(only(heartbeat(peer, heartbeats, &first).await?));
    }

    // An empty member may need a snapshot, and must get it before it can replay anything.
    if first.prev_log_id.is_none() {
        Box::pin(seed::before_first_entry(bulk, first.vote)).await?;
    }

    // The member needs no snapshot any more, even if another client has sent it.
    bulk.snapshot_error.clear();
    replicate(bulk, first, input).await
}

/// Opens a stream for entries, and sends `first` and then the `rest` on it.
async fn replicate<S>(
    peer: &PeerClient,
    first: Request,
    rest: S,
) -> Result<BoxStream<'_, Answer>, CallError>
where
    S: Stream<Item = Request> + Send + Unpin + 'static,
{
    let window = peer.outbound.append_window;

    // openraft starts anew when a member's record changes, while the former stream still delivers.
    // Large entries wait for its end, and only then ask what the member lacks.
    let sending = if is_large(&first) {
        Some(peer.progress.sending.lock().await)
    } else {
        peer.progress.sending.try_lock().ok()
    };

    let open = if is_large(&first) {
        if let Some(held) = held_already(peer, &first).await? {
            return Ok(matched_up_to(held));
        }

        // Asks first whether the entries fit the member's log, so that they are not sent in vain.
        let question = Request { entries: Vec::new(), ..first };
        let mut open = AppendStream::open(peer, &question, window).await?;
        if let Err(refusal) = timely_reply(peer, &mut open).await? {
            return Ok(only(Err(refusal)));
        }
        open.send(peer, &first)?;
        Ok(open)
    } else {
        AppendStream::open(peer, &first, window).await
    };

    if PlantedBug::FalseQuorum.is_planted()
        && open.is_err()
        && let Some(last) = first.entries.last()
    {
        return Ok(matched_up_to(last.id));
    }

    let mut pipeline = AppendPipeline {
        input: Some(CommitDelay::new(rest)),
        open: open?,
        under_way: VecDeque::with_capacity(window),
        window,
        peer,
        _sending: sending,
    };
    pipeline.sent(&first);
    Ok(pipeline.into_answers())
}

/// Returns a stream that ends after this reply. openraft then opens a new one.
fn only(reply: AppendResult<TypeConfig>) -> BoxStream<'static, Answer> {
    Box::pin(stream::iter([Ok(reply)]))
}

fn matched_up_to(entry: LogId) -> BoxStream<'static, Answer> {
    only(Ok(Some(entry)))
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
        // Other refusals do not name the end of the log.
        Err(_) => peer.progress.acknowledged(request.vote.leader_id.term),
    };

    // A hint does not say that the entry is durable, so the member has to confirm it.
    let Some(held) = ids.find(|id| Some(position(*id)) == end) else { return Ok(None) };
    Ok(ask_for(peer, request, Some(held)).await?.unwrap_or(None))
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
        if reply.is_ok() {
            *kept = Some(open);
        }
        return Ok(reply);
    }

    let mut open = AppendStream::open(peer, request, 1).await?;
    let reply = timely_reply(peer, &mut open).await?;
    if reply.is_ok() {
        *kept = Some(open);
    }
    Ok(reply)
}

/// Stream of append requests with several pending ones.
///
/// Invariant: at most `window` requests are pending, so the outgoing channel always has room.
struct AppendPipeline<'p, S> {
    /// `None` once it has ended.
    input: Option<CommitDelay<S>>,
    open: AppendStream,
    /// Requests without a reply, oldest first.
    under_way: VecDeque<Sent>,
    window: usize,
    peer: &'p PeerClient,
    _sending: Option<MutexGuard<'p, ()>>,
}

/// A request that was passed to the connection.
struct Sent {
    at: Instant,
    /// Size of its entries.
    bytes: usize,
}

impl<S> AppendPipeline<'_, S> {
    fn sent(&mut self, request: &Request) {
        debug_assert!(self.has_room(), "a request is taken only while there is room for it");
        self.under_way.push_back(Sent { at: Instant::now(), bytes: bytes_of(request) });
        self.peer.metrics.under_way.set(self.under_way.len() as u64);
    }

    fn answered(&mut self, reply: &AppendResult<TypeConfig>) {
        debug_assert!(!self.under_way.is_empty(), "the stream refuses a reply without a request");
        if let Some(sent) = self.under_way.pop_front()
            && reply.is_ok()
        {
            self.peer.metrics.replicate.time(sent.at.elapsed());
        }
        self.peer.metrics.under_way.set(self.under_way.len() as u64);
    }

    fn has_room(&self) -> bool {
        assert!(self.under_way.len() <= self.window, "the window is kept");
        let bytes: usize = self.under_way.iter().map(|sent| sent.bytes).sum();
        self.under_way.len() < self.window && bytes < STREAM_WINDOW_BYTES as usize
    }

    /// Returns the time for which the oldest request may make no progress, if there is one.
    fn stall_timeout(&self) -> Option<Duration> {
        let outbound = &self.peer.outbound;
        if self.under_way.front()?.bytes >= LARGE_BYTES {
            return Some(outbound.transfer_stall.max(outbound.append_stall));
        }
        Some(outbound.append_stall)
    }
}

impl<S> Drop for AppendPipeline<'_, S> {
    fn drop(&mut self) {
        self.peer.metrics.under_way.set(0);
    }
}

impl<'p, S: Stream<Item = Request> + Send + Unpin + 'p> AppendPipeline<'p, S> {
    /// Returns the replies, up to the first refusal or error.
    fn into_answers(self) -> BoxStream<'p, Answer> {
        Box::pin(stream::unfold(Some(self), |pipeline: Option<Self>| async move {
            let mut pipeline = pipeline?;
            let answer = pipeline.next_answer().await.transpose()?;
            let has_matched = matches!(answer, Ok(Ok(_)));
            Some((answer, has_matched.then_some(pipeline)))
        }))
    }

    /// Sends further requests until the oldest has its reply; `None` once all have theirs.
    async fn next_answer(&mut self) -> Result<Option<AppendResult<TypeConfig>>, CallError> {
        let peer = self.peer;
        let mut stalled = pin!(Fuse::terminated());
        loop {
            if self.under_way.is_empty() && self.input.is_none() {
                return Ok(None);
            }

            // The timer is set once, so that later requests give the oldest one no more time.
            if stalled.is_terminated()
                && let Some(stall) = self.stall_timeout()
            {
                stalled.set(peer.unless_stalled(stall, RPCTypes::AppendEntries, pending()).fuse());
            }

            if let Some(input) = &mut self.input {
                input.has_readers = peer.progress.has_readers();
            }

            let has_room = self.has_room();
            let next_input = async {
                match &mut self.input {
                    Some(input) if has_room => input.next().await,
                    _ => pending().await,
                }
            };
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
                () = peer.progress.awaits_commit.notified() => {
                    self.input.iter_mut().for_each(CommitDelay::release);
                }
                late = &mut stalled => return late,
            }
        }
    }
}
