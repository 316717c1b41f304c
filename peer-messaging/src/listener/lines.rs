//! Lines to our homes, on which the relays ring, and the circuits that answer them.

use std::future::pending;
use std::net::IpAddr;
use std::sync::Arc;

use futures_util::future::join_all;
use raft_core_net::{Admission, Admitted, Limits, Slot};
use telegraph_circuit::{Client, LineEvent, Ring};

use crate::listener::Listener;
use crate::listener::peer_server::Caller;
use crate::model::reach::{Home, Path};

/// Maximum numbers of incoming circuits. A network can use half, and an account there a quarter.
const KNOWN_CIRCUITS: usize = 48;
const STRANGERS_CIRCUITS: usize = 16;

/// Slots for incoming circuits. Strangers cannot take those of known callers.
struct Slots {
    known: Admission,
    strangers: Admission,
}

impl Listener {
    /// Keeps a line to each home, while there are relays and we have announced an address. Runs
    /// without end.
    pub(crate) async fn keep_lines(self: Arc<Self>) {
        let paths = &self.context.paths;
        let (mut relays, mut moved) = (paths.relays.subscribe(), paths.moved.subscribe());
        let slots = Slots {
            known: Admission::new(Limits::of(KNOWN_CIRCUITS)),
            strangers: Admission::new(Limits::of(STRANGERS_CIRCUITS)),
        };
        loop {
            moved.mark_unchanged();
            let client = relays.borrow_and_update().clone();
            let client = client.filter(|_| self.context.address_statement().is_some());
            let homes = client.as_ref().map(Client::homes).unwrap_or_default();
            let opening = |address| Home { address, is_connected: false, problem: None };
            paths.homes.send_replace(homes.iter().cloned().map(opening).collect());
            let mut lines = Vec::new();
            for home in &homes {
                lines.extend(client.as_ref().map(|it| self.keep_line(it, home, &slots)));
            }
            tokio::select! {
                () = async { join_all(lines).await; pending().await } => {}
                _ = relays.changed() => {}
                _ = moved.changed() => {}
            }
        }
    }

    async fn keep_line(self: &Arc<Self>, client: &Client, home: &str, slots: &Slots) {
        let report = |problem: Option<String>| {
            tracing::debug!(
                home,
                problem,
                "a relay connection is up, or failed with the problem shown and will be retried"
            );
            self.context.paths.homes.send_modify(|homes| {
                if let Some(it) = homes.iter_mut().find(|it| it.address == home) {
                    (it.is_connected, it.problem) = (problem.is_none(), problem);
                }
            });
        };
        let line = client.keep_line(home, |event| match event {
            LineEvent::Up => {
                report(None);
                self.delivery.retry_relayed();
            }
            LineEvent::Down(error) => report(Some(error.to_string())),
            LineEvent::Ring(ring) => {
                if let Some(slot) = self.admit(&ring, slots) {
                    let answer = Box::pin(self.clone().answer(client.clone(), ring, slot));
                    self.tasks.spawn(self.kill.clone().run_until_cancelled_owned(answer));
                }
            }
            _ => {}
        });
        Box::pin(line).await;
    }

    /// Returns no slot for a blocked caller. The ring then lapses, as if we were away.
    fn admit(&self, ring: &Ring, slots: &Slots) -> Option<Slot> {
        let account = ring.caller.account_id();
        let slots = match self.context.store.read_now(|view| view.peer_of(&account)).ok()? {
            Some(peer) if peer.is_refused() => return None,
            Some(peer) if peer.is_known => &slots.known,
            _ => &slots.strangers,
        };
        // Slots are shared out by address, so network and account are written as one.
        let [first, second, third, ..] = ring.network.to_be_bytes();
        let not_loopback = first | 0x80;
        slots.admit(IpAddr::from([not_loopback, second, third, account.as_bytes()[0]])).ok()
    }

    async fn answer(self: Arc<Self>, client: Client, ring: Ring, slot: Slot) {
        let network = format!("relayed {:016x}", ring.network);
        let caller = Caller { key: ring.caller, network, path: Path::Relayed };
        let answered = tokio::select! {
            answered = Box::pin(client.answer(ring)) => answered,
            () = slot.displaced().cancelled() => return,
            () = self.stop.cancelled() => return,
        };
        let circuit = match answered {
            Ok(circuit) => Admitted::new(circuit, slot),
            Err(error) => return tracing::debug!(%error, "failed to accept a relayed connection"),
        };
        // The ring is only the relay's word.
        if let Some((stream, key)) = self.handshake(circuit).await
            && key == caller.key
        {
            Box::pin(self.take(stream, caller)).await;
        }
    }
}
