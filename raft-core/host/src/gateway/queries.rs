//! Answers a caller's query at its read level, at once or when the answer has changed.
//!
//! A waiting caller names the hash of the answer that it has, and no position. So any node can
//! tell whether that answer is outdated, without remembering anything.

use std::time::Duration;

use bytes::Bytes;
use raft_core::command::codec;
use raft_core::{Answer, ReadLevel};
use raft_core_ops::internal::cli::bounded_duration as duration;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::gateway::answered::Answered;
use crate::gateway::canonical::canonical;
use crate::gateway::exchange::{CHECK_INTERVAL, Exchange, too_many};
use crate::gateway::problem::{Kind, Problem};
use crate::gateway::state::Gateway;

/// Longest wait.
const WAIT_MAX: Duration = Duration::from_mins(10);

/// Largest body of a request that waits, in bytes. It stays in memory for all that time.
const WAITING_BODY_BYTES: usize = 64 << 10;

/// Number of checks in a row that end a wait if the node is not ready. An election takes fewer.
const UNREADY_CHECKS: u32 = 3;

/// Length of the hash of an answer, in bytes.
const HASH_BYTES: usize = 16;

pub(super) const PARAMETERS: &[&str] = &["at_least", "max_age", "wait", "hash"];

#[derive(Deserialize)]
pub(super) struct Level {
    at_least: Option<String>,
    max_age: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct Patience {
    wait: Option<String>,
    hash: Option<String>,
}

pub(super) struct Question<'a> {
    pub(super) exchange: &'a Exchange,
    pub(super) query: Bytes,
    pub(super) level: ReadLevel,
    pub(super) body_bytes: usize,
}

impl Level {
    pub(super) async fn resolve(self, gateway: &Gateway) -> Result<ReadLevel, Problem> {
        match (self.at_least, self.max_age) {
            (None, None) => Ok(ReadLevel::Linearizable),
            (Some(text), None) => gateway.reach("at_least", &text).await.map(ReadLevel::AtLeast),
            (None, Some(text)) => match duration(&text) {
                Ok(max_age) => Ok(ReadLevel::Stale { max_age }),
                Err(why) => Err(Kind::BadRequest.because(format!("`max_age`: {why}"))),
            },
            _ => Err(Kind::BadRequest.because("give `at_least` or `max_age`, but not both")),
        }
    }
}

impl Question<'_> {
    /// Waits as the caller has asked.
    pub(super) async fn answer<F: Serialize + DeserializeOwned>(
        &self,
        Patience { wait, hash }: Patience,
    ) -> Result<Answered<F>, Problem> {
        let known = hash.map(|it| it.trim().to_lowercase()).filter(|it| !it.is_empty());
        if known.iter().any(|it| hex::decode_to_slice(it, &mut [0; HASH_BYTES]).is_err()) {
            return Err(Kind::BadRequest.because("`hash` must be the `hash` of an earlier answer"));
        }
        let Some(wait) = wait else {
            return match known {
                Some(_) => Err(Kind::BadRequest.because("`hash` needs a `wait`, such as 30s")),
                None => decode(&self.ask().await?),
            };
        };
        let limit = duration(&wait);
        let limit =
            limit.map_err(|_| Kind::BadRequest.because("`wait` must be a time, such as 30s"))?;
        let differs = |found: &F| known.is_none() || hash_of(found) != known;
        let answer = Box::pin(self.wait_until(limit, differs)).await?;
        Ok(Answered { hash: hash_of(&answer.value), ..answer })
    }

    /// Returns the first answer that `is_awaited`, or the one at the end of `limit`.
    pub(super) async fn wait_until<F: DeserializeOwned>(
        &self,
        limit: Duration,
        mut is_awaited: impl FnMut(&F) -> bool,
    ) -> Result<Answered<F>, Problem> {
        if limit > WAIT_MAX {
            return Err(Kind::BadRequest.because("a query can wait for at most 10 minutes"));
        }
        if self.body_bytes > WAITING_BODY_BYTES {
            return Err(Kind::TooLarge.because("a request that waits may have at most 64 KiB"));
        }
        let Exchange { gateway, caller, .. } = self.exchange;
        let end = Instant::now() + limit;
        let mut found = self.ask_in_turn().await?;
        loop {
            match decode(&found)? {
                answer if is_awaited(&answer.value) || Instant::now() >= end => return Ok(answer),
                _ => self.exchange.begin_wait(end)?,
            }
            let change = gateway.watcher.change(caller, self.query.clone(), found);
            let changed = tokio::select! {
                biased;
                problem = self.exchange.ended() => return Err(problem),
                changed = change => Some(changed?),
                problem = unready(gateway) => return Err(problem),
                () = sleep_until(end) => None,
            };
            found = match changed {
                Some(changed) => changed,
                // Only the read level shows that this node has missed nothing.
                None => self.ask_in_turn().await?,
            };
            self.exchange.check_token()?;
            self.exchange.note_answer(found.position);
        }
    }

    /// A caller may have far more waits than requests, so only some of them read at a time.
    async fn ask_in_turn(&self) -> Result<Answer<Bytes>, Problem> {
        let Exchange { gateway, caller, .. } = self.exchange;
        let turns = gateway.quotas.reads_of_waits(caller);
        let turn = timeout(gateway.timeout, turns.acquire()).await;
        let _turn = turn.map_err(|_| too_many("waits"))?;
        self.ask().await
    }

    async fn ask(&self) -> Result<Answer<Bytes>, Problem> {
        let Gateway { replica, timeout, .. } = &*self.exchange.gateway;
        let found = Box::pin(replica.node.query(self.query.clone(), self.level, *timeout)).await?;
        self.exchange.note_answer(found.position);
        Ok(found)
    }
}

/// Completes once the node has lost its cluster, and so would learn of no change.
async fn unready(gateway: &Gateway) -> Problem {
    let mut failed = 0;
    loop {
        sleep(CHECK_INTERVAL).await;
        match gateway.replica.readiness() {
            Ok(()) => failed = 0,
            Err(why) if failed + 1 == UNREADY_CHECKS => return Kind::Unavailable.because(why),
            Err(_) => failed += 1,
        }
    }
}

fn decode<F: DeserializeOwned>(found: &Answer<Bytes>) -> Result<Answered<F>, Problem> {
    let value = codec::decode(&found.value).map_err(|error| {
        let detail = format!("failed to decode the answer, which is a bug in the service: {error}");
        Kind::QueryFailed.because(detail)
    })?;
    Ok(Answer { position: found.position, value }.into())
}

/// The canonical form gives a `HashMap` the same hash at every node.
fn hash_of(answer: &impl Serialize) -> Option<String> {
    let text = canonical(&serde_json::to_vec(answer).ok()?);
    Some(hex::encode(&Sha256::digest(text)[..HASH_BYTES]))
}
