//! The limits of each token. They are counted by its name, and by each node for itself.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use raft_core_base::metrics::CounterFamily;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use crate::gateway::problem::{Kind, Problem};
use crate::settings::TokenLimits;
use crate::tokens::Caller;

/// A caller may spend the rate of this time at once.
const BURST: Duration = Duration::from_secs(1);

/// Longest advised pause. A retry must come well within the life of its key.
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// Number of a caller's waiting queries that may do their first or last read at a time.
const READS_OF_WAITS: usize = 16;

/// What a caller keeps open. Each kind has slots of its own.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Pool {
    Requests,
    Waits,
    Feeds,
}

pub(super) struct Quotas {
    rate: Option<u32>,
    keys: Option<u32>,
    /// In the order of [`Pool`].
    open: [Option<u32>; 3],
    /// Only names from the token file get an entry, so callers cannot grow this.
    accounts: Mutex<HashMap<String, Account>>,
    pub(super) refusals: CounterFamily,
}

struct Account {
    /// Time at which the admitted requests would be over if they had come at the permitted rate.
    spent_until: Instant,
    open: [Option<Arc<Semaphore>>; 3],
    reads_of_waits: Arc<Semaphore>,
    /// When each of its idempotency keys was new, oldest first.
    keys: VecDeque<Instant>,
}

impl Pool {
    pub(super) fn name(self) -> &'static str {
        ["requests", "waits", "feeds"][self as usize]
    }
}

impl Quotas {
    pub(super) fn new(limits: TokenLimits) -> Quotas {
        Quotas {
            rate: limits.token_rate,
            keys: limits.token_keys,
            open: [limits.token_requests, limits.token_waits, limits.token_feeds],
            accounts: Mutex::default(),
            refusals: CounterFamily::new("limit", &["rate", "requests", "waits", "feeds", "keys"]),
        }
    }

    /// Counts a request towards the rate. A refused one does not count.
    pub(super) fn count_request(&self, caller: &Caller) -> Result<(), Problem> {
        let Some(rate) = self.rate else { return Ok(()) };
        let is_admitted = self.with_account(caller, |account| {
            let now = Instant::now();
            let until = account.spent_until.max(now) + Duration::from_secs(1) / rate;
            (until <= now + BURST).then(|| account.spent_until = until)
        });
        is_admitted.ok_or_else(|| self.refuse("rate", &format!("send {rate} requests a second")))
    }

    /// Takes a place in the caller's share of a pool, if that is limited.
    pub(super) fn share(
        &self,
        caller: &Caller,
        pool: Pool,
    ) -> Result<Option<OwnedSemaphorePermit>, Problem> {
        let Some(limit) = self.open[pool as usize] else { return Ok(None) };
        let places = self.with_account(caller, |account| account.open[pool as usize].clone());
        let place = places.map(Semaphore::try_acquire_owned).transpose();
        place.map_err(|_| self.refuse(pool.name(), &format!("have {limit} open {}", pool.name())))
    }

    pub(super) fn reads_of_waits(&self, caller: &Caller) -> Arc<Semaphore> {
        self.with_account(caller, |account| Arc::clone(&account.reads_of_waits))
    }

    /// Counts a new key for its `life`. Fails with the time until the caller has room again.
    pub(super) fn count_key(&self, caller: &Caller, life: Duration) -> Result<(), Duration> {
        let Some(limit) = self.keys else { return Ok(()) };
        self.with_account(caller, |Account { keys, .. }| {
            let now = Instant::now();
            while keys.pop_front_if(|since| *since + life <= now).is_some() {}
            if keys.len() >= limit as usize {
                return Err(keys[0] + life - now);
            }
            keys.push_back(now);
            Ok(())
        })
    }

    /// Takes back the count of a key that has not been stored anew.
    pub(super) fn refund_key(&self, caller: &Caller) {
        if self.keys.is_some() {
            self.with_account(caller, |account| account.keys.pop_back());
        }
    }

    pub(super) fn refuse_key(&self, life: Duration, pause: Duration) -> Problem {
        let limit = self.keys.unwrap_or_default();
        let allowed = format!("use {limit} new idempotency keys in {} s", life.as_secs());
        self.refuse("keys", &allowed).retry_after(pause.min(PAUSE_MAX))
    }

    fn refuse(&self, limit: &'static str, allowed: &str) -> Problem {
        self.refusals.one(limit);
        Kind::TooManyRequests.because(format!(
            "a token may {allowed} at this node; retry later, or ask the operator to raise \
             --token-{limit}"
        ))
    }

    fn with_account<T>(&self, caller: &Caller, work: impl FnOnce(&mut Account) -> T) -> T {
        let mut accounts = self.accounts.lock().unwrap_or_else(PoisonError::into_inner);
        work(accounts.entry(caller.name().into()).or_insert_with(|| Account {
            spent_until: Instant::now(),
            open: self.open.map(|limit| Some(Semaphore::new(limit? as usize).into())),
            reads_of_waits: Semaphore::new(READS_OF_WAITS).into(),
            keys: VecDeque::new(),
        }))
    }
}
