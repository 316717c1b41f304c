//! Decision which peers get a reverse connection, and its memory across restarts.

use std::net::{IpAddr, SocketAddr};

use crate::context::{MessengerContext, addresses_in};
use crate::store::error::StoreError;
use crate::store::people::peer::Peer;

/// Precision of the stored time, which only ranks the peers: an hour.
const PRECISION_MS: u64 = 3_600_000;

impl MessengerContext {
    /// Returns `true` if we are visible, and nothing shows that this contact can call us.
    pub(crate) fn needs_way_back(&self, peer: &Peer) -> bool {
        peer.is_known
            && !peer.is_held()
            && !peer.state.is_gone
            && !self.paths.has_called(&peer.account_id(), peer.address_sequence)
            && self.may_be_unreachable()
    }

    /// Keeps a way back to a peer that was reached at its own address, if it needs one.
    pub(crate) async fn offer_way_back(&self, peer: &Peer) {
        if self.needs_way_back(peer) {
            // A store that cannot write has reported that itself, and can still send.
            let _ = self.remember_way_back(peer, true).await;
            self.ways_back.keep(peer.number);
        }
    }

    /// Stores whether later processes have to connect to a peer by themselves.
    pub(crate) async fn remember_way_back(
        &self,
        peer: &Peer,
        is_needed: bool,
    ) -> Result<(), StoreError> {
        let (number, unix_ms) = (peer.number, if is_needed { self.unix_ms() } else { 0 });
        if unix_ms.abs_diff(peer.state.way_back_unix_ms) < PRECISION_MS {
            return Ok(());
        }
        let write = self.store.write(move |view| {
            let mut peer = view.peer(number)?;
            peer.state.way_back_unix_ms = unix_ms;
            view.put_peer(&peer)
        });
        write.await
    }

    /// Takes up the ways back of earlier processes.
    pub(crate) async fn resume_ways_back(&self) {
        if !self.may_be_unreachable() {
            return;
        }
        let is_kept = |peer: &Peer| peer.state.way_back_unix_ms > 0 && !peer.is_held();
        let peers = self.store.read(move |view| view.newest_peers(usize::MAX, is_kept)).await;
        let mut peers = peers.unwrap_or_default();
        peers.sort_by_key(|peer| peer.state.way_back_unix_ms);
        peers.iter().for_each(|peer| self.ways_back.keep(peer.number));
    }

    /// A listener at loopback is announced only to people on this machine, who all reach it.
    fn may_be_unreachable(&self) -> bool {
        let listen = self.config.listen.ip();
        let is_own = |ip: IpAddr| ip.is_loopback() && (ip == listen || listen.is_unspecified());
        let is_here = |it: &String| it.parse().is_ok_and(|it: SocketAddr| is_own(it.ip()));
        self.address_statement().is_some_and(|it| !addresses_in(&it).iter().all(is_here))
    }
}
