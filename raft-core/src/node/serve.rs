//! gRPC server of a node.

use std::io;

use raft_core_wire::rpc::keepalive::{Keepalive, PING_TIMEOUT};
use raft_core_wire::rpc::query;
use telegraph_proto::raft::query_service_server::QueryServiceServer;
use telegraph_proto::raft::raft_service_server::RaftServiceServer;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;
use tonic::transport::Server;
use tracing::{Instrument as _, Span};

use crate::runtime::tasks::TaskSet;
use crate::server::Service;
use crate::server::gate::Gate;
use crate::transport::channels::{CONNECTION_WINDOW_BYTES, MESSAGE_MAX_BYTES, STREAM_WINDOW_BYTES};
use crate::transport::socket::Socket;

/// Maximum number of concurrent calls on a connection. A member uses a few streams plus its
/// forwarded commands.
const STREAMS_MAX: u32 = 4096;

/// Maximum size of an HTTP/2 frame from a caller, in bytes. The caller makes a system call for each
/// frame, and a call waits behind at most one frame of each other stream.
const FRAME_BYTES: u32 = 256 << 10;

/// Starts to serve the calls of other members and of the application's `services`. The returned
/// token ends that; the task ends when the calls in progress have completed.
pub(crate) fn start(
    service: Service,
    services: Routes,
    sockets: mpsc::Receiver<io::Result<Socket>>,
    tasks: &TaskSet,
) -> (CancellationToken, JoinHandle<()>) {
    let (serving, span) = (CancellationToken::new(), tasks.span());
    let serve = serve(service, services, sockets, serving.clone(), span.clone());
    let server = tasks.clone().last("the Raft RPC server", serve, serving.clone());
    (serving, tokio::spawn(server.instrument(span.clone())))
}

async fn serve(
    service: Service,
    services: Routes,
    sockets: mpsc::Receiver<io::Result<Socket>>,
    serving: CancellationToken,
    node: Span,
) {
    // A message is closed by the query that fills it.
    let queries = QueryServiceServer::new(service.clone())
        .max_decoding_message_size(2 * query::MESSAGE_BYTES);
    let raft = RaftServiceServer::new(service.clone())
        .max_decoding_message_size(MESSAGE_MAX_BYTES)
        .max_encoding_message_size(MESSAGE_MAX_BYTES);
    let gate = Gate::new(service, services.add_service(raft).add_service(queries));
    let served = Server::builder()
        // The path names the call; the caller is added once it is known.
        .trace_fn(move |request| {
            let call = request.uri().path();
            let span =
                tracing::debug_span!(parent: &node, "call", call, member = tracing::field::Empty);
            // If call spans are disabled, log lines of a call still belong to the node's span.
            if span.is_disabled() { node.clone() } else { span }
        })
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .max_frame_size(FRAME_BYTES)
        .max_concurrent_streams(STREAMS_MAX)
        .http2_keepalive_interval(Some(Keepalive::SERVER.interval))
        .http2_keepalive_timeout(Some(PING_TIMEOUT))
        .serve_with_incoming_shutdown(gate, ReceiverStream::new(sockets), serving.cancelled_owned())
        .await;
    if let Err(error) = served {
        tracing::error!(
            %error,
            "the Raft RPC server stopped; peers cannot connect until this node is restarted"
        );
    }
}
