//! Sends append requests to one member: entries on one stream with a limited number of pending
//! requests, and heartbeats on another.

use std::collections::VecDeque;
use std::time::Duration;

use futures_util::Stream;
use futures_util::stream::{self, StreamExt as _};
use openraft::RPCTypes;
use openraft::base::BoxStream;
use openraft::raft::AppendResult;
use tokio::time::Instant;

use crate::consensus::replication::append_stream::{AppendStream, Request};
use crate::consensus::replication::commit_delay::CommitDelay;
use crate::consensus::replication::peer::{CallError, PeerClient};
use crate::consensus::types::TypeConfig;
use crate::runtime::planted::PlantedBug;

type Answer = Result<AppendResult<TypeConfig>, CallError>;

/// Sends the requests of `input` and returns their replies in order. The stream ends after the
/// first error, or when `input` has ended and all requests are answered. `heartbeats` is the stream
/// that stays open between heartbeats.
pub(crate) async fn stream<'s, S>(
    peer: &'s PeerClient,
    heartbeats: &'s mut Option<AppendStream>,
    mut input: S,
) -> Result<BoxStream<'s, Answer>, CallError>
where
    S: Stream<Item = Request> + Send + Unpin + 'static,
{
    let is_single = input.size_hint() == (1, Some(1));
    let Some(first) = input.next().await else { return Ok(Box::pin(stream::empty())) };
    if is_single {
        let stall = peer.outbound.append_stall;
        let reply = tokio::time::timeout(stall, heartbeat(peer, heartbeats, &first)).await;
        let reply = reply.map_err(|_| peer.late(RPCTypes::AppendEntries, stall))??;
        return Ok(Box::pin(stream::iter([Ok(reply)])));
    }
    let window = peer.outbound.append_window;
    let open = AppendStream::open(peer, &first, window).await;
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
        stall: peer.outbound.append_stall,
        peer,
    };
    pipe.sent();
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
        && let Ok(reply) = open.reply(peer).await
    {
        *kept = Some(open).filter(|_| reply.is_ok());
        return Ok(reply);
    }
    let mut open = AppendStream::open(peer, request, 1).await?;
    let reply = open.reply(peer).await?;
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
    /// Times at which the pending requests were passed to the connection, oldest first.
    under_way: VecDeque<Instant>,
    window: usize,
    stall: Duration,
    peer: &'p PeerClient,
}

impl<S> AppendPipeline<'_, S> {
    fn sent(&mut self) {
        self.under_way.push_back(Instant::now());
        self.peer.metrics.under_way.set(self.under_way.len() as u64);
    }

    fn answered(&mut self, reply: &AppendResult<TypeConfig>) {
        let sent = self.under_way.pop_front();
        self.peer.metrics.under_way.set(self.under_way.len() as u64);
        if let (Some(sent), Ok(_)) = (sent, reply) {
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
        loop {
            if self.under_way.is_empty() && self.input.is_none() {
                return Ok(None);
            }
            assert!(self.under_way.len() <= self.window, "the window is kept");
            let has_room = self.under_way.len() < self.window;
            let next_input = async {
                match &mut self.input {
                    Some(input) if has_room => input.next().await,
                    _ => std::future::pending().await,
                }
            };
            let stalled = async {
                match self.under_way.len() {
                    0 => std::future::pending().await,
                    _ => tokio::time::sleep(self.stall).await,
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
                        self.sent();
                    }
                    None => self.input = None,
                },
                () = stalled => return Err(self.peer.late(RPCTypes::AppendEntries, self.stall)),
            }
        }
    }
}
