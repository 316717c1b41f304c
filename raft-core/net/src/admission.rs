//! Connection slots, shared so that no caller can take them all.
//!
//! When no slot is free, an idle connection is evicted: first by network, then by address, from the
//! one with the most connections, and there the one that was idle for longest. An attacker who
//! opens connections as fast as possible therefore evicts only their own. Other callers from the
//! same address have as long to send something as the attacker needs to fill that address's share.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ipnet::IpNet;
use thiserror::Error;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::limits::{Caller, Limits};

/// Connection slots of one listener; cheap to clone.
#[derive(Clone, Debug)]
pub struct Admission(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    limits: Limits,
    /// Minimum idle time before a connection can be evicted, in microseconds.
    min_idle: u64,
    begun: Instant,
    taken: Mutex<Occupancy>,
    displaced: AtomicU64,
    refused: AtomicU64,
}

/// Current connections.
///
/// - `all` is the number of seats in `networks`, which has no empty lists or maps.
#[derive(Debug, Default)]
struct Occupancy {
    all: usize,
    networks: HashMap<IpNet, HashMap<IpAddr, Vec<Arc<Seat>>>>,
}

#[derive(Debug, Default)]
struct Seat {
    /// Time of its last activity, in microseconds since the admission was created.
    moved: AtomicU64,
    /// Number of [`Busy`] guards. The connection can be evicted only at 0.
    busy: AtomicUsize,
    displaced: CancellationToken,
}

/// Error of a connection without a slot. All slots of its address, its network or the listener
/// belong to connections that are busy, or that have not been idle for long enough.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("connection refused: too many connections; retry later")]
pub struct Full;

/// Counters of an admission, for metrics.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Counts {
    /// Number of current connections.
    pub taken: usize,
    /// Maximum number of connections.
    pub total: usize,
    /// Total number of evicted connections.
    pub displaced: u64,
    /// Total number of refused connections.
    pub refused: u64,
}

impl Admission {
    /// Creates an admission with all slots free.
    #[must_use]
    pub fn new(limits: Limits) -> Admission {
        Admission::with_min_idle(limits, Duration::ZERO)
    }

    /// Creates an admission for connections that may be silent for a moment without being idle:
    /// only those that were silent for at least `min_idle` can be evicted.
    #[must_use]
    pub fn with_min_idle(limits: Limits, min_idle: Duration) -> Admission {
        Admission(Arc::new(Shared {
            limits,
            min_idle: u64::try_from(min_idle.as_micros()).unwrap_or(u64::MAX),
            begun: Instant::now(),
            taken: Mutex::default(),
            displaced: AtomicU64::new(0),
            refused: AtomicU64::new(0),
        }))
    }

    /// Assigns a slot to a caller. If none is free, evicts the connection that was idle for
    /// longest, among those of the network and address with the most connections. Never waits.
    pub fn admit(&self, from: IpAddr) -> Result<Slot, Full> {
        self.admit_with(from, CancellationToken::new())
    }

    /// Like [`Admission::admit`], for a slot that ends together with something else, such as a
    /// request with its connection. `displaced` is cancelled on eviction.
    pub fn admit_with(&self, from: IpAddr, displaced: CancellationToken) -> Result<Slot, Full> {
        let shared = &self.0;
        let caller = shared.limits.caller(from);
        let mut taken = shared.taken();
        let gone = match taken.make_room(&shared.limits, &caller, shared.silent_since()) {
            Ok(gone) => gone,
            Err(full) => {
                shared.refused.fetch_add(1, Ordering::Relaxed);
                return Err(full);
            }
        };
        if let Some(seat) = gone {
            shared.displaced.fetch_add(1, Ordering::Relaxed);
            seat.displaced.cancel();
        }
        let seat = Arc::new(Seat { displaced, ..Seat::default() });
        seat.moved.store(shared.now(), Ordering::Relaxed);
        let of_network = taken.networks.entry(caller.network).or_default();
        of_network.entry(caller.address).or_default().push(Arc::clone(&seat));
        taken.all += 1;
        assert!(taken.all <= shared.limits.total.max(1), "no more places than there are");
        drop(taken);
        Ok(Slot { shared: Arc::clone(shared), caller, seat })
    }

    /// Limits of the listener.
    #[must_use]
    pub fn limits(&self) -> &Limits {
        &self.0.limits
    }

    /// Current counters.
    #[must_use]
    pub fn counts(&self) -> Counts {
        Counts {
            taken: self.0.taken().all,
            total: self.0.limits.total,
            displaced: self.0.displaced.load(Ordering::Relaxed),
            refused: self.0.refused.load(Ordering::Relaxed),
        }
    }
}

