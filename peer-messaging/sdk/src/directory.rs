//! The managers as the messenger's address book: verified, confirmed at first contact, and cached.

pub(crate) mod clock;
mod comparison;
mod confirmation;
mod error;
pub(crate) mod key_log;
pub mod managers;
pub mod person;
pub(crate) mod watch;

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use futures_util::future::BoxFuture;
use peer_messaging::{Confirmation, Contact, Directory, DirectoryError};
use telegraph_proto::account::{AccountId, Username};
use telegraph_proto::rest;
use tokio::sync::Notify;
use tokio::time::timeout;

use crate::directory::comparison::{ComparisonError, agreement};
pub(crate) use crate::directory::error::LookupError;
use crate::directory::key_log::KeyLog;
use crate::directory::managers::ManagerClient;
use crate::directory::managers::error::ManagerError;
use crate::directory::managers::unavailability::Cause;
use crate::directory::person::{Person, VerificationError};
use crate::event::{ClientEvent, EventSender};
use crate::log_target::LOG;
use crate::profile::Profile;

/// Maximum number of users kept in memory. When it is reached, the cache is cleared and users are
/// looked up again.
const MAX_CACHED: usize = 4096;
/// Number of times that managers are asked while they do not agree yet: one of them may lag behind.
const AGREEMENT_ROUNDS: usize = 5;
/// Delay between two such rounds.
const AGREEMENT_INTERVAL: Duration = Duration::from_millis(200);
/// Maximum time to ask managers about a user who is already known. No delivery is attempted
/// meanwhile, even if that user announces a new address, which is how clients find each other
/// without managers.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(3);

/// Looks up users, and believes only what they signed themselves.
///
/// - With a roster, the key log judges each key before it is pinned (`directory/confirmation.rs`).
/// - Without one, each key that is new to this process is compared: `k + 1` of the `2k + 1`
///   managers have to name it. When fewer can be reached, those have to agree, and the user is
///   notified ([`ClientEvent::FewCompared`]). That finds a manager that errs, not one that lies.
/// - When no manager answers, the cached answer is used: it is signed, and TLS checks the key at
///   the address (bounded-stale reads).
#[derive(Debug, Clone)]
pub(crate) struct ManagerDirectory {
    managers: ManagerClient,
    cluster_id: [u8; 16],
    events: EventSender,
    /// Weak reference: a messenger that is still shutting down must not keep the profile locked.
    profile: Weak<Profile>,
    cache: Arc<Mutex<HashMap<Username, Person>>>,
    pub(crate) keys: Arc<KeyLog>,
    /// Notified when an unknown key calls.
    strangers: Arc<Notify>,
}

impl ManagerDirectory {
    /// Creates an empty directory. Events are sent to `events`; the size of the cluster is saved in
    /// `profile`.
    pub(crate) fn new(
        managers: ManagerClient,
        cluster_id: [u8; 16],
        events: EventSender,
        profile: &Arc<Profile>,
    ) -> Self {
        let profile = Arc::downgrade(profile);
        let keys =
            KeyLog::new(managers.clone(), cluster_id, events.clone(), profile.clone()).into();
        let (cache, strangers) = Default::default();
        Self { managers, cluster_id, events, profile, cache, keys, strangers }
    }

    /// Returns the account that has this name, and its addresses.
    pub(crate) async fn by_name(&self, username: &Username) -> Result<Person, LookupError> {
        let known = self.cache().get(username).cloned();
        let found = match &known {
            None => self.first_contact(username).await,
            Some(known) => self.look_again(known).await,
        };
        match (Box::pin(self.correct(username, found)).await, known) {
            (Ok(person), _) => Ok(self.cache_newer(person)),
            (Err(LookupError::Managers(error)), Some(known)) if may_serve_stale(&error) => {
                tracing::debug!(
                    target: LOG, %error,
                    "no server answers; using the cached record"
                );
                Ok(known)
            }
            (Err(error), _) => Err(error),
        }
    }

