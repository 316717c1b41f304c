//! Remote browsers while the program runs: who has sent a request, and whether it is unlocked.
//!
//! A request bears `KEY.CREDENTIAL`. The key is lasting, and says which browser this is. The
//! credential is the answer to the password, and exists only in memory.

pub(super) mod watched;

use std::collections::{HashMap, VecDeque};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use telegraph_interface::CommandError;
use telegraph_interface::view::online::Online;
use telegraph_sdk::internal::profile::vault::Vault;
use telegraph_sdk::internal::unix_ms;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use crate::browsers::{Browser, Browsers, hash, new_secret};
use crate::visitor::watched::Watched;

/// Interval at which running requests learn of a revocation, a lock or a new password.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// Minimum time between two writes of a browser's last use.
const USE_INTERVAL_MS: u64 = 60_000;
const MAX_STREAMS: usize = 2;
/// Number of a browser's connections that are never evicted. All browsers together leave room.
const PROTECTED_CONNECTIONS: usize = 6;

pub(super) struct Visitors {
    pub(super) browsers: Browsers,
    /// Lock time of a browser that has chosen none.
    lock_after: Duration,
    /// Browsers by the hashes of their keys. Strangers get no entry.
    states: Mutex<HashMap<String, State>>,
}

#[derive(Default)]
struct State {
    shared: Arc<Shared>,
    unlocked: Option<Arc<Unlocked>>,
    streams: VecDeque<CancellationToken>,
    use_recorded_unix_ms: u64,
}

/// What all requests of one browser share.
pub(super) struct Shared {
    revoked: CancellationToken,
    pub(super) connections: Arc<Semaphore>,
    /// Held during an attempt at the password.
    pub(super) attempt: Semaphore,
    pub(super) watched: Watched,
}

/// Access of a browser, from its password to its lock.
struct Unlocked {
    credential_hash: String,
    online: Arc<Online>,
    /// Vault from before the password was checked.
    vault: Vault,
    last_input_unix_ms: AtomicU64,
    ended: CancellationToken,
}

/// Sender of one request. Every remote request below `/api` has this among its extensions.
#[derive(Clone)]
pub(super) struct Visitor {
    pub(super) all: Arc<Visitors>,
    pub(super) id: String,
    pub(super) browser: Browser,
    pub(super) shared: Arc<Shared>,
    /// Present only if this very request bears the credential.
    unlocked: Option<Arc<Unlocked>>,
}

impl Default for Shared {
    fn default() -> Self {
        Self {
            revoked: CancellationToken::new(),
            connections: Arc::new(Semaphore::new(PROTECTED_CONNECTIONS)),
            attempt: Semaphore::new(1),
            watched: Watched::default(),
        }
    }
}

impl Visitors {
    pub(super) fn new(browsers: Browsers, lock_after: Duration) -> Arc<Self> {
        Arc::new(Self { browsers, lock_after, states: Mutex::default() })
    }

    /// Returns the browser or pairing link that these secrets belong to.
    pub(super) fn identify(
        self: &Arc<Self>,
        secrets: &str,
    ) -> Result<Option<Visitor>, CommandError> {
        let (key, credential) = secrets.split_once('.').unwrap_or((secrets, ""));
        let (id, now) = (hash(key), unix_ms());
        let Some(browser) = self.browsers.get(&id)? else { return Ok(None) };
        if browser.paired && browser.last_used_unix_ms.is_none() {
            // The link has to end before this request is answered. The next one repeats a failure.
            let _ = self.browsers.record_use(&id);
        }

        let mut states = self.states();
        let state = states.entry(id.clone()).or_default();
        state.lock_if(&id, |it| !it.holds(self.lock_after(&browser)));
        if browser.paired && now.abs_diff(state.use_recorded_unix_ms) >= USE_INTERVAL_MS {
            state.use_recorded_unix_ms = now;
            let (browsers, id) = (self.browsers.clone(), id.clone());
            tokio::task::spawn_blocking(move || browsers.record_use(&id));
        }
        let unlocked = state.unlocked.clone().filter(|it| it.credential_hash == hash(credential));
        Ok(Some(Visitor { all: self.clone(), id, browser, shared: state.shared.clone(), unlocked }))
    }

