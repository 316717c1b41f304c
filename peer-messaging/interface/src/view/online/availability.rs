//! Presence of other users, for display. It counts only while it is fresh, and from a manager that
//! reaches a leader. The list of all is preferred to questions by name, which reveal an interest.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use futures_util::future::join_all;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use telegraph_proto::account::Username;
use telegraph_proto::rest::{Peer, Status};
use telegraph_sdk::internal::pulse::Pulse;
use telegraph_sdk::internal::unix_ms;
use telegraph_sdk::managers::ManagerClient;

use crate::response::row::ConversationRow;
use crate::text::language::t;

/// Pause between two surveys while no pulses come, and time limit for the lists of one: slower ones
/// would be outdated.
pub(super) const INTERVAL: Duration = Duration::from_secs(5);
/// Age from which a survey says nothing. By the wall clock, which also runs while a machine sleeps.
const MAX_AGE_MS: u64 = 15_000;
/// Number of pages of a hundred users that are read.
const PAGES: usize = 2;
/// Maximum number of pulses after a list, which may have come from a lagging manager. A partial
/// list waits that long: among that many users, something always changes.
const PULSES_PER_LIST: u32 = 12;

/// Presence of a user. A hidden one is offline.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub enum Availability {
    Online,
    Offline { last_seen_unix_ms: Option<u64> },
    Unknown,
}

/// Failure to reach a manager that serves.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Outage {
    answering: usize,
    voters: u32,
    pub next_try_unix_ms: u64,
}

/// Answers of the managers at one time.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Survey {
    taken_unix_ms: u64,
    /// Time by which pulses are further apart than [`INTERVAL`].
    longer_ms: u64,
    /// Revision that the list is known to show, and pulses since it was read.
    revision: Option<u64>,
    pulses: u32,
    /// Account and presence, by name.
    users: BTreeMap<String, (String, Availability)>,
    /// Last listed name, if more users are online.
    listed_until: Option<String>,
    pub(super) outage: Option<Outage>,
}

impl Survey {
    /// Lists who is online, and asks for those of `names` that are not in the list. A pulse
    /// shows that the preferred manager is current.
    pub(super) async fn take(
        managers: &ManagerClient,
        names: Vec<Username>,
        pulse: Option<&Pulse>,
    ) -> Self {
        if pulse.is_none()
            && let Err(answering) = managers.internal().find_current().await
        {
            let next_try_unix_ms = unix_ms() + INTERVAL.as_secs() * 1000;
            return Self {
                outage: Some(Outage { answering, voters: managers.voters(), next_try_unix_ms }),
                ..Self::default()
            };
        }
        let limit = managers.internal().distance().extend(INTERVAL);
        let Ok(Some(survey)) = tokio::time::timeout(limit, Self::list(managers, names)).await
        else {
            return Self::default();
        };
        let longer_ms = managers.internal().pulses().borrow().as_ref().map_or(0, longer_ms);
        Self { revision: pulse.map(|it| it.revision), longer_ms, ..survey }
    }

    /// Brings the survey up to date without a request. Returns `false` if it needs a new list.
    pub(super) fn follow(&mut self, pulse: &Pulse) -> bool {
        self.pulses = self.pulses.saturating_add(1);
        let holds = self.is_fresh()
            && self.pulses < PULSES_PER_LIST
            && (self.is_partial() || self.revision == Some(pulse.revision));
        if holds {
            if self.is_partial() {
                self.users.extend(pulse.watched.iter().cloned().map(entry));
            }
            (self.taken_unix_ms, self.longer_ms) = (unix_ms(), longer_ms(pulse));
        }
        holds
    }

    async fn list(managers: &ManagerClient, mut names: Vec<Username>) -> Option<Self> {
        let mut survey = Self::default();
        for _ in 0..PAGES {
            let page = managers.peers(survey.listed_until.as_deref()).await.ok()?;
            survey.users.extend(page.peers.into_iter().map(entry));
            survey.listed_until = page.next;
            if !survey.is_partial() {
                break;
            }
        }
        names.retain(|name| !survey.users.contains_key(name.as_str()));
        let asked = names.iter().map(|name| managers.user(name));
        survey.users.extend(join_all(asked).await.into_iter().flatten().map(entry));
        Some(Self { taken_unix_ms: unix_ms(), ..survey })
    }

    pub(super) fn is_partial(&self) -> bool {
        self.listed_until.is_some()
    }

    pub(super) fn people(&self) -> Vec<String> {
        let online =
            self.users.iter().filter(|(_, it)| it.1 == Availability::Online && self.is_fresh());
        online.map(|(name, _)| name.clone()).collect()
    }

    pub(super) fn availability(&self, with: &ConversationRow) -> Availability {
        let Some(name) = with.username.as_ref().filter(|_| self.is_fresh()) else {
            return Availability::Unknown;
        };
        match self.users.get(name) {
            Some((account_id, it)) if *account_id == with.account_id => *it,
            None if self.listed_until.as_ref().is_none_or(|last| name <= last) => {
                Availability::Offline { last_seen_unix_ms: None }
            }
            _ => Availability::Unknown,
        }
    }

    fn is_fresh(&self) -> bool {
        unix_ms().abs_diff(self.taken_unix_ms) < MAX_AGE_MS + self.longer_ms
    }
}

fn longer_ms(pulse: &Pulse) -> u64 {
    pulse.interval.saturating_sub(INTERVAL).as_secs() * 1000
}

fn entry(peer: Peer) -> (String, (String, Availability)) {
    let seen = peer.last_seen.and_then(|it| it.parse::<Timestamp>().ok());
    let availability = match peer.status {
        Status::Online => Availability::Online,
        _ => Availability::Offline {
            last_seen_unix_ms: seen.and_then(|it| it.as_millisecond().try_into().ok()),
        },
    };
    (peer.username, (peer.account_id, availability))
}

impl fmt::Display for Availability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&match self {
            Self::Online => t!("ui-online"),
            Self::Offline { .. } => t!("ui-offline"),
            Self::Unknown => t!("ui-unknown"),
        })
    }
}

impl fmt::Display for Outage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { answering, voters, .. } = self;
        f.write_str(&t!("ui-outage", answering, voters))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn presence_is_unknown_when_old_unlisted_or_of_another_key() {
        let of = |name: &str, account_id: &str, age_ms| {
            let users = [("bob".into(), ("b".into(), Availability::Online))].into();
            let survey = Survey {
                taken_unix_ms: unix_ms() - age_ms,
                users,
                listed_until: Some("bob".into()),
                ..Survey::default()
            };
            survey.availability(&ConversationRow {
                username: Some(name.into()),
                account_id: account_id.into(),
                ..Default::default()
            })
        };
        assert_eq!(of("bob", "b", 0), Availability::Online);
        assert_eq!(of("ann", "a", 0), Availability::Offline { last_seen_unix_ms: None });
        for it in [of("bob", "b", MAX_AGE_MS), of("bob", "x", 0), of("zoe", "z", 0)] {
            assert_eq!(it, Availability::Unknown);
        }
    }
}
