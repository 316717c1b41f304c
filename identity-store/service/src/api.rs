//! Actions of users, with one method each: check the request, build a command, propose it, read the
//! reply.
//!
//! - Actions that change an account first wait for a read barrier. Their checks therefore include
//!   every change that was acknowledged before, by any manager. An announcement of an address
//!   leaves that to `apply`.
//! - Lookups are answered from this manager's own state, even without a leader. The statements in
//!   it are signed, and clients check the key when they connect to a user.

pub(crate) mod accounts;
pub(crate) mod addresses;
pub(crate) mod administration;
pub(crate) mod authentication;
pub(crate) mod directory;
pub(crate) mod error;
pub(crate) mod group_commit;
pub(crate) mod key_log;
mod links;
pub(crate) mod notary;
pub(crate) mod passwords;
pub(crate) mod recovery;
mod relays;
mod resumption;
pub(crate) mod roster;
pub(crate) mod sessions;
pub(crate) mod token;
pub(crate) mod witnesses;

use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use identity_store::{Account, Command, IdentityReader, Reply, TrustCommand};
use ipnet::IpNet;
use raft_core::{Node, ReadLevel};
use raft_core_net::{Caller, Limits};
use telegraph_proto::account::Username;
use telegraph_proto::rest::KeyNews;
use tokio::sync::watch;

use crate::api::error::ApiError;
use crate::api::group_commit::GroupCommit;
use crate::api::notary::Notary;
use crate::api::passwords::{Password, PasswordCheck, PasswordHasher};
use crate::api::witnesses::Witnesses;
use crate::config::RegistrationPolicy;
use crate::config::relays::Relays;
use crate::limits::limiter::{AttemptKey, Limiter};
use crate::presence::handle::PresenceHandle;
use crate::telemetry::metrics::Metrics;

/// State that the actions share.
#[derive(Debug)]
pub(crate) struct Api {
    pub(crate) node: Node,
    pub(crate) reader: IdentityReader,
    pub(crate) passwords: PasswordHasher,
    /// Limits by which callers are grouped into addresses and networks.
    pub(crate) caller_limits: Limits,
    /// Limit on attempts from one address with one username.
    pub(crate) by_name: Limiter<AttemptKey>,
    /// Limit on attempts from one address, with any username: half of the limit for its network, so
    /// that one address cannot use up its neighbours' attempts.
    pub(crate) by_address: Limiter<IpAddr>,
    /// Limit on attempts from one network, with any username.
    pub(crate) by_network: Limiter<IpNet>,
    /// Limit on large pages of the key log for one network.
    pub(crate) key_pages: Limiter<IpNet>,
    pub(crate) notary: Notary,
    pub(crate) witnesses: Witnesses,
    /// End of the key log, with the index of the Raft log at which it was read.
    pub(crate) key_news: Mutex<(u64, Option<KeyNews>)>,
    /// Addresses that clients are told in place of the voters' own.
    pub(crate) client_addresses: Vec<String>,
    pub(crate) registration: RegistrationPolicy,
    pub(crate) relays: watch::Sender<Option<Relays>>,
    pub(crate) presence: PresenceHandle,
    /// Announcements of addresses, which all clients send at once after an outage.
    pub(crate) announcements: GroupCommit,
    pub(crate) metrics: Arc<Metrics>,
    /// Maximum time that an action waits for a leader and for consensus.
    pub(crate) deadline: Duration,
    pub(crate) session_lifetime: Duration,
}

impl Api {
    /// Waits until this manager's state includes everything that was acknowledged before the call.
    pub(crate) async fn barrier(&self) -> Result<(), ApiError> {
        self.node.wait_for_read(ReadLevel::Linearizable, self.deadline).await?;
        Ok(())
    }

    /// Proposes a command. A rejection is returned as an error.
    async fn propose(&self, command: &Command) -> Result<Reply, ApiError> {
        let applied = self.node.propose(proposal(command), self.deadline).await?;
        read_reply(&applied.reply)
    }

    /// Runs a command whose only successful reply is that it was done.
    async fn propose_expecting_done(&self, command: &Command) -> Result<(), ApiError> {
        self.propose(command).await.and_then(expect_done)
    }

