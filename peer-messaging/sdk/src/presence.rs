//! Presence: an address that others can reach. It is announced to managers and contacts, kept by
//! heartbeats, and checked as long as this client is online.

pub(crate) mod address;
mod announcement;
pub(crate) mod heartbeat;
pub(crate) mod port_mapping;
pub(crate) mod reachability;
pub(crate) mod relays;
mod restores;
mod second_program;
mod standing;

use std::net::SocketAddr;

use futures_util::future::select;
use peer_messaging::reach::Home;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::directory::watch::KeyWatch;
use crate::error::ClientError;
use crate::event::ClientEvent;
use crate::log_target::LOG;
use crate::presence::heartbeat::{HeartbeatTask, PresenceContext};
use crate::presence::port_mapping::{PortMapper, PortMapping};
use crate::presence::reachability::{Reachability, is_behind_router};
use crate::presence::relays::{Outlook, PassKeeper};
use crate::presence::standing::Standing;

/// Lease and announced address of one messenger.
///
/// - The task ends with [`Presence::stop`], or by itself when the session is over. The messenger
///   continues in both cases, as signed and pinned data needs no manager. Only if a newer login has
///   replaced the session, the messenger ends, too: the user would not see its messages on the
///   device in use.
#[derive(Debug)]
pub(crate) struct Presence {
    address: watch::Receiver<Option<SocketAddr>>,
    stop: CancellationToken,
    replaced: CancellationToken,
    task: JoinHandle<()>,
    mapper: PortMapper,
    outlook: watch::Receiver<Outlook>,
    standing: watch::Receiver<Standing>,
    /// Whether the user has said at which address others reach this client.
    is_advertised: bool,
}

impl Presence {
    /// Announces the address that leads to the managers, and starts the heartbeats. `manager` is
    /// the assumed address of a manager. Without a reachable manager, the address is announced to
    /// contacts alone, and to the managers as soon as one can be reached. Fails with `SessionEnded`
    /// if the session is over, and if the sequence number of the announcement cannot be saved.
    pub(crate) async fn start(
        context: PresenceContext,
        manager: Option<SocketAddr>,
        mut pass: PassKeeper,
        mut keys: KeyWatch,
    ) -> Result<Self, ClientError> {
        let (announced, address) = watch::channel(None);
        let replaced = CancellationToken::new();
        let (mapper, is_advertised) = (context.mapper.clone(), context.advertise.is_some());
        let mut heartbeat = HeartbeatTask::new(context, announced, replaced.clone());
        heartbeat.start(manager).await?;
        let mut is_read = false;
        if heartbeat.managers_reachable {
            // A program that sends one message must learn of a stolen key before.
            let limit = heartbeat.request_timeout();
            let (_, _, read) = tokio::join!(
                timeout(limit, Box::pin(heartbeat.restores.check())),
                timeout(limit, Box::pin(pass.renew())),
                timeout(limit, Box::pin(keys.read(false)))
            );
            is_read = read == Ok(true);
        }
        let (stop, outlook) = (CancellationToken::new(), pass.outlook.subscribe());
        let standing = heartbeat.standing.subscribe();
        let beats = Box::pin(heartbeat.run(stop.clone()));
        let renewals = select(Box::pin(pass.run(address.clone())), Box::pin(keys.run(is_read)));
        let task = tokio::spawn(async move { drop(select(beats, renewals).await) });
        Ok(Self { address, stop, replaced, task, mapper, outlook, standing, is_advertised })
    }

    /// Returns how others reach a visible client with these homes.
    pub(crate) fn reachability(&self, homes: &[Home]) -> Reachability {
        let Some(address) = self.address() else { return Reachability::Unreachable };
        let Outlook { seen_ip, has_relays } = *self.outlook.borrow();
        let is_forwarded = self.is_advertised || self.mapper.address().is_some();
        let are_down = !homes.is_empty() && homes.iter().all(|home| home.problem.is_some());
        if is_forwarded || !seen_ip.is_some_and(|seen| is_behind_router(address.ip(), seen)) {
            Reachability::Direct
        } else if has_relays && !are_down {
            Reachability::Relayed
        } else {
            Reachability::Unreachable
        }
    }

    /// Returns the announced address, or `None` while no address is known that others could use.
    pub(crate) fn address(&self) -> Option<SocketAddr> {
        *self.address.borrow()
    }

    /// Returns why others cannot find this client now, unless its session is over.
    pub(crate) fn problem(&self) -> Option<ClientEvent> {
        self.standing.borrow().problem().filter(|_| !self.task.is_finished())
    }

    pub(crate) fn port_mapping(&self) -> PortMapping {
        self.mapper.state()
    }

    /// Returns `true` if a session of another device has replaced this one, and the messenger is
    /// shut down.
    pub(crate) fn was_replaced(&self) -> bool {
        self.replaced.is_cancelled()
    }

    /// Stops the heartbeats, and notifies the managers if they answer at once. Otherwise the lease
    /// runs out by itself.
    pub(crate) async fn stop(self) {
        self.stop.cancel();
        self.mapper.stop().await;
        if let Err(error) = self.task.await {
            tracing::error!(
                target: LOG, %error,
                "the heartbeat task crashed, so the server may have shown you as offline; report \
                 this as a bug"
            );
        }
    }

    /// Stops like a killed process, without notifying the managers.
    pub(crate) async fn halt(self) {
        self.task.abort();
        let _ = self.task.await;
    }
}
