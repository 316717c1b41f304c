//! The key log: its beginning, and its pages.

use std::net::IpAddr;
use std::sync::PoisonError;
use std::time::{Duration, Instant};

use identity_store::{KeyLogPage, TrustCommand};
use raft_core::membership::{MemberRecord, Role};
use telegraph_proto::key_log::{Checkpoint, PAGE};
use telegraph_proto::rest::KeyNews;
use tokio::time::sleep;

use crate::api::Api;
use crate::api::error::ApiError;
use crate::limits::limiter::LoginLimit;
use crate::log_target::LOG;

/// Large pages for one network: 8 MiB at once, and then 2 MiB a second.
pub(crate) const PAGE_LIMIT: LoginLimit =
    LoginLimit { burst: 64, refill: Duration::from_micros(62_500) };

/// Number of entries up to which a page costs no more than any other reply.
const SMALL_PAGE: u64 = 256;

/// Number of entries that a heartbeat's reply hints at. If more are added between two heartbeats,
/// every client reads the log.
const RECENT: usize = 32;

/// Time for managers that have just started to record their versions and keys.
const RECORD_TIME: Duration = Duration::from_secs(3);

impl Api {
    /// Returns `true` if the rules of version 5 hold.
    pub(crate) fn has_key_log(&self) -> Result<bool, ApiError> {
        Ok(self.reader.key_log(0, 0)?.is_some())
    }

    /// Returns `true` if the key log has all accounts.
    pub(crate) fn is_upgraded(&self) -> Result<bool, ApiError> {
        Ok(self.reader.key_log(0, 0)?.is_some_and(|it| it.is_filled))
    }

    /// Returns `true` if there never was an account.
    pub(crate) fn is_new(&self) -> Result<bool, ApiError> {
        Ok(self.reader.usernames(None, 1)?.is_empty())
    }

    /// Begins the key log and fills it.
    pub(crate) async fn finish_upgrade(&self) -> Result<(), ApiError> {
        self.barrier().await?;
        while !self.is_upgraded()? {
            self.propose_trust(&TrustCommand::FillKeyLog).await?;
            self.barrier().await?;
        }
        Ok(())
    }

    /// Finishes the upgrade of a cluster without accounts.
    pub(super) async fn finish_if_new(&self) -> Result<(), ApiError> {
        if self.has_key_log()? || !self.is_new()? {
            return Ok(());
        }
        // A manager that is catching up has no accounts either.
        self.barrier().await?;
        if !self.is_new()? {
            return Ok(());
        }
        match self.finish_upgrade().await {
            Err(ApiError::Updating) => Ok(()),
            Err(ApiError::OutcomeUnknown) => Err(ApiError::NoLeader),
            done => done,
        }
    }

    /// As leader, adds the accounts of an older release to the key log. Returns once it is filled.
    pub(crate) async fn fill_key_log(&self) {
        while !self.is_upgraded().unwrap_or(false) {
            sleep(RECORD_TIME).await;
            if self.node.status().role == Role::Leader
                && self.is_new().is_ok_and(|is_new| !is_new)
                && let Err(error) = self.finish_upgrade().await
            {
                tracing::debug!(
                    target: LOG, %error, "failed to add existing accounts to the key log"
                );
            }
        }
    }

    /// Names the members that still lack something after a short wait.
    pub(super) async fn members_lacking(&self, has: impl Fn(&MemberRecord) -> bool) -> String {
        let end = Instant::now() + RECORD_TIME;
        while Instant::now() < end && !self.node.members().iter().all(&has) {
            sleep(Duration::from_millis(20)).await;
        }
        Vec::from_iter(self.node.members().iter().filter(|it| !has(it)).map(name)).join(", ")
    }

    /// Returns the entries from an index on.
    pub(crate) fn key_page(&self, index: u64, from: IpAddr) -> Result<KeyLogPage, ApiError> {
        let read = |limit| self.reader.key_log(index, limit)?.ok_or(ApiError::Unfinished);
        let caller = self.caller_limits.caller(from);
        if caller.is_limited && read(0)?.size.saturating_sub(index) > SMALL_PAGE {
            let taken = self.key_pages.take(&caller.network, Instant::now());
            taken.map_err(|wait| ApiError::TooManyAttempts { wait })?;
        }
        read(PAGE)
    }

    /// Returns the end of the key log. The view is read once for each applied command at most.
    pub(crate) fn key_news(&self) -> Option<KeyNews> {
        let read = || {
            let from = self.reader.key_log(0, 0).ok()??.size.saturating_sub(RECENT as u64);
            let (page, mut news) = (self.reader.key_log(from, RECENT).ok()??, KeyNews::default());
            news.size = from + page.entries.len() as u64;
            news.recent.0 = page.entries.iter().flat_map(|it| [it[0], it[1]]).collect();
            Some(news)
        };
        let index = self.reader.position().index;
        let mut kept = self.key_news.lock().unwrap_or_else(PoisonError::into_inner);
        if kept.0 != index {
            *kept = (index, read());
        }
        kept.1.clone()
    }

    /// Returns recent checkpoints of the other managers on the roster. Needs no leader.
    pub(crate) async fn other_checkpoints(&self) -> Result<Vec<Checkpoint>, ApiError> {
        Ok(match self.roster()?.zip(self.reader.key_log(0, 0)?) {
            Some((roster, log)) => self.witnesses.collect(&self.node, &roster, log.size).await,
            None => Vec::new(),
        })
    }

    /// Returns this manager's newest checkpoint. Needs no leader.
    pub(crate) async fn checkpoint(&self) -> Result<Checkpoint, ApiError> {
        let size = self.reader.key_log(0, 0)?.ok_or(ApiError::Unfinished)?.size;
        let standing = self.notary.standing_at(size).await;
        standing.checkpoint.ok_or(match standing.has_diverged {
            true => ApiError::Forbidden(
                "the key log contradicts what this manager has signed: tell its operator",
            ),
            false => ApiError::Overloaded,
        })
    }
}

pub(super) fn name(record: &MemberRecord) -> String {
    match record.member.name.as_str() {
        "" => record.member.id.to_string(),
        name => name.into(),
    }
}