impl Shared {
    fn taken(&self) -> MutexGuard<'_, Occupancy> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn now(&self) -> u64 {
        u64::try_from(self.begun.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Time of the last activity up to which a connection can be evicted; `None` if it is still too
    /// early for any.
    fn silent_since(&self) -> Option<u64> {
        if self.min_idle == 0 { Some(u64::MAX) } else { self.now().checked_sub(self.min_idle) }
    }
}

/// Eviction order of a seat: by the number of connections of its network, then of its address, then
/// by idle time. The greatest is evicted first.
type Turn = (usize, usize, std::cmp::Reverse<u64>);

impl Occupancy {
    /// Makes room for one more connection. Returns the seat to evict, already removed, or `None` if
    /// there was room.
    fn make_room(
        &mut self,
        limits: &Limits,
        caller: &Caller,
        silent_since: Option<u64>,
    ) -> Result<Option<Arc<Seat>>, Full> {
        let of_network = self.networks.get(&caller.network);
        let in_network = of_network.map_or(0, count);
        let at_address = of_network.and_then(|net| net.get(&caller.address)).map_or(0, Vec::len);
        let is_v6 = caller.address.is_ipv6();
        let per_address = if is_v6 { limits.per_network } else { limits.per_address };
        let address_full = caller.is_limited && at_address >= per_address;
        let network_full = caller.is_limited && in_network >= limits.per_network;
        if !address_full && !network_full && self.all < limits.total.max(1) {
            return Ok(None);
        }
        let found = self.longest_silent(silent_since, |network, address| {
            (!address_full || *address == caller.address)
                && (!network_full || *network == caller.network)
        });
        let (network, address, at) = found.ok_or(Full)?;
        self.take_out(network, address, at).map(Some).ok_or(Full)
    }

    /// Finds the next seat to evict, among the addresses that `among` accepts.
    fn longest_silent(
        &self,
        silent_since: Option<u64>,
        among: impl Fn(&IpNet, &IpAddr) -> bool,
    ) -> Option<(IpNet, IpAddr, usize)> {
        let mut first: Option<(Turn, (IpNet, IpAddr, usize))> = None;
        for (network, addresses) in &self.networks {
            let in_network = count(addresses);
            for (address, seats) in addresses.iter().filter(|(address, _)| among(network, address))
            {
                let is_idle = |seat: &Seat| {
                    !seat.is_busy() && Some(seat.moved.load(Ordering::Relaxed)) <= silent_since
                };
                let idle = seats.iter().enumerate().filter(|(_, seat)| is_idle(seat));
                let longest = idle.min_by_key(|(_, seat)| seat.moved.load(Ordering::Relaxed));
                let Some((at, seat)) = longest else { continue };
                let silent_since = std::cmp::Reverse(seat.moved.load(Ordering::Relaxed));
                let turn = (in_network, seats.len(), silent_since);
                if first.as_ref().is_none_or(|(best, _)| turn > *best) {
                    first = Some((turn, (*network, *address, at)));
                }
            }
        }
        first.map(|(_, slot)| slot)
    }

    fn take_out(&mut self, network: IpNet, address: IpAddr, at: usize) -> Option<Arc<Seat>> {
        let addresses = self.networks.get_mut(&network)?;
        let seats = addresses.get_mut(&address)?;
        let seat = seats.swap_remove(at);
        if seats.is_empty() {
            addresses.remove(&address);
        }
        if addresses.is_empty() {
            self.networks.remove(&network);
        }
        self.all -= 1;
        Some(seat)
    }

    /// Frees a slot, unless its connection was evicted already.
    fn leave(&mut self, caller: &Caller, seat: &Arc<Seat>) {
        let seats = self.networks.get(&caller.network).and_then(|of| of.get(&caller.address));
        let at = seats.and_then(|seats| seats.iter().position(|other| Arc::ptr_eq(other, seat)));
        if let Some(at) = at {
            self.take_out(caller.network, caller.address, at);
        }
    }
}

fn count(addresses: &HashMap<IpAddr, Vec<Arc<Seat>>>) -> usize {
    addresses.values().map(Vec::len).sum()
}

impl Seat {
    fn is_busy(&self) -> bool {
        self.busy.load(Ordering::Relaxed) > 0
    }
}

/// Slot of a connection; freed on drop.
#[derive(Debug)]
pub struct Slot {
    shared: Arc<Shared>,
    caller: Caller,
    seat: Arc<Seat>,
}

impl Slot {
    /// Records activity of the connection, which resets its idle time.
    pub fn moved(&self) {
        self.seat.moved.store(self.shared.now(), Ordering::Relaxed);
    }

    /// Protects the connection from eviction while the guard lives, because it is being served.
    #[must_use]
    pub fn busy(&self) -> Busy {
        self.seat.busy.fetch_add(1, Ordering::Relaxed);
        Busy { shared: Arc::clone(&self.shared), seat: Arc::clone(&self.seat) }
    }