    /// Runs a command of version 5.
    async fn propose_trust(&self, command: &TrustCommand) -> Result<(), ApiError> {
        let command = raft_core::Command::new(command.encode()).with_version(TrustCommand::VERSION);
        read_reply(&self.node.propose(command, self.deadline).await?.reply).and_then(expect_done)
    }

    /// Counts a rate-limited attempt. Fails if the caller's address or network made too many.
    fn count_attempt(&self, caller: &Caller) -> Result<(), ApiError> {
        if !caller.is_limited {
            return Ok(());
        }
        let now = Instant::now();
        let too_many = |wait| ApiError::TooManyAttempts { wait };
        // The network comes first. Otherwise, callers who can choose their addresses could displace
        // those of others from the limiter.
        self.by_network.take(&caller.network, now).map_err(too_many)?;
        self.by_address.take(&caller.address, now).map_err(|wait| {
            self.by_network.give_back(&caller.network, now);
            too_many(wait)
        })
    }

    /// Fails like `count_attempt` before a password, but counts nothing.
    fn check_attempts_left(&self, from: IpAddr) -> Result<(), ApiError> {
        let caller = self.caller_limits.caller(from);
        self.count_attempt(&caller).inspect_err(|_| self.metrics.logins.one("limited"))?;
        self.refund_attempt(&caller);
        Ok(())
    }

    /// Reverses `count_attempt`, for an attempt that does not count after all.
    fn refund_attempt(&self, caller: &Caller) {
        self.by_address.give_back(&caller.address, Instant::now());
        self.by_network.give_back(&caller.network, Instant::now());
    }

    /// Checks a password against that of an account. Without an account, the check costs the same
    /// and fails. Returns a new hash if the stored one should be replaced. Callers who are wrong
    /// too often have to wait.
    async fn check_password(
        &self,
        username: &Username,
        password: Password,
        account: Option<&Account>,
        from: IpAddr,
    ) -> Result<Option<String>, ApiError> {
        let caller = self.caller_limits.caller(from);
        let attempt = AttemptKey::new(username.as_str(), &caller);
        // The name comes last. Otherwise, invented names could displace those of others from the
        // limiter.
        let counted = self.count_attempt(&caller).and_then(|()| {
            self.by_name.take(&attempt, Instant::now()).map_err(|wait| {
                self.refund_attempt(&caller);
                ApiError::TooManyAttempts { wait }
            })
        });
        counted.inspect_err(|_| self.metrics.logins.one("limited"))?;
        let hash = account.map(|account| account.password_hash.as_str());
        let verdict = self.passwords.verify(password, hash, &caller).await;
        if !matches!(verdict, Ok(PasswordCheck::Wrong)) {
            self.by_name.give_back(&attempt, Instant::now());
            self.refund_attempt(&caller);
        }
        match verdict? {
            PasswordCheck::Wrong => {
                self.metrics.logins.one("wrong");
                Err(ApiError::WrongCredentials)
            }
            PasswordCheck::Right => Ok(None),
            PasswordCheck::RightRehashed(new_hash) => Ok(Some(new_hash)),
        }
    }
}

/// Encodes a command for the log.
fn proposal(command: &Command) -> raft_core::Command {
    raft_core::Command::new(command.encode()).with_version(command.version())
}

fn expect_done(reply: Reply) -> Result<(), ApiError> {
    match reply {
        Reply::Done => Ok(()),
        other => Err(unexpected(&other)),
    }
}

/// Decodes the reply to a command. A rejection is returned as an error.
fn read_reply(bytes: &[u8]) -> Result<Reply, ApiError> {
    match Reply::decode(bytes).map_err(ApiError::internal)? {
        Reply::Rejected(rejection) => Err(rejection.into()),
        reply => Ok(reply),
    }
}

fn unexpected(reply: &Reply) -> ApiError {
    ApiError::internal(format!("unexpected reply from the state machine: {reply:?}"))
}

/// Refuses a statement that skips so many numbers that a thief of the key could use them all up.
fn check_jump(account: &Account, sequence: u64) -> Result<(), ApiError> {
    match sequence.saturating_sub(account.sequence) >> 32 {
        0 => Ok(()),
        _ => Err(ApiError::BadStatement(
            "the statement skips too many sequence numbers: sign it again with the next one".into(),
        )),
    }
}
