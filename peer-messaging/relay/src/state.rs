//! State that all connections share.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use raft_core_base::metrics::Page;
use raft_core_net::Admission;
use telegraph_circuit::RelayKey;

use crate::accounts::Accounts;
use crate::config::RelayConfig;
use crate::metrics::Metrics;
use crate::pace::Pace;

/// Silence after which a circuit gives way to a new one: longer than a ring, and shorter than the
/// 20 s between the pings of two idle messengers.
const CIRCUIT_MIN_IDLE: Duration = Duration::from_secs(10);
/// The same for a line: it has missed a ping. Live lines would only displace each other in turn.
const LINE_MIN_IDLE: Duration = Duration::from_secs(35);

/// Function that sees and may alter the bytes of circuits; `false` cuts the circuit.
#[cfg(feature = "testing")]
type Interceptor = Box<dyn FnMut(&mut [u8]) -> bool + Send>;

pub(crate) struct State {
    pub(crate) config: RelayConfig,
    pub(crate) key: RelayKey,
    pub(crate) handshakes: Admission,
    pub(crate) lines: Admission,
    pub(crate) circuits: Admission,
    pub(crate) pace: Pace,
    pub(crate) metrics: Metrics,
    accounts: Mutex<Accounts>,
    #[cfg(feature = "testing")]
    interceptor: Mutex<Option<Interceptor>>,
}

impl State {
    pub(crate) fn new(config: RelayConfig, key: RelayKey) -> Self {
        let circuits = config.shares_of(config.max_circuits);
        Self {
            handshakes: Admission::new(config.shares_of(config.max_handshakes)),
            lines: Admission::with_min_idle(config.shares_of(config.max_lines), LINE_MIN_IDLE),
            circuits: Admission::with_min_idle(circuits, CIRCUIT_MIN_IDLE),
            pace: Pace::new(config.bytes_per_second),
            metrics: Metrics::new(),
            accounts: Mutex::default(),
            #[cfg(feature = "testing")]
            interceptor: Mutex::default(),
            config,
            key,
        }
    }

    pub(crate) fn accounts(&self) -> MutexGuard<'_, Accounts> {
        self.accounts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    #[cfg(feature = "testing")]
    pub(crate) fn interceptor(&self) -> MutexGuard<'_, Option<Interceptor>> {
        self.interceptor.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the page of `/metrics`.
    pub(crate) fn render(&self) -> String {
        let mut page = Page::new("telegraph_relay_");
        for (name, help, slots) in [
            ("handshakes", "Connections not yet authenticated.", &self.handshakes),
            ("lines", "Accounts reachable through this relay.", &self.lines),
            ("circuits", "Circuits that are open or being set up.", &self.circuits),
        ] {
            let counts = slots.counts();
            page.gauge(name, "", help, counts.taken);
            page.gauge(&format!("{name}_limit"), "", "Effective limit.", counts.total);
            let displaced = format!("{name}_displaced_total");
            page.counter(&displaced, "", "Evictions at the limit.", counts.displaced);
        }
        page.gauge("accounts", "", "Accounts whose login is remembered.", self.accounts().count());
        self.metrics.write(&mut page);
        page.finish()
    }
}

impl std::fmt::Debug for State {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("State").field("config", &self.config).finish_non_exhaustive()
    }
}
