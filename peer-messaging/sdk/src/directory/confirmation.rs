//! Judgement of a key by the log. A name's key is its first entry, and then each later one that a
//! handover leads to.

use std::collections::HashSet;

use peer_messaging::{Confirmation, Contact, PinnedKey};
use telegraph_proto::account::{AccountId, Username};
use telegraph_proto::handover::Handover;
use telegraph_proto::key_log::{Tag, key_tag, name_tag, tags};
use telegraph_proto::rest::KeyHistory;
use telegraph_proto::roster::Roster;
use tokio::time::{sleep, timeout};

use crate::directory::clock::unix_ms;
use crate::directory::key_log::READING_TIME;
use crate::directory::key_log::chain::Chain;
use crate::directory::managers::error::ManagerError;
use crate::directory::managers::unavailability::Cause;
use crate::directory::person::{Person, VerificationError};
use crate::directory::{AGREEMENT_INTERVAL, AGREEMENT_ROUNDS, LookupError, ManagerDirectory};
use crate::event::ClientEvent;
use crate::event::keys::{REFUSED_FORGED, REFUSED_SPLIT, REFUSED_STRICT};

/// Age of the signatures up to which a first contact asks for no newer ones, in milliseconds.
const FRESH_MS: u64 = 600_000;

/// Age from which they confirm no first contact, so that a manager cannot replay them for ever.
pub(super) const STALE_MS: u64 = 2 * 86_400_000;

/// Keys of one name in the log. A repeated entry does not count: it would bring an old key back.
struct History {
    keys: Vec<Tag>,
    /// Number of these keys that a majority has signed.
    confirmed: usize,
    /// Number of managers that have recently signed the last one.
    signers: usize,
    age_ms: u64,
    is_split: bool,
    is_lost: bool,
}

impl History {
    fn of(name: &Tag, chain: &mut Chain, roster: &Roster) -> Self {
        let mut seen = HashSet::new();
        let found = chain.find(&[*name]).into_iter().filter(|it| seen.insert(it.1));
        let (places, keys): (Vec<u64>, _) = found.map(|(at, entry)| (at, tags(&entry).1)).unzip();
        let (confirmed, now) = (chain.confirmed(roster), unix_ms());
        let recent = chain.signed().filter(|it| now.saturating_sub(it.unix_ms) < STALE_MS);
        Self {
            keys,
            confirmed: places.partition_point(|at| *at < confirmed),
            signers: recent.filter(|it| places.last().is_some_and(|at| *at < it.head.size)).count(),
            age_ms: now.saturating_sub(chain.signed_unix_ms(roster)),
            is_split: chain.contradiction.is_some(),
            is_lost: chain.is_lost(roster),
        }
    }

    fn confirmed_key(&self) -> Option<Tag> {
        self.keys[..self.confirmed].last().copied()
    }

    fn is_settled_on(&self, key: Tag) -> bool {
        self.confirmed == self.keys.len() && self.confirmed_key() == Some(key)
    }
}

impl ManagerDirectory {
    pub(super) async fn judge(
        &self,
        contact: &Contact,
        is_change: bool,
    ) -> Result<Confirmation, LookupError> {
        let (username, key) = (&contact.username, key_tag(&contact.account_id));
        let Some((history, roster)) =
            self.current_history(username, key).await.zip(self.managers.roster())
        else {
            return self.judge_without_roster(contact, is_change).await;
        };
        if history.is_lost {
            let why = "this profile's key log is damaged, and could not be downloaded again yet";
            return Err(LookupError::Managers(ManagerError::unavailable(Cause::Other, why)));
        }
        let is_confirmed = history.confirmed_key() == Some(key);
        if history.is_split && !(is_change && is_confirmed) {
            return Err(LookupError::Refused(REFUSED_SPLIT));
        }
        let keys = if is_confirmed { &history.keys[..history.confirmed] } else { &history.keys };
        let handovers = match keys {
            [.., last] if *last != key => None,
            [] | [_] => Some(Vec::new()),
            [former @ .., _] => {
                let fits = |chain: &[Handover]| {
                    chain
                        .iter()
                        .map(|it| key_tag(&it.old_key.account_id()))
                        .eq(former.iter().copied())
                };
                self.handovers(username, &contact.account_id, fits).await?
            }
        };
        match handovers {
            Some(handovers) if is_confirmed && (is_change || history.age_ms < STALE_MS) => {
                Ok(Confirmation::Confirmed(handovers))
            }
            // This holds the conversation, like any changed key.
            None if is_confirmed && is_change => Ok(Confirmation::Unchecked),
            None => Err(LookupError::Refused(REFUSED_FORGED)),
            Some(_) if roster.body().is_strict => Err(LookupError::Refused(REFUSED_STRICT)),
            Some(_) => {
                self.expect_agreement(contact).await?;
                let (username, compared, wanted) =
                    (username.clone(), history.signers, roster.majority());
                self.events.send(ClientEvent::FewCompared { username, compared, wanted });
                Ok(Confirmation::Unconfirmed)
            }
        }
    }

