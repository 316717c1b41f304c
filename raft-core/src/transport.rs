//! Network abstraction: connecting to members and accepting their connections.
//!
//! [`Tcp`] is the default. TLS, HTTP/2 and all layers above use [`Connection`] and know neither
//! addresses nor ports, so that an in-memory or simulated network can replace this file.
//!
//! - `listener.rs`, `bound_listener.rs`: incoming connections; `channels.rs`: outgoing ones.
//! - `socket.rs`: a connection with or without TLS; `format.rs`: formats that a peer can read.
//!
//! May use `config`, `error`, `runtime`, `telemetry`.

#![cfg_attr(
    not(feature = "testing"),
    allow(unreachable_pub, reason = "public with the feature `testing`")
)]

pub(crate) mod bound_listener;
pub(crate) mod channels;
pub(crate) mod format;
pub(crate) mod listener;
pub(crate) mod socket;

use std::net::SocketAddr;
use std::{fmt, io};

use futures_util::future::BoxFuture;
use raft_core_net::{canonical, dial, listen};
use raft_core_wire::rpc::tls::MemberTls;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpListener;
use tokio::sync::watch;

/// Current credentials. Each new connection reads them, because they can be renewed while the node
/// runs.
pub(crate) type CurrentCredentials = watch::Receiver<MemberTls>;

/// An ordered byte stream in both directions, like TCP.
pub trait Connection: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> Connection for T {}

/// A boxed connection of any type.
pub type AnyConnection = Box<dyn Connection>;

/// Creates and accepts the connections of one node.
pub trait Transport: fmt::Debug + Send + Sync + 'static {
    /// Connects to a member's `host:port` and resolves the host name each time. May never return:
    /// the caller sets a timeout and drops the future when it has passed.
    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<AnyConnection>>;

    /// Listens at an address. The transport chooses a port if it is 0.
    fn listen(&self, address: SocketAddr) -> BoxFuture<'static, io::Result<Box<dyn Acceptor>>>;
}

/// Accepts incoming connections. Dropping it stops listening.
pub trait Acceptor: fmt::Debug + Send + Sync + 'static {
    /// Local address of the listener.
    fn local_addr(&self) -> io::Result<SocketAddr>;

    /// Waits for the next connection and returns it with the remote address. Cancel safe: no
    /// connection is lost if the future is dropped.
    fn accept(&self) -> BoxFuture<'_, io::Result<(AnyConnection, SocketAddr)>>;
}

/// The machine's TCP network, through tokio.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tcp;

impl Transport for Tcp {
    fn connect(&self, address: &str) -> BoxFuture<'static, io::Result<AnyConnection>> {
        let address = address.to_owned();
        Box::pin(async move { Ok(Box::new(dial(&address).await?) as AnyConnection) })
    }

    fn listen(&self, address: SocketAddr) -> BoxFuture<'static, io::Result<Box<dyn Acceptor>>> {
        Box::pin(async move {
            let listener = TcpListener::from_std(listen(address)?)?;
            Ok(Box::new(listener) as Box<dyn Acceptor>)
        })
    }
}

impl Acceptor for TcpListener {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        TcpListener::local_addr(self)
    }

    fn accept(&self) -> BoxFuture<'_, io::Result<(AnyConnection, SocketAddr)>> {
        Box::pin(async move {
            let (stream, remote) = TcpListener::accept(self).await?;
            // This fails if the peer has already disconnected, which the handshake will notice as
            // well.
            let _ = stream.set_nodelay(true);
            Ok((Box::new(stream) as AnyConnection, canonical(remote)))
        })
    }
}
