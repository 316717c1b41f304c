//! Judgement of a key by the log. A name's key is its first entry, and then each later one that a
//! handover leads to.

use peer_messaging::{Confirmation, Contact};
use telegraph_proto::account::Username;
use telegraph_proto::handover::Handover;
use telegraph_proto::key_log::{Tag, key_tag, name_tag, tags};
use telegraph_proto::rest::KeyHistory;
use telegraph_proto::roster::Roster;
use tokio::time::{sleep, timeout};

use crate::account::unix_ms;
use crate::directory::key_log::READING_TIME;
use crate::directory::key_log::chain::Chain;
use crate::directory::person::{Person, VerificationError};
use crate::directory::{AGREEMENT_INTERVAL, AGREEMENT_ROUNDS, LookupError, ManagerDirectory};
use crate::event::ClientEvent;
use crate::event::keys::{REFUSED_FORGED, REFUSED_SPLIT, REFUSED_STRICT};

/// Age of the signatures up to which a first contact asks for no newer ones, in milliseconds.
const FRESH_MS: u64 = 600_000;

/// Age from which they confirm no first contact, so that a manager cannot replay them for ever.
pub(super) const STALE_MS: u64 = 2 * 86_400_000;

/// What the log says about one name.
struct History {
    keys: Vec<Tag>,
    /// Number of these keys that a majority has signed.
    confirmed: usize,
    /// Number of managers that have recently signed the last one.
    signers: usize,
    age_ms: u64,
    is_split: bool,
}

impl History {
    fn of(name: &Tag, chain: &Chain, roster: &Roster) -> Self {
        let found = (0..).zip(chain.entries()).filter(|(_, entry)| entry.starts_with(name));
        let (places, keys): (Vec<u64>, _) = found.map(|(at, entry)| (at, tags(entry).1)).unzip();
        let (confirmed, now) = (chain.confirmed(roster), unix_ms());
        let recent = chain.signed().filter(|it| now.saturating_sub(it.unix_ms) < STALE_MS);
        Self {
            keys,
            confirmed: places.partition_point(|at| *at < confirmed),
            signers: recent.filter(|it| places.last().is_some_and(|at| *at < it.head.size)).count(),
            age_ms: now.saturating_sub(chain.signed_unix_ms(roster)),
            is_split: chain.contradiction.is_some(),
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
                self.handovers(contact, fits).await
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

    /// The lookup has compared the managers. A handover needs all of a majority.
    async fn judge_without_roster(
        &self,
        contact: &Contact,
        is_change: bool,
    ) -> Result<Confirmation, LookupError> {
        if is_change
            && let Some(handovers) = self.handovers(contact, |chain| !chain.is_empty()).await
            && self.expect_agreement(contact).await? >= self.managers.majority()
        {
            return Ok(Confirmation::Confirmed(handovers));
        }
        Ok(Confirmation::Unchecked)
    }

    /// Returns the answer of another manager, if the log bears that out and not this one.
    pub(super) async fn correct(&self, answer: Person) -> Person {
        let (username, named) = (&answer.username, key_tag(&answer.account_id));
        let other = |history: History| history.confirmed_key().filter(|it| *it != named);
        if self.history(username).and_then(other).is_some()
            && let Some(key) = self.current_history(username, named).await.and_then(other)
        {
            let check = |peer| {
                self.verify_response(username, Ok(peer))
                    .ok()
                    .filter(|it| key_tag(&it.account_id) == key)
            };
            if let Some(right) =
                self.managers.get_each(&["users", username.as_str()]).find(check).await
            {
                return right;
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
        let is_enough =
            |chain: &Chain, roster: &Roster| History::of(&name, chain, roster).is_settled_on(key);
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

    async fn handovers(
        &self,
        to: &Contact,
        fits: impl Fn(&[Handover]) -> bool,
    ) -> Option<Vec<Handover>> {
        let check = |it: KeyHistory| {
            Handover::verify_chain(&it.handovers.0, &self.cluster_id, &to.username, &to.account_id)
                .filter(|chain| fits(chain))
        };
        self.managers.get_each(&["handovers", &to.account_id.to_string()]).find(check).await
    }

    /// Returns the number of managers that name this key. Fails if one names another.
    async fn expect_agreement(&self, contact: &Contact) -> Result<usize, LookupError> {
        match Box::pin(self.compare(&contact.username)).await? {
            (person, compared) if person.account_id == contact.account_id => Ok(compared),
            _ => Err(VerificationError::ConflictingKeys(contact.username.to_string()).into()),
        }
    }
}