    /// Token that is cancelled when the connection is evicted. The task that serves the connection
    /// must then close it.
    #[must_use]
    pub fn displaced(&self) -> &CancellationToken {
        &self.seat.displaced
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.shared.taken().leave(&self.caller, &self.seat);
    }
}

/// Guard of a connection that is being served.
#[derive(Debug)]
pub struct Busy {
    shared: Arc<Shared>,
    seat: Arc<Seat>,
}

impl Drop for Busy {
    fn drop(&mut self) {
        // The connection was not idle; it was waiting for us.
        self.seat.moved.store(self.shared.now(), Ordering::Relaxed);
        self.seat.busy.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    /// Admits a connection one millisecond after the previous one.
    async fn admit(admission: &Admission, from: &str) -> Result<Slot, Full> {
        advance(Duration::from_millis(1)).await;
        admission.admit(from.parse().unwrap())
    }

    async fn fill(admission: &Admission, from: &str, connections: usize) -> Vec<Slot> {
        let mut slots = Vec::new();
        for _ in 0..connections {
            slots.push(admit(admission, from).await.unwrap());
        }
        slots
    }

    fn gone(slots: &[Slot]) -> Vec<usize> {
        let gone = |(_, slot): &(usize, &Slot)| slot.displaced().is_cancelled();
        slots.iter().enumerate().filter(gone).map(|(at, _)| at).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn one_address_and_one_network_have_a_share_and_throw_out_their_own() {
        let admission = Admission::new(Limits::of(16));
        let stranger = fill(&admission, "192.0.2.1", 6).await;
        assert_eq!(gone(&stranger), [0, 1], "a quarter for one address");
        let neighbours = fill(&admission, "192.0.2.2", 4).await;
        assert_eq!(admission.counts().taken, 8, "half for one network");
        // The network is full: its address with the most connections loses one, no other address
        // does.
        let other = fill(&admission, "198.51.100.1", 1).await;
        let third = fill(&admission, "192.0.2.3", 1).await;
        assert_eq!((gone(&stranger).len(), gone(&neighbours).len()), (3, 0));
        assert_eq!((gone(&other).len(), gone(&third).len()), (0, 0));
        assert_eq!(admission.counts(), Counts { taken: 9, total: 16, displaced: 3, refused: 0 });
    }

    #[tokio::test(start_paused = true)]
    async fn when_all_is_taken_whoever_has_most_gives_way() {
        let admission = Admission::new(Limits::of(8));
        let mut strangers = Vec::new();
        for network in 1..=4 {
            strangers.extend(fill(&admission, &format!("192.0.{network}.1"), 2).await);
        }
        let known = fill(&admission, "198.51.100.1", 1).await;
        assert_eq!(gone(&strangers), [0], "the oldest of those with two");
        // One connection stays, however many more come from networks that already have many.
        for network in (1..=4).cycle().take(100) {
            strangers.extend(fill(&admission, &format!("192.0.{network}.1"), 1).await);
        }
        assert_eq!(gone(&known), [0; 0]);
        assert_eq!(admission.counts().taken, 8);
    }

    #[tokio::test(start_paused = true)]
    async fn the_longest_silent_goes_and_never_one_that_is_served() {
        let admission = Admission::new(Limits::of(16));
        let slots = fill(&admission, "192.0.2.1", 4).await;
        slots[0].moved();
        let busy = slots[1].busy();
        let fifth = fill(&admission, "192.0.2.1", 1).await;
        assert_eq!(gone(&slots), [2]);
        let rest = [slots[0].busy(), slots[3].busy(), fifth[0].busy()];
        assert_eq!(admit(&admission, "192.0.2.1").await.err(), Some(Full));
        assert_eq!(admission.counts().refused, 1);
        assert!(admit(&admission, "192.0.2.2").await.is_ok(), "others are not refused");
        // The connection that was served last has the shortest idle time.
        drop(rest);
        advance(Duration::from_millis(1)).await;
        drop(busy);
        let _sixth = fill(&admission, "192.0.2.1", 3).await;
        assert_eq!(gone(&slots), [0, 2, 3]);
    }

    #[tokio::test(start_paused = true)]
    async fn whoever_was_silent_for_a_moment_only_does_not_give_way_where_that_is_usual() {
        let admission = Admission::with_min_idle(Limits::of(1), Duration::from_secs(1));
        let connection = CancellationToken::new();
        let address = "192.0.2.1".parse().unwrap();
        let _first = admission.admit_with(address, connection.clone()).unwrap();
        assert_eq!(admit(&admission, "192.0.2.2").await.err(), Some(Full));
        advance(Duration::from_secs(1)).await;
        assert!(admit(&admission, "192.0.2.2").await.is_ok() && connection.is_cancelled());
    }

    #[tokio::test(start_paused = true)]
    async fn a_place_is_free_again_when_it_is_let_go() {
        let mut limits = Limits::of(2);
        limits.own_networks.insert(0, "10.0.0.0/8=unlimited".parse().unwrap());
        let admission = Admission::new(limits);
        for _ in 0..3 {
            let both = fill(&admission, "10.0.0.1", 2).await;
            assert_eq!(gone(&both), [0; 0]);
            assert_eq!(admission.counts().taken, 2);
        }
        assert_eq!(admission.counts(), Counts { taken: 0, total: 2, displaced: 0, refused: 0 });
    }
}
