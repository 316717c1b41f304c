//! Requests of the callers, and the specification of their replies. It shares no code with the
//! state machines.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use raft_core::testing::Model;
use serde::{Deserialize, Serialize};

/// Maximum number of live sessions of an account.
const SESSIONS_MAX: usize = 32;

/// A write to the account directory.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub(crate) struct Request {
    /// Number that no other request has. That of a login is its token.
    pub(crate) id: u64,
    pub(crate) name: u64,
    /// One of the keys that compete for the name.
    pub(crate) key: u8,
    pub(crate) action: Action,
}

/// Kind of a request. `version` is that of the password, `sequence` that of a signed statement.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
pub(crate) enum Action {
    Register,
    Login { version: u64, device: u8 },
    Logout { token: u64 },
    Move { token: u64, sequence: u64, device: u8 },
    Password { token: u64, sequence: u64, version: u64 },
    Offline { term: u64, presence_version: u64 },
    Delete { sequence: u64 },
}

/// An account, as far as it is specified.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Account {
    pub(crate) key: u8,
    pub(crate) version: u64,
    pub(crate) sequence: u64,
    /// Live sessions: their tokens and devices.
    pub(crate) sessions: BTreeMap<u64, u8>,
}

/// State that the commands so far must result in.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Specified {
    count: usize,
    accounts: BTreeMap<u64, Account>,
    retired: BTreeSet<u64>,
}

impl Request {
    /// Reads a command; `None` if it is one that is only counted.
    pub(crate) fn of(command: &[u8]) -> Option<Request> {
        serde_json::from_slice(command).ok()
    }

    /// Returns `true` if the model knows whether the request is accepted. For the others, that
    /// depends on terms and on ended sessions; their replies are compared between members.
    pub(crate) fn has_specified_outcome(&self) -> bool {
        !matches!(self.action, Action::Logout { .. } | Action::Offline { .. })
    }
}

/// Returns the reply to the command with that number.
pub(crate) fn reply(count: usize, is_refused: bool) -> Bytes {
    format!("{count}{}", if is_refused { " is refused" } else { "" }).into()
}

/// Returns the answer to the question for an account, after so many commands.
pub(crate) fn answer(count: usize, account: Option<&Account>) -> Bytes {
    format!("after {count}: {account:?}").into()
}

impl Specified {
    /// Makes the change that is requested; `None` if it is refused.
    fn change(&mut self, Request { id, name, key, action }: Request) -> Option<()> {
        if matches!(action, Action::Register) && !self.retired.contains(&name) {
            let new = Account { key, version: 1, sequence: 1, ..Account::default() };
            self.accounts.entry(name).or_insert(new);
        }
        let account = self.accounts.get_mut(&name).filter(|account| account.key == key)?;
        let require = |holds: bool| holds.then_some(());
        match action {
            Action::Register | Action::Offline { .. } => {}
            Action::Login { version, device } => {
                require(version == account.version)?;
                account.sessions.retain(|_, other| *other == device);
                require(account.sessions.len() < SESSIONS_MAX)?;
                account.sessions.insert(id, device);
            }
            Action::Logout { token } => account.sessions.retain(|other, _| *other != token),
            Action::Move { token, sequence, device } => {
                require(*account.sessions.get(&token)? == device && sequence > account.sequence)?;
                account.sequence = sequence;
            }
            Action::Password { token, sequence, version } => {
                account.sessions.get(&token)?;
                require(version == account.version && sequence > account.sequence)?;
                (account.version, account.sequence) = (version + 1, sequence);
                account.sessions.retain(|other, _| *other == token);
            }
            Action::Delete { sequence } => {
                require(sequence > account.sequence)?;
                self.accounts.remove(&name);
                self.retired.insert(name);
            }
        }
        Some(())
    }
}

impl Model for Specified {
    fn apply(&mut self, command: &[u8]) -> Bytes {
        self.count += 1;
        let refused = Request::of(command).filter(|request| self.change(*request).is_none());
        reply(self.count, refused.is_some_and(|request| request.has_specified_outcome()))
    }

    fn answer(&self, question: &[u8]) -> Bytes {
        let name = serde_json::from_slice(question).expect("a question is the number of a name");
        answer(self.count, self.accounts.get(&name))
    }
}
