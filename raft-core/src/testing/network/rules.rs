//! Rules of the network: blocked links, distances, bandwidths, delays and losses.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use raft_core_base::disk::sim::Random;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

/// Number of a host.
pub(super) type HostId = u16;

/// Delay before a lost packet is sent again; it doubles with each loss, as in TCP.
const RETRANSMISSION: Duration = Duration::from_millis(200);

/// Maximum number of losses of one packet, so that all data arrives unless the link is cut.
const LOSSES_MAX: u32 = 5;

/// One direction of a connection, to which the rules apply.
pub(super) trait Flow: Send + Sync {
    /// Returns the sender and the recipient.
    fn ends(&self) -> (HostId, HostId);

    /// Wakes the reader and the writer after a change of the rules.
    fn wake(&self);

    /// Resets the connection at both ends.
    fn reset(&self);
}

/// Size up to which a packet does not wait for those of other connections, in bytes.
const SMALL_BYTES: usize = 1500;

/// Link between a host and the rest of the network.
#[derive(Default)]
pub(super) struct Site {
    /// Shortest and longest time that a packet takes.
    pub(super) distance: (Duration, Duration),
    /// Rate towards the host; 0 for no limit.
    pub(super) bits_per_second: u64,
    /// Number of bytes sent to the host.
    pub(super) bytes: u64,
    busy_until: Option<Instant>,
}

impl Site {
    /// Queues a packet for the host, and returns the time at which it has left the queue.
    fn queue(&mut self, bytes: usize) -> Instant {
        self.bytes += bytes as u64;
        let nanos = (bytes as u64 * 8_000_000_000).checked_div(self.bits_per_second);
        let (now, takes) = (Instant::now(), Duration::from_nanos(nanos.unwrap_or(0)));
        let done = self.busy_until.unwrap_or(now).max(now) + takes;
        self.busy_until = Some(done);
        if bytes <= SMALL_BYTES { now + takes } else { done }
    }
}

/// The state of all links.
pub(super) struct Rules {
    state: Mutex<State>,
    changed: Notify,
}

struct State {
    random: Random,
    cuts: BTreeSet<(HostId, HostId)>,
    dark: BTreeSet<HostId>,
    delay: RangeInclusive<Duration>,
    lost_per_mille: u16,
    sites: BTreeMap<HostId, Site>,
    flows: Vec<Weak<dyn Flow>>,
}

impl Rules {
    /// Creates rules under which all data arrives immediately.
    pub(super) fn new(seed: u64) -> Rules {
        let state = State {
            random: Random::new(seed),
            cuts: BTreeSet::new(),
            dark: BTreeSet::new(),
            delay: Duration::ZERO..=Duration::ZERO,
            lost_per_mille: 0,
            sites: BTreeMap::new(),
            flows: Vec::new(),
        };
        Rules { state: Mutex::new(state), changed: Notify::new() }
    }

    /// Returns whether data from `from` reaches `to`.
    pub(super) fn passes(&self, from: HostId, to: HostId) -> bool {
        let state = self.lock();
        let dark = state.dark.contains(&from) || state.dark.contains(&to);
        !dark && !state.cuts.contains(&(from, to))
    }

    /// Draws the time of arrival of a packet sent now.
    pub(super) fn arrival(&self, from: HostId, to: HostId, bytes: usize) -> Instant {
        self.with_site(to, |site| site.queue(bytes)) + self.lock().transit(from, to)
    }

    pub(super) fn with_site<T>(&self, host: HostId, visit: impl FnOnce(&mut Site) -> T) -> T {
        visit(self.lock().sites.entry(host).or_default())
    }

    /// Waits until a connection is established: one packet has arrived in each direction.
    pub(super) async fn round_trip(&self, from: HostId, to: HostId) {
        loop {
            let changed = self.changed.notified();
            if self.passes(from, to) && self.passes(to, from) {
                break;
            }
            changed.await;
        }
        let there = self.lock().transit(from, to);
        let back = self.lock().transit(to, from);
        sleep_until(Instant::now() + there + back).await;
    }

    /// Registers a flow, to wake it when the rules change.
    pub(super) fn watch(&self, flow: &Arc<impl Flow + 'static>) {
        let flow: Arc<dyn Flow> = Arc::clone(flow) as Arc<dyn Flow>;
        let mut state = self.lock();
        state.flows.retain(|flow| flow.strong_count() > 0);
        state.flows.push(Arc::downgrade(&flow));
    }

    pub(super) fn cut(&self, from: HostId, to: HostId) {
        self.lock().cuts.insert((from, to));
    }

    pub(super) fn mend(&self, from: HostId, to: HostId) {
        self.lock().cuts.remove(&(from, to));
        self.wake();
    }

    pub(super) fn heal(&self) {
        let mut state = self.lock();
        state.cuts.clear();
        state.delay = Duration::ZERO..=Duration::ZERO;
        state.lost_per_mille = 0;
        drop(state);
        self.wake();
    }

    pub(super) fn delay(&self, range: RangeInclusive<Duration>) {
        self.lock().delay = range;
    }

    pub(super) fn lose(&self, per_mille: u16) {
        self.lock().lost_per_mille = per_mille;
    }

    pub(super) fn reset(&self, one: HostId, other: HostId) {
        for flow in self.flows() {
            if [(one, other), (other, one)].contains(&flow.ends()) {
                flow.reset();
            }
        }
    }

    pub(super) fn switch_off(&self, host: HostId) {
        self.lock().dark.insert(host);
    }

    pub(super) fn switch_on(&self, host: HostId) {
        if !self.lock().dark.remove(&host) {
            return;
        }
        for flow in self.flows() {
            let (from, to) = flow.ends();
            if from == host || to == host {
                flow.reset();
            }
        }
        self.wake();
    }

    fn wake(&self) {
        self.changed.notify_waiters();
        self.flows().iter().for_each(|flow| flow.wake());
    }

    /// Collects the flows first, because a flow holds its own lock while it checks the rules.
    fn flows(&self) -> Vec<Arc<dyn Flow>> {
        self.lock().flows.iter().filter_map(Weak::upgrade).collect()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn transit(&mut self, from: HostId, to: HostId) -> Duration {
        let distance = |host| self.sites.get(&host).map(|site| site.distance);
        let (near, far) =
            distance(from).max(distance(to)).filter(|_| from != to).unwrap_or_default();
        let (least, most) = (*self.delay.start() + near, *self.delay.end() + far);
        let spread = u64::try_from(most.saturating_sub(least).as_micros()).unwrap_or(u64::MAX);
        let mut time = least + Duration::from_micros(self.random.below(spread.saturating_add(1)));
        let mut pause = RETRANSMISSION;
        for _ in 0..LOSSES_MAX {
            if self.random.below(1000) >= u64::from(self.lost_per_mille) {
                break;
            }
            time += pause;
            pause *= 2;
        }
        time
    }
}