    /// The lookup has compared the managers, but one of them can pass for all.
    async fn judge_without_roster(
        &self,
        contact: &Contact,
        is_change: bool,
    ) -> Result<Confirmation, LookupError> {
        if is_change
            && let Ok(Some(handovers)) = self
                .handovers(&contact.username, &contact.account_id, |chain| !chain.is_empty())
                .await
        {
            return Ok(Confirmation::Replaced(handovers));
        }
        Ok(Confirmation::Unchecked)
    }

    /// Returns `true` if a name has had other keys before the pinned one.
    pub(super) async fn has_predecessors(&self, pin: &PinnedKey) -> bool {
        matches!(
            self.handovers(&pin.username, &pin.account_id, |it| !it.is_empty()).await,
            Ok(Some(_))
        )
    }

    /// Returns the answer of another manager, if the log bears that out and not this one.
    pub(super) async fn correct(
        &self,
        username: &Username,
        answer: Result<Person, LookupError>,
    ) -> Result<Person, LookupError> {
        let named = match &answer {
            Err(LookupError::Managers(ManagerError::Unavailable(_))) => return answer,
            Err(_) => None,
            Ok(person) => Some(key_tag(&person.account_id)),
        };
        let other = |history: History| history.confirmed_key().filter(|it| Some(*it) != named);
        if let Some(known) = self.history(username).and_then(other)
            && let Some(key) =
                self.current_history(username, named.unwrap_or(known)).await.and_then(other)
        {
            let check = |peer| {
                self.verify_response(username, Ok(peer))
                    .ok()
                    .filter(|it| key_tag(&it.account_id) == key)
            };
            if let Some(right) =
                self.managers.get_each(&["users", username.as_str()]).find(check).await
            {
                return Ok(right);
            }
        }
        answer
    }

    fn history(&self, username: &Username) -> Option<History> {
        self.keys
            .with(|chain, roster| History::of(&name_tag(&self.cluster_id, username), chain, roster))
    }

    /// Returns a name's history, after asking the managers unless it has just confirmed `key`.
    async fn current_history(&self, username: &Username, key: Tag) -> Option<History> {
        let known = self.history(username)?;
        if known.is_settled_on(key) && known.age_ms < FRESH_MS {
            return Some(known);
        }
        let name = name_tag(&self.cluster_id, username);
        let is_enough = |chain: &mut Chain, roster: &Roster| {
            History::of(&name, chain, roster).is_settled_on(key)
        };
        let asking = async {
            for _ in 0..AGREEMENT_ROUNDS {
                // A majority that answers may not have applied a very recent entry yet.
                if !self.keys.ask_majority(is_enough).await
                    || self.history(username).is_none_or(|it| it.is_split || it.is_settled_on(key))
                {
                    break;
                }
                sleep(AGREEMENT_INTERVAL).await;
            }
        };
        let _ = timeout(READING_TIME * 3 / 2, Box::pin(asking)).await;
        self.history(username)
    }

    /// Returns `None` if managers answer, but none with handovers that fit.
    async fn handovers(
        &self,
        username: &Username,
        to: &AccountId,
        fits: impl Fn(&[Handover]) -> bool,
    ) -> Result<Option<Vec<Handover>>, LookupError> {
        let mut is_answered = false;
        let check = |it: KeyHistory| {
            is_answered = true;
            Handover::verify_chain(&it.handovers.0, &self.cluster_id, username, to)
                .filter(|chain| fits(chain))
        };
        let found = self.managers.get_each(&["handovers", &to.to_string()]).find(check).await;
        let why = "no answer to the request for the user's key history";
        let away = ManagerError::unavailable(Cause::Other, why);
        is_answered.then_some(found).ok_or(LookupError::Managers(away))
    }

    /// Fails if a manager names another key.
    async fn expect_agreement(&self, contact: &Contact) -> Result<(), LookupError> {
        match Box::pin(self.compare(&contact.username)).await? {
            (person, _) if person.account_id == contact.account_id => Ok(()),
            _ => Err(VerificationError::ConflictingKeys(contact.username.to_string()).into()),
        }
    }
}