    /// Returns the user that has this account. The id is the hash of the key, but any account can
    /// sign a claim to any name. The name is believed only when a lookup of the name leads back to
    /// the account.
    pub(crate) async fn by_account(&self, account: &AccountId) -> Result<Person, LookupError> {
        let known = self.cache().values().find(|p| p.account_id == *account).cloned();
        match self.managers.user_by_account(account).await {
            Ok(peer) => {
                let claimed = Person::verify(&peer, &self.cluster_id)?;
                let person = self.by_name(&claimed.username).await?;
                if person.account_id != *account || claimed.account_id != *account {
                    return Err(
                        VerificationError::ConflictingKeys(person.username.to_string()).into()
                    );
                }
                Ok(person)
            }
            Err(ManagerError::NotFound(_)) => Err(LookupError::Unknown(account.short())),
            Err(error) if may_serve_stale(&error) => known.ok_or(LookupError::Managers(error)),
            Err(error) => Err(LookupError::Managers(error)),
        }
    }

    /// Updates a user who has messages waiting, from a heartbeat's answer. Returns the user when
    /// there is a reason to attempt delivery now: they came online, or announced a newer address.
    pub(crate) fn refresh(&self, peer: &rest::Peer) -> Option<Person> {
        let person = Person::verify(peer, &self.cluster_id)
            .inspect_err(|error| {
                tracing::warn!(
                    target: LOG, %error,
                    "ignored a user's address from the server, because it failed verification; if \
                     this repeats, tell the server's operator"
                );
            })
            .ok()?;
        let mut cache = self.cache();
        let Some(known) = cache.get_mut(&person.username) else {
            // This is the first contact: the messenger's own lookup will compare managers.
            return person.online.then_some(person);
        };
        if known.public_key != person.public_key {
            self.strangers.notify_one();
            return None;
        }
        let moved = person.address_sequence > known.address_sequence;
        let came = person.online && !known.online;
        if person.address_sequence >= known.address_sequence {
            *known = person.clone();
        }
        // The answer about a user who is offline has no address.
        known.online = person.online;
        (person.online && (moved || came)).then_some(person)
    }

    /// Makes the watcher read the key log.
    pub(crate) fn read_keys_soon(&self) {
        self.strangers.notify_one();
    }

    /// Asks one manager about a known user. Another key is a first contact again.
    async fn look_again(&self, known: &Person) -> Result<Person, LookupError> {
        let late = |_| {
            LookupError::Managers(ManagerError::unavailable(Cause::Other, "the lookup timed out"))
        };
        let limit = self.managers.distance().extend(REFRESH_TIMEOUT);
        let found = timeout(limit, self.query(&known.username)).await.map_err(late)??;
        match found.public_key == known.public_key {
            true => Ok(found),
            false => self.first_contact(&known.username).await,
        }
    }

    async fn query(&self, username: &Username) -> Result<Person, LookupError> {
        let answer = self.managers.user(username).await;
        self.verify_response(username, answer)
    }

    fn verify_response(
        &self,
        username: &Username,
        answer: Result<rest::Peer, ManagerError>,
    ) -> Result<Person, LookupError> {
        match answer {
            Ok(peer) => Ok(Person::verify(&peer, &self.cluster_id)?.expect_name(username)?),
            Err(ManagerError::NotFound(_)) => Err(LookupError::Unknown(username.to_string())),
            Err(error) => Err(LookupError::Managers(error)),
        }
    }

    /// Looks up a name that is new to this process.
    async fn first_contact(&self, username: &Username) -> Result<Person, LookupError> {
        // This also learns the other managers' addresses, which the comparison needs.
        self.managers.cluster().await.map_err(LookupError::Managers)?;
        let has_roster = self.keys.with(|_, _| ()).is_some();
        if has_roster {
            match self.query(username).await {
                Err(LookupError::Unknown(_)) => {}
                found => return found,
            }
        }
        let ((person, compared), wanted) =
            (Box::pin(self.compare(username)).await?, self.managers.majority());
        if compared < wanted && !has_roster {
            let username = username.clone();
            self.events.send(ClientEvent::FewCompared { username, compared, wanted });
        }
        Ok(person)
    }

