//! Sets the limits of the cluster's table of idempotency keys.

use std::ops::RangeInclusive;
use std::time::Duration;

use raft_core_wire::rpc::propose::{Propose as _, deadline};
use telegraph_proto::raft as proto;
use tokio::time::Instant;

use crate::consensus::sessions::keys::KEYS_MAX;
use crate::consensus::sessions::keys::growth::{is_automatic, is_grown};
use crate::error::KeyLimitsError;
use crate::node::Node;
use crate::types::entry_kind::EngineEntry;

/// Bounds of the time for which keys are kept. Values outside are taken for a wrong unit.
const KEEP_FOR: RangeInclusive<Duration> =
    Duration::from_secs(1)..=Duration::from_secs(366 * 24 * 3600);

/// The limits of a cluster's table of idempotency keys; see [`Node::set_key_limits`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct KeyLimits {
    /// Number of keys for which there is room.
    pub keys: u32,
    /// Shortest time for which each is kept.
    pub keep_for: Duration,
}

impl Node {
    /// Returns the limits that were set and that this member has applied, or `None` while the table
    /// [sizes itself](crate::guide::guarantees#idempotency-keys).
    #[must_use]
    pub fn key_limits(&self) -> Option<KeyLimits> {
        let limits = self.running.engine.key_limits().filter(|limits| !is_automatic(*limits))?;
        let keep_for = Duration::from_secs(limits.keep_seconds.into());
        Some(KeyLimits { keys: limits.keys, keep_for })
    }

    /// Gives the table of the keys of [`propose_once`](Node::propose_once) a fixed size, on all
    /// members and for all clients. It holds `keys` keys, each for at least `keep_for` after its
    /// command (rounded up to seconds), and so sustains `keys / keep_for` new ones. While it is
    /// full, new keys fail with [`Overloaded`](crate::error::ProposeError::Overloaded); none is
    /// forgotten early.
    ///
    /// ```no_run
    /// # use std::time::Duration;
    /// # async fn run(node: raft_core::Node) -> Result<(), raft_core::error::KeyLimitsError> {
    /// // 5,000 new keys a second, which can be repeated for five minutes.
    /// node.set_key_limits(1_500_000, Duration::from_secs(300), Duration::from_secs(10)).await
    /// # }
    /// ```
    ///
    /// The limits are replicated state. Call this on any member, or on all at each start: unchanged
    /// limits write nothing. Changed ones also apply to the keys in the table. `keep_for` must
    /// exceed the time for which a key is retried, including the timeout of `propose_once`.
    ///
    /// 131,072 keys for five minutes are the default, with which the table sizes itself again. If
    /// you ask for exactly a size that it can grow to, you get room for one more key.
    pub async fn set_key_limits(
        &self,
        keys: u32,
        keep_for: Duration,
        timeout: Duration,
    ) -> Result<(), KeyLimitsError> {
        if !(1..=KEYS_MAX).contains(&keys) || !KEEP_FOR.contains(&keep_for) {
            return Err(KeyLimitsError::OutOfBounds);
        }
        let (began, deadline) = (Instant::now(), deadline(timeout));
        let keep_seconds = keep_for.as_secs() as u32 + u32::from(keep_for.subsec_nanos() > 0);
        let mut limits = proto::KeyLimits { keys, keep_seconds };
        // The leader would take these for its own, and change them.
        if is_grown(limits) {
            limits.keys += 1;
        }

        self.read_before_proposing(timeout).await?;
        let is_same =
            |it: proto::KeyLimits| it == limits || (is_automatic(it) && is_automatic(limits));
        if !self.running.engine.key_limits().is_some_and(is_same) {
            self.record(
                began,
                self.attempt(EngineEntry::KeyLimits(limits).command(), deadline).await,
            )?;
        }
        Ok(())
    }
}
