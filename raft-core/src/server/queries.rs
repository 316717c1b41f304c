//! Streams of queries from clients.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::{BoxStream, FuturesUnordered, StreamExt as _};
use prost::Message;
use raft_core_wire::rpc::query::{QUERY_BYTES, WINDOW, places, read_level};
use telegraph_proto::raft::query_service_server::QueryService;
use telegraph_proto::raft::tagged_answer::Result as Outcome;
use telegraph_proto::raft::{QueryReply, QueryRequest, TaggedAnswer, TaggedQuery};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};
use tonic::{Request, Response, Status, Streaming};

use crate::error::ReadError;
use crate::reads::queries::{QueryRunner, ReadyQuery};
use crate::reads::query_streams::{Room, Share};
use crate::server::{DEADLINE_MAX, Service, first_message, remote, requested_timeout};
use crate::telemetry::metrics::Rpc;

type Replies = mpsc::Sender<(Result<QueryReply, Status>, Option<Room>)>;

/// Queries that waited together, and the outcome.
type Waited = (Vec<ReadyQuery>, Result<(), ReadError>);

/// Member's side of a stream. Answers are computed only when the connection has room for them.
struct Answering {
    service: Service,
    runner: Arc<QueryRunner>,
    share: Arc<Share>,
    /// Queries that wait for their level.
    waiting: FuturesUnordered<BoxFuture<'static, Waited>>,
    ready: VecDeque<ReadyQuery>,
    /// Refusals to send. No message is read while there are any.
    refused: Vec<TaggedAnswer>,
}

#[tonic::async_trait]
impl QueryService for Service {
    type QueryStream = BoxStream<'static, Result<QueryReply, Status>>;

    async fn query(
        &self,
        request: Request<Streaming<QueryRequest>>,
    ) -> Result<Response<Self::QueryStream>, Status> {
        let (at, mut requests) = (remote(&request), request.into_inner());
        let first = first_message(&mut requests, DEADLINE_MAX).await?;
        // The same callers may read by either call.
        self.admit(Rpc::ReadIndex, at, first.caller.as_ref()).await?;
        let unsupported = || {
            Status::unimplemented(
                "this member was started without queries; use `start_with_queries`",
            )
        };
        let runner = self.queries.clone().ok_or_else(unsupported)?;
        let (share, admitted) = runner.streams.admit(at.address).ok_or_else(|| {
            let limit = runner.streams.per_connection;
            Status::resource_exhausted(format!(
                "a connection may have at most {limit} streams of queries; share one, or raise \
                 the member's `max_query_streams`"
            ))
        })?;
        let mut answering = Answering {
            service: self.clone(),
            runner,
            share: Arc::clone(&share),
            waiting: FuturesUnordered::new(),
            ready: VecDeque::new(),
            refused: Vec::new(),
        };
        answering.accept(first)?;
        let (replies, outbox) = mpsc::channel(1);
        // A task of its own, because a stream that the client does not read is not polled, and
        // would keep its turn at the state machine.
        self.tasks.spawn_aside(async move {
            if let Err(status) = answering.serve(requests, &replies).await {
                let _ = replies.send((Err(status), None)).await;
            }
        });
        // A message keeps its room until the connection asks for the next one.
        let (mut outbox, mut held) = (outbox, (share, admitted, None));
        Ok(Response::new(Box::pin(futures_util::stream::poll_fn(move |context| {
            let (.., room) = &mut held;
            *room = None;
            outbox.poll_recv(context).map(|next| {
                let (reply, taken) = next?;
                *room = taken;
                Some(reply)
            })
        }))))
    }
}