    /// Asks managers until enough of them give the same answer. Also returns their number.
    async fn compare(&self, username: &Username) -> Result<(Person, usize), LookupError> {
        for round in 0..AGREEMENT_ROUNDS {
            if round > 0 {
                tokio::time::sleep(AGREEMENT_INTERVAL).await;
            }
            let mut answers = self.managers.user_from_majority(username).await;
            if answers.is_empty() {
                // No manager was reachable with one attempt each. The slower request retries, and
                // returns the reason if it fails. After an answer, others may be back, too.
                let single = self.managers.user(username).await;
                self.verify_response(username, single.clone())?;
                answers = self.managers.user_from_majority(username).await;
                if answers.is_empty() {
                    answers.push(single);
                }
            }
            let compared = answers.len();
            let judged = answers.into_iter().map(|answer| self.verify_response(username, answer));
            match agreement(username, judged) {
                Ok(person) => {
                    self.remember_voters();
                    return Ok((person, compared));
                }
                // Managers may not have applied a very recent registration yet.
                Err(ComparisonError::Lagging) => {}
                Err(ComparisonError::Unknown) if round == 0 => {}
                Err(ComparisonError::Unknown) => break,
                Err(ComparisonError::Failed(error)) => return Err(error),
            }
        }
        Err(LookupError::Unknown(username.to_string()))
    }

    /// Saves the number of voters for the next start, which may find only one manager. If saving
    /// fails, only that information is lost.
    fn remember_voters(&self) {
        let Some(profile) = self.profile.upgrade() else { return };
        // Written synchronously: a separate thread would hold the profile after the client has
        // ended.
        if let Err(error) = profile.remember_voters(self.managers.voters()) {
            tracing::warn!(
                target: LOG, %error,
                "failed to save the number of servers; it is remembered until exit. Check the \
                 profile's free space and permissions"
            );
        }
    }

    /// Keeps and returns the newer of two answers: managers may answer from states of different
    /// age.
    fn cache_newer(&self, person: Person) -> Person {
        let mut cache = self.cache();
        if let Some(known) = cache.get(&person.username)
            && known.public_key == person.public_key
            && known.address_sequence > person.address_sequence
        {
            return known.clone();
        }
        if cache.len() >= MAX_CACHED {
            cache.clear();
        }
        cache.insert(person.username.clone(), person.clone());
        person
    }

    fn cache(&self) -> MutexGuard<'_, HashMap<Username, Person>> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Directory for ManagerDirectory {
    fn lookup<'a>(
        &'a self,
        username: &'a Username,
    ) -> BoxFuture<'a, Result<Contact, DirectoryError>> {
        Box::pin(async { contact(self.by_name(username).await) })
    }

    fn by_account<'a>(
        &'a self,
        account_id: &'a AccountId,
    ) -> BoxFuture<'a, Result<Contact, DirectoryError>> {
        Box::pin(async { contact(self.by_account(account_id).await) })
    }

    fn confirm<'a>(
        &'a self,
        contact: &'a Contact,
        is_change: bool,
    ) -> BoxFuture<'a, Result<Confirmation, DirectoryError>> {
        let refusal = |error: LookupError| DirectoryError::Unavailable(error.to_string());
        Box::pin(async move { self.judge(contact, is_change).await.map_err(refusal) })
    }

    fn confirms_clock(&self) -> BoxFuture<'_, bool> {
        Box::pin(self.managers.confirms_clock())
    }

    fn testimony(&self) -> Vec<u8> {
        self.keys.testimony()
    }

    fn hear(&self, from: &Username, testimony: &[u8]) {
        self.keys.hear(from, testimony);
    }

    fn meet_stranger(&self) {
        self.strangers.notify_one();
    }
}

fn contact(found: Result<Person, LookupError>) -> Result<Contact, DirectoryError> {
    match found {
        Ok(person) => Ok(Contact {
            account_id: person.account_id,
            username: person.username,
            public_key: person.public_key,
            addresses: person.addresses,
            address_sequence: person.address_sequence,
            is_online: person.online,
        }),
        Err(LookupError::Unknown(_)) => Err(DirectoryError::Unknown),
        Err(error) => {
            if let LookupError::Verification(problem) = &error {
                tracing::warn!(
                    target: LOG, %problem,
                    "failed to look up a user, because the server's reply failed verification; if \
                     this repeats, tell the server's operator"
                );
            }
            Err(DirectoryError::Unavailable(error.to_string()))
        }
    }
}

/// Returns `true` if the managers could not be asked, and have not contradicted the cached answer.
fn may_serve_stale(error: &ManagerError) -> bool {
    matches!(
        error,
        ManagerError::Unavailable(_)
            | ManagerError::OutcomeUnknown
            | ManagerError::Untrusted { .. }
            | ManagerError::SessionEnded(_)
            | ManagerError::TooMany { .. }
            | ManagerError::Malformed(_)
    )
}

#[cfg(test)]
mod tests;
