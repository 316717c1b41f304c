//! The stream that carries queries to one member. Those that have gathered share a message.

use std::collections::HashMap;
use std::sync::Arc;

use prost::Message as _;
use raft_core_wire::rpc::query::{MESSAGE_BYTES, WINDOW, places};
use raft_core_wire::rpc::status::explain;
use raft_core_wire::schema::QueryTypes;
use telegraph_proto::raft::query_service_client::QueryServiceClient;
use telegraph_proto::raft::tagged_answer::Result as Outcome;
use telegraph_proto::raft::{Caller, QueryRequest, TaggedQuery};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tonic::Status;
use tonic::transport::Channel;

/// The member's answer, or the reason why the stream has ended without one.
type Carried = Result<Outcome, String>;

/// Sends queries to one member. Opened by the first one, and never again once it has ended.
#[derive(Debug)]
pub(crate) struct QueryStream {
    /// Types of the member.
    pub(crate) types: Arc<QueryTypes>,
    window: Arc<Semaphore>,
    queue: mpsc::Sender<(TaggedQuery, Waiter)>,
}

/// The caller of a query, and its places in the window, which are taken until the member answers.
#[derive(Debug)]
struct Waiter {
    answer: oneshot::Sender<Carried>,
    _places: OwnedSemaphorePermit,
}

struct StreamTask {
    queue: mpsc::Receiver<(TaggedQuery, Waiter)>,
    sent: HashMap<u64, Waiter>,
    last_tag: u64,
}

impl QueryStream {
    /// Starts the task of a stream, which ends when the stream is dropped.
    pub(crate) fn start(
        service: QueryServiceClient<Channel>,
        caller: Caller,
        types: QueryTypes,
    ) -> QueryStream {
        let (queue, queued) = mpsc::channel(WINDOW as usize);
        let mut task = StreamTask { queue: queued, sent: HashMap::new(), last_tag: 0 };
        tokio::spawn(async move {
            if let Err(status) = task.serve(service, caller).await {
                for waiter in task.sent.into_values() {
                    let _ = waiter.answer.send(Err(explain(&status)));
                }
            }
        });
        let window = Arc::new(Semaphore::new(WINDOW as usize));
        QueryStream { types: Arc::new(types), window, queue }
    }

    /// Waits for room in the window, sends a query and waits for its answer. Cancel safe.
    pub(crate) async fn ask(&self, query: TaggedQuery) -> Carried {
        let carried = async {
            let room = Arc::clone(&self.window).acquire_many_owned(places(query.payload.len()));
            let (answer, answered) = oneshot::channel();
            let waiter = Waiter { answer, _places: room.await.ok()? };
            self.queue.try_send((query, waiter)).ok()?;
            answered.await.ok()
        };
        carried.await.unwrap_or_else(|| Err("the connection was closed".to_owned()))
    }
}

impl StreamTask {
    async fn serve(
        &mut self,
        mut service: QueryServiceClient<Channel>,
        caller: Caller,
    ) -> Result<(), Status> {
        let Some(queries) = self.gather().await else { return Ok(()) };
        // One message waits for the connection; further queries gather in the queue.
        let (requests, mut outbox) = mpsc::channel(1);
        let _ = requests.try_send(QueryRequest { caller: Some(caller), queries });
        let outbox = futures_util::stream::poll_fn(move |context| outbox.poll_recv(context));
        let mut replies = service.query(outbox).await?.into_inner();
        loop {
            let next = async { Some((requests.reserve().await.ok()?, self.gather().await?)) };
            tokio::select! {
                next = next => {
                    let Some((room, queries)) = next else { return Ok(()) };
                    room.send(QueryRequest { caller: None, queries });
                }
                reply = replies.message() => {
                    let Some(reply) = reply? else { return Ok(()) };
                    for answer in reply.answers {
                        let Some(waiter) = self.sent.remove(&answer.tag) else { continue };
                        let unknown = || Outcome::Failed("the answer needs a newer client".into());
                        let _ = waiter.answer.send(Ok(answer.result.unwrap_or_else(unknown)));
                    }
                }
            }
        }
    }

    /// Waits for the queries of the next message, and skips those that were given up. Cancel safe.
    async fn gather(&mut self) -> Option<Vec<TaggedQuery>> {
        let (mut queries, mut bytes) = (Vec::new(), 0);
        while bytes < MESSAGE_BYTES {
            let (query, waiter) = match self.queue.try_recv() {
                Ok(next) => next,
                Err(_) if queries.is_empty() => self.queue.recv().await?,
                Err(_) => break,
            };
            if !waiter.answer.is_closed() {
                self.last_tag += 1;
                self.sent.insert(self.last_tag, waiter);
                bytes += query.encoded_len();
                queries.push(TaggedQuery { tag: self.last_tag, ..query });
            }
        }
        Some(queries)
    }
}
