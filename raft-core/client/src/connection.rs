//! One TCP connection to one member, after its handshake.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use hyper_util::rt::TokioIo;
use raft_core_net::lookup_problem;
use raft_core_wire::member::ClusterId;
use raft_core_wire::rpc::keepalive::{Keepalive, PING_TIMEOUT};
use raft_core_wire::rpc::propose_stream::{MESSAGE_BYTES, ProposeStream};
use raft_core_wire::rpc::receipts::{ReceiptCount, Receipts};
use raft_core_wire::rpc::status::explain;
use raft_core_wire::schema::{Schema, queries};
use telegraph_proto::raft::query_service_client::QueryServiceClient;
use telegraph_proto::raft::raft_service_client::RaftServiceClient;
use telegraph_proto::raft::{Caller, HelloRequest};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::{Instant, timeout};
use tonic::transport::{Channel, Endpoint, Uri};

use crate::config::ClientConfig;
use crate::query_stream::QueryStream;
use crate::tls::Dialer;

/// Node id of callers that are not members.
const NOT_A_MEMBER: u64 = 0;
/// Version of `raft.proto` that this client speaks.
const PROTOCOL_VERSION: u32 = 1;
/// Message overhead around the commands, in bytes.
const FRAME_BYTES: usize = 64 << 10;
/// Maximum size of a reply, in bytes: the entry limit, with room to spare.
const REPLY_MAX_BYTES: usize = 16 << 20;
/// Silence after which a ping is sent. With its timeout, a dead connection ends within 15 s.
const PING_AFTER: Duration = Duration::from_secs(5);
/// Minimum silence after a ping: a command of 1 MiB at 1 Mbit/s, to a member without receipts.
const PING_TIMEOUT_MIN: Duration = Duration::from_secs(10);
/// Time allowed for one round trip, in multiples of `connect_timeout`. By default, a round trip of
/// two seconds may lose a packet.
const STEP_TIMEOUTS: u32 = 5;
/// Upper limit of that time, so that adding it to the current time cannot overflow.
const STEP_MAX: Duration = Duration::from_secs(24 * 3600);

/// Opens the connections of a simulation.
pub(crate) type Connector =
    Box<dyn Fn(&str) -> BoxFuture<'static, io::Result<Box<dyn Stream>>> + Send + Sync>;

/// A connection to a member that has identified itself.
///
/// - A lost connection is never re-established: later calls on it fail before anything is sent.
#[derive(Debug)]
pub(crate) struct Connection {
    /// Address that was dialed.
    pub(crate) address: String,
    /// Id of the member's cluster.
    pub(crate) cluster_id: ClusterId,
    /// Identity of this client in requests to the member.
    pub(crate) caller: Caller,
    pub(crate) service: RaftServiceClient<Channel>,
    pub(crate) stream: ProposeStream,
    /// Stream of queries, if the member answers any.
    pub(crate) queries: Option<QueryStream>,
    /// Types of the member, if it has described them.
    pub(crate) schema: Option<Arc<Schema>>,
    /// Duration of the greeting.
    pub(crate) round_trip: Duration,
    /// Time allowed for one round trip.
    pub(crate) step: Duration,
}

impl Connection {
    /// Connects to `address` and learns the member's node and cluster id.
    ///
    /// # Errors
    ///
    /// A message for a human. No command was sent in any of these cases.
    pub(crate) async fn open(
        address: &str,
        config: &ClientConfig,
        dialer: Option<&Dialer>,
        connector: Option<&Connector>,
        expected: Option<ClusterId>,
    ) -> Result<Connection, String> {
        let step = step(config);
        let attempt = async {
            let stream = match connector {
                Some(connect) => within(step, connect(address)).await.flatten(),
                None => dial(address, dialer, step).await,
            };
            let stream = stream.map_err(|error| error.to_string())?;
            let greeted = within(step, async {
                let channel = single(stream, step).await.map_err(|error| explain(&error))?;
                send_hello(address, channel, config, expected).await
            });
            greeted.await.map_err(|late| late.to_string())?
        };
        attempt.await.map_err(|why| format!("{address}: {why}"))
    }

    /// Fails unless the process that was greeted still answers.
    pub(crate) async fn probe(&self) -> Result<(), String> {
        let request = HelloRequest { caller: Some(self.caller.clone()), ..HelloRequest::default() };
        let reply = within(self.step, self.service.clone().hello(request)).await;
        reply.map_err(|late| late.to_string())?.map(drop).map_err(|status| explain(&status))
    }