impl Answering {
    /// Answers until the client has left, or has sent its last query and received all answers.
    async fn serve(
        mut self,
        mut requests: Streaming<QueryRequest>,
        replies: &Replies,
    ) -> Result<(), Status> {
        let mut is_open = true;
        while is_open || self.has_answers() || !self.waiting.is_empty() {
            tokio::select! {
                request = requests.message(), if is_open && self.refused.is_empty() => {
                    match request? {
                        Some(request) => self.accept(request)?,
                        None => is_open = false,
                    }
                }
                Some(waited) = self.waiting.next() => self.sort(waited),
                room = timeout(DEADLINE_MAX, replies.reserve()), if self.has_answers() => {
                    let Ok(Ok(room)) = room else {
                        return Err(Status::deadline_exceeded("the client must read its answers"));
                    };
                    let (reply, taken) = self.next_reply().await?;
                    room.send((Ok(reply), taken));
                }
                () = replies.closed() => break,
            }
            // Queries that shared a confirmation also share a turn.
            while let Some(Some(waited)) = self.waiting.next().now_or_never() {
                self.sort(waited);
            }
        }
        Ok(())
    }

    fn has_answers(&self) -> bool {
        !self.ready.is_empty() || !self.refused.is_empty()
    }

    fn accept(&mut self, request: QueryRequest) -> Result<(), Status> {
        if request.queries.len() > WINDOW as usize {
            return Err(Status::invalid_argument(
                "too many queries in one message; send smaller batches",
            ));
        }
        let now = Instant::now();
        // Neighbours with the same level and patience wait as one.
        let mut groups: Vec<(_, Vec<ReadyQuery>)> = Vec::new();
        for TaggedQuery { tag, payload, deadline_ms, wait_ms, level } in request.queries {
            if payload.len() > QUERY_BYTES {
                return Err(Status::invalid_argument("a query is larger than 64 KiB; split it"));
            }
            let taken = [&self.share.window, &self.runner.places]
                .map(|free| Arc::clone(free).try_acquire_many_owned(places(payload.len())));
            let [Ok(own), Ok(shared)] = taken else {
                self.refused.push(not_now(tag, "too many queries are under way".into()));
                continue;
            };
            let deadline = now + requested_timeout(deadline_ms);
            let until = deadline.min(now + requested_timeout(wait_ms));
            // A slice would keep the whole message in memory.
            let payload = Bytes::copy_from_slice(&payload);
            let query = ReadyQuery { tag, payload, deadline, _places: Some([own, shared]) };
            match groups.last_mut() {
                Some((wait, group)) if *wait == (level, until) => group.push(query),
                _ => groups.push(((level, until), vec![query])),
            }
        }
        for ((level, until), group) in groups {
            let reads = self.service.reads.clone();
            self.waiting.push(Box::pin(async move {
                (group, reads.read(read_level(level), until).await.map(drop))
            }));
        }
        Ok(())
    }

    fn sort(&mut self, (group, reached): Waited) {
        match reached {
            Ok(()) => self.ready.extend(group),
            // No other member would answer it either.
            Err(why @ ReadError::LostPosition(_)) => {
                let failed = || Some(Outcome::Failed(why.to_string()));
                let answers = group.iter().map(|it| TaggedAnswer { tag: it.tag, result: failed() });
                self.refused.extend(answers);
            }
            Err(why) => {
                self.refused.extend(group.iter().map(|it| not_now(it.tag, why.to_string())))
            }
        }
    }

    async fn next_reply(&mut self) -> Result<(QueryReply, Option<Room>), Status> {
        let mut answers = std::mem::take(&mut self.refused);
        if !self.ready.is_empty() {
            let answered = self.runner.take_turn(&mut self.ready).await;
            answers.extend(answered.ok_or_else(|| Status::unavailable("the node has stopped"))?);
        }
        let room = self.share.room_for(answers.iter().map(Message::encoded_len).sum());
        if room.is_none() {
            let why = "too many large answers are waiting to be read";
            answers = answers.iter().map(|answer| not_now(answer.tag, why.into())).collect();
        }
        for answer in &answers {
            self.service.engine.observer().metrics.queries.one(match answer.result {
                Some(Outcome::Found(_)) => "answered",
                Some(Outcome::NotNow(_)) => "refused",
                _ => "failed",
            });
        }
        Ok((QueryReply { answers }, room))
    }
}

fn not_now(tag: u64, why: String) -> TaggedAnswer {
    TaggedAnswer { tag, result: Some(Outcome::NotNow(why)) }
}