    /// Returns a new credential for a browser that has given the password. Any earlier one ends.
    pub(super) fn unlock(
        &self,
        id: &str,
        online: Arc<Online>,
        vault: Vault,
    ) -> Result<String, CommandError> {
        let (credential, mut states) = (new_secret()?, self.states());
        let state = states.entry(id.into()).or_default();
        state.lock_if(id, |_| true);
        state.unlocked = Some(Arc::new(Unlocked {
            credential_hash: hash(&credential),
            online,
            vault,
            last_input_unix_ms: unix_ms().into(),
            ended: state.shared.revoked.child_token(),
        }));
        Ok(credential)
    }

    /// Ends the running requests of browsers that are revoked or due to lock. Never returns.
    pub(super) async fn supervise(&self) {
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            self.states().retain(|id, state| {
                // Only running requests hold further references.
                if state.unlocked.is_none() && Arc::strong_count(&state.shared) == 1 {
                    return unix_ms().abs_diff(state.use_recorded_unix_ms) < USE_INTERVAL_MS;
                }
                let Ok(Some(browser)) = self.browsers.get(id) else {
                    state.shared.revoked.cancel();
                    state.lock_if(id, |_| true);
                    return false;
                };
                state.lock_if(id, |it| !it.holds(self.lock_after(&browser)));
                true
            });
        }
    }

    fn lock_after(&self, browser: &Browser) -> Duration {
        browser.lock_after_seconds.map_or(self.lock_after, |it| Duration::from_secs(it.into()))
    }

    fn states(&self) -> MutexGuard<'_, HashMap<String, State>> {
        self.states.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn lock_if(&mut self, id: &str, is_due: impl FnOnce(&mut Arc<Unlocked>) -> bool) {
        if let Some(unlocked) = self.unlocked.take_if(is_due) {
            unlocked.ended.cancel();
            unlocked.online.focus_for(id, None);
        }
    }
}

impl Unlocked {
    fn is_open(&self) -> bool {
        !self.ended.is_cancelled() && !self.online.ended.is_cancelled()
    }

    fn holds(&self, lock_after: Duration) -> bool {
        let idle_ms = unix_ms().abs_diff(self.last_input_unix_ms.load(Ordering::Relaxed));
        let vault = self.online.client.internal().profile().vault().ok().flatten();
        self.is_open()
            && (lock_after.is_zero() || Duration::from_millis(idle_ms) < lock_after)
            && vault.is_some_and(|it| it.has_password_of(&self.vault))
    }
}

impl Visitor {
    /// Returns the client, if this request may use it.
    pub(super) fn open(&self) -> Option<Arc<Online>> {
        self.unlocked.as_ref().filter(|it| it.is_open()).map(|it| it.online.clone())
    }

    /// Returns a token that is cancelled when the secrets of this request lose their rights.
    pub(super) fn ended(&self) -> CancellationToken {
        self.unlocked.as_ref().map_or(&self.shared.revoked, |it| &it.ended).child_token()
    }

    pub(super) fn lock_after(&self) -> Duration {
        self.all.lock_after(&self.browser)
    }

    pub(super) fn lock(&self) {
        self.unlocked.iter().for_each(|it| it.ended.cancel());
    }

    pub(super) fn record_input(&self) {
        self.unlocked
            .iter()
            .for_each(|it| it.last_input_unix_ms.store(unix_ms(), Ordering::Relaxed));
    }

    /// Returns a token that is cancelled when newer streams of events replace this one. The oldest
    /// gives way, because a phone that has slept leaves dead ones behind.
    pub(super) fn begin_stream(&self) -> CancellationToken {
        let (replaced, mut states) = (CancellationToken::new(), self.all.states());
        let streams = &mut states.entry(self.id.clone()).or_default().streams;
        streams.retain(|it| !it.is_cancelled());
        streams.push_back(replaced.clone());
        streams.drain(..streams.len().saturating_sub(MAX_STREAMS)).for_each(|it| it.cancel());
        replaced
    }
}