    /// Returns whether the member has this node id.
    pub(crate) fn is(&self, node_id: u64) -> bool {
        self.caller.to_node_id == node_id
    }
}

fn step(config: &ClientConfig) -> Duration {
    config.connect_timeout.saturating_mul(STEP_TIMEOUTS).min(STEP_MAX)
}

async fn within<T>(step: Duration, work: impl Future<Output = T>) -> io::Result<T> {
    let late = |_| io::Error::new(io::ErrorKind::TimedOut, format!("no answer in {step:?}"));
    timeout(step, Box::pin(work)).await.map_err(late)
}

fn caller(cluster_id: Option<ClusterId>, to_node_id: u64) -> Caller {
    Caller {
        cluster_id: cluster_id.map(Into::into).unwrap_or_default(),
        from_node_id: NOT_A_MEMBER,
        to_node_id,
        protocol_version: PROTOCOL_VERSION,
        ..Caller::default()
    }
}

pub(crate) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

/// Opens a connection. The host name is resolved each time, because a container may have another
/// address after a restart.
async fn dial(
    address: &str,
    dialer: Option<&Dialer>,
    step: Duration,
) -> io::Result<Box<dyn Stream>> {
    let tcp = within(step, raft_core_net::dial(address)).await;
    let tcp = tcp.map_err(|late| lookup_problem(address).map_or(late, io::Error::other))??;
    match dialer {
        Some(dialer) => Ok(Box::new(within(step, dialer.secure(tcp)).await??)),
        None => Ok(Box::new(tcp)),
    }
}

/// Creates a channel over `stream` that never reconnects. tonic would reconnect on its own; here a
/// second attempt is an error, which distinguishes a call that was not sent from one whose reply
/// was lost.
async fn single(
    stream: Box<dyn Stream>,
    step: Duration,
) -> Result<Channel, tonic::transport::Error> {
    let keepalive = Keepalive::new(PING_AFTER, step.max(PING_TIMEOUT_MIN));
    let receipts = Receipts::of_caller(ReceiptCount::default());
    let stream: Box<dyn Stream> = Box::new(keepalive.watch(stream, receipts));
    let mut stream = Some(stream);
    let connector = tower::service_fn(move |_: Uri| {
        let stream = stream.take().map(TokioIo::new);
        async move { stream.ok_or_else(|| io::Error::from(io::ErrorKind::NotConnected)) }
    });
    Endpoint::from_static("http://member")
        .http2_keep_alive_interval(PING_AFTER)
        .keep_alive_timeout(PING_TIMEOUT)
        .keep_alive_while_idle(true)
        .connect_with_connector(connector)
        .await
}

async fn send_hello(
    address: &str,
    channel: Channel,
    config: &ClientConfig,
    expected: Option<ClusterId>,
) -> Result<Connection, String> {
    let mut service = RaftServiceClient::new(channel.clone())
        .max_encoding_message_size(
            config.max_entry_bytes.max(MESSAGE_BYTES).saturating_add(FRAME_BYTES),
        )
        .max_decoding_message_size(REPLY_MAX_BYTES);
    let request = HelloRequest { caller: Some(caller(expected, 0)), ..HelloRequest::default() };
    let asked = Instant::now();
    let reply = service.hello(request).await.map_err(|status| explain(&status))?.into_inner();
    let Some(there) = reply.caller else {
        return Err("the node sent no identity in its handshake".to_owned());
    };
    let Ok(cluster_id) = <ClusterId>::try_from(there.cluster_id.as_ref()) else {
        return Err("the node sent no cluster id in its handshake".to_owned());
    };
    if expected.is_some_and(|expected| expected != cluster_id) {
        return Err("it belongs to another cluster".to_owned());
    }
    if there.from_node_id == 0 {
        return Err("the node's handshake does not say which node it is".to_owned());
    }
    let caller = caller(Some(cluster_id), there.from_node_id);
    let target = (service.clone(), caller.clone());
    let (stream, task) = ProposeStream::new(move || Some(target.clone()));
    // It ends with the connection.
    tokio::spawn(task);
    let (address, round_trip, step) = (address.to_owned(), asked.elapsed(), step(config));
    let schema = Schema::parse(&reply.schema).map(Arc::new);
    let queries = reply.query_types.map(|types| {
        let service = QueryServiceClient::new(channel).max_decoding_message_size(REPLY_MAX_BYTES);
        let types = queries::from_texts(&types.query, &types.found);
        QueryStream::start(service, caller.clone(), types)
    });
    Ok(Connection {
        address,
        round_trip,
        step,
        cluster_id,
        caller,
        service,
        stream,
        queries,
        schema,
    })
}
