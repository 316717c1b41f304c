//! A relay's listeners and tasks.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use raft_core_net::{Admission, Admitted, Listener, listen};
use telegraph_circuit::RelayKey;
use telegraph_circuit::frame::ALPN;
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::config::{RelayConfig, RelayError};
use crate::state::State;
use crate::{connection, operations};

/// A running relay. Dropping it closes all connections.
#[derive(Debug)]
pub struct Relay {
    state: Arc<State>,
    local_addr: SocketAddr,
    operations_addr: Option<SocketAddr>,
    stop: CancellationToken,
    tasks: TaskTracker,
}

impl Relay {
    /// Starts a relay on the current tokio runtime, and raises the process's limit of open files.
    /// Fails if the configuration is invalid, or an address cannot be bound.
    pub fn bind(config: RelayConfig, key: &RelayKey) -> Result<Self, RelayError> {
        config.validate()?;
        let tls = key.identity().and_then(|it| it.server(&[ALPN]).map_err(io::Error::other));
        let tls = TlsAcceptor::from(Arc::new(tls.map_err(RelayError::Tls)?));
        let state = Arc::new(State::new(config.affordable(), key.clone()));
        let (clients, local_addr) = bind(state.config.listen, state.handshakes.clone())?;
        let slots = Admission::new(state.config.shares_of(operations::CONNECTIONS));
        let operators = state.config.operations_listen.map(|address| bind(address, slots));
        let (operators, operations_addr) = operators.transpose()?.unzip();
        let (stop, tasks) = (CancellationToken::new(), TaskTracker::new());
        let relay = Self { state, local_addr, operations_addr, stop, tasks };
        relay.accept(clients, move |state, stream, from| {
            connection::serve(state, tls.clone(), stream, from)
        });
        if let Some(operators) = operators {
            relay.accept(operators, |state, stream, _| operations::serve(state, stream));
        }
        Ok(relay)
    }

    /// Address at which clients are accepted.
    pub fn local_addr(&self) -> SocketAddr {
        self.local_addr
    }

    /// Address of health and metrics, if they have one.
    pub fn operations_addr(&self) -> Option<SocketAddr> {
        self.operations_addr
    }

    /// Returns the page of `/metrics`.
    pub fn metrics(&self) -> String {
        self.state.render()
    }

    /// Closes all connections, and waits until the ports are free. Senders repeat what was cut.
    pub async fn shutdown(&self) {
        self.stop.cancel();
        self.tasks.close();
        self.tasks.wait().await;
    }

    /// Lets a test see and alter all bytes of circuits. `false` cuts the circuit.
    #[cfg(feature = "testing")]
    pub fn intercept(&self, passes: impl FnMut(&mut [u8]) -> bool + Send + 'static) {
        *self.state.interceptor() = Some(Box::new(passes));
    }

    fn accept<F: Future<Output = ()> + Send + 'static>(
        &self,
        listener: Listener,
        serve: impl Fn(Arc<State>, Admitted<TcpStream>, IpAddr) -> F + Send + 'static,
    ) {
        let (state, stop, tasks) = (self.state.clone(), self.stop.clone(), self.tasks.clone());
        self.tasks.spawn(async move {
            while let Some((stream, from)) = stop.run_until_cancelled(listener.accept()).await {
                let serving = Box::pin(serve(state.clone(), stream, from.ip()));
                tasks.spawn(stop.child_token().run_until_cancelled_owned(serving));
            }
        });
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

fn bind(address: SocketAddr, slots: Admission) -> Result<(Listener, SocketAddr), RelayError> {
    let bound = listen(address).and_then(|socket| {
        let address = socket.local_addr()?;
        Ok((Listener::new(socket, slots)?, address))
    });
    bound.map_err(|source| RelayError::Bind { address, source })
}
