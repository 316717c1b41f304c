//! Accepting connections: each is authenticated in its own task and only then served.
//!
//! Any host that reaches the port can connect, so no handshake may delay another one.
//! Unauthenticated connections have a separate limit. When it is reached, the one that has been
//! silent the longest is closed to make room for the next. A member only needs a few round trips to
//! authenticate.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use raft_core_net::{Admission, Admitted, Counts, Full, Limits, Slot, accept_with, descriptors};
use raft_core_wire::rpc::keepalive::Keepalive;
use raft_core_wire::rpc::receipts::Receipts;
use raft_core_wire::rpc::tls::MemberTls;
use rustls::{AlertDescription, CertificateError, Error as TlsError};
use tokio::sync::mpsc;

use crate::config::{Config, MEMBERS_MAX};
use crate::runtime::tasks::TaskSet;
use crate::telemetry::throttle::Throttle;
use crate::transport::socket::{Remote, Socket};
use crate::transport::{Acceptor, AnyConnection, CurrentCredentials};

/// Share of the file descriptors for unauthenticated connections, in percent.
const HANDSHAKES_PERCENT: usize = 10;

/// Share of the file descriptors for connections of members and clients, in percent.
const CONNECTIONS_PERCENT: usize = 25;

/// Maximum number of authenticated connections waiting to be served.
const READY: usize = 16;

/// Minimum time that a caller has for its handshake. Clients may be much farther away than members,
/// and a slow handshake is displaced if its place is needed.
const HANDSHAKE_MIN: Duration = Duration::from_secs(10);

/// Connection limits.
#[derive(Clone, Debug)]
pub(crate) struct ConnectionLimits {
    /// Connections during the handshake, from any host.
    handshakes: Admission,
    /// Connections of members and of the service's clients.
    served: Admission,
}

impl ConnectionLimits {
    /// Creates the configured limits, reduced to what the process's file descriptors allow.
    pub(crate) fn new(config: &Config) -> ConnectionLimits {
        let (handshakes, served) = (config.max_handshakes, config.max_connections);
        let total = descriptors::affordable(with_bulk(served), CONNECTIONS_PERCENT);
        if total < served {
            let limit = descriptors::limit();
            tracing::warn!(
                limit,
                total,
                configured = served,
                "reduced the connection limit to fit the open file limit; raise ulimit -n"
            );
        }
        // Authenticated peers are trusted, so a single one may use all connections.
        let served = Limits { total, per_network: total, per_address: total, own_networks: vec![] };
        let handshakes = descriptors::affordable(handshakes, HANDSHAKES_PERCENT);
        ConnectionLimits {
            handshakes: Admission::new(Limits::of(handshakes)),
            served: Admission::new(served),
        }
    }

    /// Connection counts by state.
    pub(crate) fn counts(&self) -> [(&'static str, Counts); 2] {
        [("handshake", self.handshakes.counts()), ("served", self.served.counts())]
    }
}

/// Adds a place for the bulk connection of each member that fits, so that a member counts as two.
fn with_bulk(max_connections: usize) -> usize {
    max_connections.saturating_add((max_connections / 2).min(MEMBERS_MAX - 1))
}

/// Accepts connections until the node stops, and returns the authenticated ones.
pub(crate) fn accept(
    listener: Box<dyn Acceptor>,
    credentials: Option<CurrentCredentials>,
    timeout: Duration,
    limits: &ConnectionLimits,
    tasks: &TaskSet,
) -> mpsc::Receiver<io::Result<Socket>> {
    let (ready, sockets) = mpsc::channel(READY);
    let throttle = Arc::new(Throttle::default());
    let (of_node, limits) = (tasks.clone(), limits.clone());
    tasks.spawn(async move {
        loop {
            let (stream, remote) = accept_with(|| listener.accept()).await;
            let Ok(slot) = limits.handshakes.admit(remote.ip()) else { continue };
            let tls = credentials.as_ref().map(|now| now.borrow().clone());
            let (ready, served) = (ready.clone(), limits.served.clone());
            let (tasks, throttle) = (of_node.clone(), Arc::clone(&throttle));
            of_node.spawn_aside(async move {
                let stream = Admitted::new(stream, slot);
                let settled = authenticate(stream, tls, || served.admit(remote.ip()));
                let made = tokio::time::timeout(timeout.max(HANDSHAKE_MIN), settled).await;
                match made.map_err(io::Error::from).and_then(|made| made) {
                    Ok((stream, has_member_rights)) => {
                        let stream = Keepalive::SERVER.watch(stream, Receipts::of_server());
                        let remote = Remote { address: Some(remote), has_member_rights };
                        let socket = Socket::new(Box::new(stream), remote, &tasks);
                        let _ = ready.send(Ok(socket)).await;
                    }
                    // A peer that disconnects without sending data, such as a port check, is not
                    // worth a warning.
                    Err(error) if !is_farewell(&error) && throttle.passes(()) => {
                        let why = explain(&error);
                        tracing::warn!(
                            %remote,
                            %error,
                            why,
                            "connections are refused: the handshake failed; check the TLS settings \
                             on both sides"
                        );
                    }
                    Err(error) => tracing::debug!(%remote, %error, "a connection was refused"),
                }
            });
        }
    });
    sockets
}

/// Performs the TLS handshake, which proves that the peer has a certificate of the members'
/// authority, and counts the connection as authenticated. Without TLS, every connection is.
/// Also returns whether the peer has the rights of a member.
async fn authenticate(
    mut stream: Admitted<AnyConnection>,
    tls: Option<MemberTls>,
    admit: impl FnOnce() -> Result<Slot, Full>,
) -> io::Result<(AnyConnection, bool)> {
    let Some(tls) = tls else {
        stream.move_to(admit().map_err(io::Error::other)?);
        return Ok((Box::new(stream) as AnyConnection, true));
    };
    let mut stream = tls.accept(stream).await?;
    stream.get_mut().0.move_to(admit().map_err(io::Error::other)?);
    let is_member = tls.is_member(&stream);
    Ok((Box::new(stream) as AnyConnection, is_member))
}

fn is_farewell(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset)
}

/// Explains a handshake error to operators who do not know TLS.
fn explain(error: &io::Error) -> &'static str {
    let tls = error.get_ref().and_then(|inner| inner.downcast_ref::<TlsError>());
    match tls {
        Some(TlsError::NoCertificatesPresented) => {
            "the caller shows no certificate: this is the port between members, not the one for \
             users"
        }
        Some(TlsError::InvalidMessage(_)) => "the caller does not speak TLS",
        Some(TlsError::InvalidCertificate(CertificateError::ExpiredContext { .. })) => {
            "the caller's certificate has expired"
        }
        Some(TlsError::InvalidCertificate(CertificateError::NotValidYetContext { .. })) => {
            "the caller's certificate is not valid yet: the clock here or there is wrong"
        }
        Some(TlsError::InvalidCertificate(_)) => {
            "the caller's certificate is not signed by this cluster's CA"
        }
        Some(TlsError::AlertReceived(AlertDescription::CertificateExpired)) => {
            "the caller finds that our certificate has expired, or is not valid yet"
        }
        Some(TlsError::AlertReceived(AlertDescription::UnknownCA)) => {
            "the caller does not trust the CA that signed our certificate"
        }
        _ => "the caller did not authenticate as a member",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_configured_connections_for_each_member_suffice() {
        for others in 1..MEMBERS_MAX {
            assert_eq!(with_bulk(2 * others), 3 * others);
            assert!(with_bulk(2 * others + 5) >= 3 * others + 5);
        }
    }
}
