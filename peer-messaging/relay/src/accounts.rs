//! Accounts that have shown a pass, with their newest logins and their shares.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use telegraph_circuit::Pass;
use telegraph_proto::account::{AccountId, DeviceId};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use crate::config::RelayConfig;
use crate::metrics::Refusal;
use crate::pace::{CallRate, Pace};
use crate::rings::Rings;

/// Number of accounts that are remembered for each that can be connected.
const REMEMBERED: usize = 6;

/// State that all connections of an account share.
#[derive(Debug)]
pub(crate) struct Account {
    pub(crate) circuits: Semaphore,
    pub(crate) calls: CallRate,
    pub(crate) pace: Pace,
    rings: Mutex<Rings>,
}

impl Account {
    pub(crate) fn rings(&self) -> MutexGuard<'_, Rings> {
        self.rings.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The newest login of an account.
#[derive(Debug, Clone)]
pub(crate) struct Login {
    pub(crate) account: Arc<Account>,
    /// Cancelled when another device shows a newer login.
    pub(crate) replaced: CancellationToken,
    device_id: DeviceId,
    unix_ms: u64,
    last_visit: u64,
    predecessors: Vec<AccountId>,
}

#[derive(Debug, Default)]
pub(crate) struct Accounts {
    logins: HashMap<AccountId, Login>,
    /// Predecessors of the accounts in `logins`.
    retired: HashSet<AccountId>,
    visits: u64,
}

impl Accounts {
    /// Records a verified pass. Fails if another device has logged in later, or another key has
    /// taken the name.
    pub(crate) fn enter(&mut self, pass: &Pass, config: &RelayConfig) -> Result<Login, Refusal> {
        if self.retired.contains(&pass.account_id) {
            return Err(Refusal::REPLACED);
        }
        let connected = config.max_handshakes + config.max_lines + 2 * config.max_circuits;
        if self.logins.len() >= REMEMBERED * connected {
            self.forget(connected);
        }
        for former in pass.predecessors.iter().filter_map(|it| self.logins.remove(it)) {
            former.replaced.cancel();
        }
        let login = self.logins.entry(pass.account_id).or_insert_with(|| Login {
            account: Arc::new(Account {
                circuits: Semaphore::new(config.max_circuits_per_account),
                calls: CallRate::new(config.account_calls_per_minute),
                pace: Pace::new(config.account_bytes_per_second),
                rings: Mutex::default(),
            }),
            replaced: CancellationToken::new(),
            device_id: pass.device_id,
            unix_ms: pass.login_unix_ms,
            last_visit: 0,
            predecessors: pass.predecessors.clone(),
        });
        self.retired.extend(&login.predecessors);
        self.visits += 1;
        login.last_visit = self.visits;
        if pass.device_id != login.device_id {
            if pass.login_unix_ms < login.unix_ms {
                return Err(Refusal::REPLACED);
            }
            std::mem::take(&mut login.replaced).cancel();
            login.device_id = pass.device_id;
        }
        login.unix_ms = login.unix_ms.max(pass.login_unix_ms);
        Ok(login.clone())
    }

    pub(crate) fn get(&self, account_id: &AccountId) -> Option<Login> {
        self.logins.get(account_id).cloned()
    }

    pub(crate) fn count(&self) -> usize {
        self.logins.len()
    }

    /// Forgets the `count` accounts without a connection that were seen longest ago.
    fn forget(&mut self, count: usize) {
        let unused = self.logins.iter().filter(|(_, it)| Arc::strong_count(&it.account) == 1);
        let mut unused: Vec<_> = unused.map(|(id, login)| (login.last_visit, *id)).collect();
        unused.sort_unstable();
        for (_, account_id) in unused.iter().take(count) {
            self.logins.remove(account_id);
        }
        self.retired = self.logins.values().flat_map(|it| &it.predecessors).copied().collect();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crowd_displaces_only_the_oldest_accounts_without_a_connection() {
        let config =
            RelayConfig { max_handshakes: 1, max_lines: 1, max_circuits: 1, ..Default::default() };
        let id = |number| AccountId::from_slice(&[number; 32]).unwrap();
        let pass = |number| Pass::new(id(number), DeviceId::new([0; 16]), 1, 2);
        let mut accounts = Accounts::default();
        let _connected = accounts.enter(&pass(0), &config).unwrap();
        for number in 1..=100 {
            accounts.enter(&pass(number), &config).unwrap();
            assert!(accounts.count() <= 24);
        }
        assert_eq!(
            [0, 1, 85].map(|number| accounts.get(&id(number)).is_some()),
            [true, false, true]
        );
    }
}
