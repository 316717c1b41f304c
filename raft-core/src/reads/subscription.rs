//! Subscriptions to applied commands.
//!
//! A subscription only stores its position in the log and a few commands read ahead. A subscriber
//! that keeps up reads from the end of the log, which is in memory anyway; one that is behind reads
//! from disk. A slow subscriber therefore costs no more than a fast one. If the log is purged
//! before the subscriber has read it, the subscription returns an error.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::stream::{self, Stream};
use raft_core_wire::position::Position;
use raft_core_wire::stop_reason::StopReason;
use tokio::sync::watch;

use crate::consensus::apply::follow::{FollowError, LogFollower};
use crate::error::SubscriptionError;
use crate::identity::fence::Fence;
use crate::storage::replies::ReplyPage;
use crate::types::applied_command::AppliedCommand;

/// Commands in the order in which this node applies them, each log entry once.
///
/// - Only delivers commands that the state machine contains, never ones that may still be lost.
/// - Skips commands that were not applied because their session repeated or refused them.
/// - Buffers at most 256 KiB of commands, or a single larger one, even if it is not polled.
///   One that is behind also holds a file of replies, of about 1 MiB.
/// - Ends when the node stops, and does not keep the node from stopping.
pub struct Subscription {
    changes: LogFollower,
    fence: Arc<Fence>,
    applied: watch::Receiver<Option<Position>>,
    ended: watch::Receiver<Option<StopReason>>,
    /// Last entry that was delivered, or skipped because it is no applied command.
    returned: Position,
    /// Last entry that was read from the log.
    read: Position,
    /// False until the entry at `returned` was found in the log.
    is_known: bool,
    ready: VecDeque<AppliedCommand>,
    /// Index up to which `ready` may have commands that were skipped.
    unsure_upto: u64,
    page: ReplyPage,
    /// Index after which it waits for no further entry.
    pub(crate) last_index: u64,
}

/// An applied command, and the encoded reply of a typed machine.
pub(crate) struct Delivery {
    pub(crate) command: AppliedCommand,
    pub(crate) reply: Option<Bytes>,
}

impl Subscription {
    /// Subscribes to the entries after `from`, or after the last applied one.
    pub(crate) fn begin(
        changes: LogFollower,
        fence: Arc<Fence>,
        from: Option<Position>,
        ended: watch::Receiver<Option<StopReason>>,
    ) -> Subscription {
        let applied = changes.applied();
        let returned = from.unwrap_or_else(|| applied.borrow().unwrap_or_default());
        let is_known = from.is_none();
        let ready = VecDeque::new();
        Subscription {
            changes,
            fence,
            applied,
            ended,
            returned,
            read: returned,
            is_known,
            ready,
            unsure_upto: 0,
            page: ReplyPage::default(),
            last_index: u64::MAX,
        }
    }

    /// Waits for the next command; `None` if the node has stopped. Cancel safe: no command is lost
    /// if the future is dropped.
    ///
    /// Fails if the log no longer has the next command, or if the position is not in this log.
    /// Every further call then fails as well.
    pub async fn next(&mut self) -> Result<Option<AppliedCommand>, SubscriptionError> {
        Ok(self.deliver(false).await?.map(|delivery| delivery.command))
    }

    /// Works like [`Subscription::next`], and also looks for the reply if it `wants_reply`.
    pub(crate) async fn deliver(
        &mut self,
        wants_reply: bool,
    ) -> Result<Option<Delivery>, SubscriptionError> {
        if self.fence.is_up() {
            return Err(SubscriptionError::Fenced);
        }
        let before = self.returned;
        match self.advance(wants_reply).await {
            // The fence went up during the wait, so another node has to deliver this command.
            Ok(Some(delivery)) if self.fence.is_up() => {
                self.returned = before;
                self.ready.push_front(delivery.command);
                Err(SubscriptionError::Fenced)
            }
            Ok(delivery) => Ok(delivery),
            Err(FollowError::Purged(resume_from)) => Err(SubscriptionError::Purged { resume_from }),
            Err(FollowError::OtherLog) => Err(SubscriptionError::OtherLog { position: self.read }),
            Err(FollowError::Io(source)) => {
                if self.changes.has_failed() {
                    // Either this failure stops the node, or it is a consequence of the node
                    // stopping.
                    let _ = self.ended.wait_for(Option::is_some).await;
                }
                if self.ended.borrow().is_some() {
                    return Ok(None);
                }
                Err(SubscriptionError::Unreadable { source })
            }
        }
    }

    async fn advance(&mut self, wants_reply: bool) -> Result<Option<Delivery>, FollowError> {
        loop {
            // A command leaves the queue only after the last wait, so that none is lost.
            while let Some(at) = self.ready.front().map(|command| command.position) {
                let is_skipped = at.index <= self.unsure_upto
                    && self.changes.was_skipped(at, &mut self.page).await?;
                let reply = match wants_reply {
                    true => self.changes.reply_to(at, &mut self.page).await?,
                    false => None,
                };
                self.returned = at;
                if let Some(command) = self.ready.pop_front().filter(|_| !is_skipped) {
                    return Ok(Some(Delivery { command, reply }));
                }
            }
            self.returned = self.read;
            if self.is_known && self.read.index >= self.last_index {
                return Ok(None);
            }
            let Some(applied) = self.reached().await else { return Ok(None) };
            let stretch = self.changes.read(self.read, self.is_known, applied).await?;
            assert!(stretch.last.index <= applied.index, "only what is applied is returned");
            self.is_known = true;
            self.read = stretch.last;
            self.unsure_upto = stretch.unsure_upto;
            self.ready.extend(stretch.changes);
        }
    }

    /// Current position. A subscription from here continues with the next command.
    #[must_use]
    pub fn position(&self) -> Position {
        self.returned
    }

    /// Converts the subscription to a stream, which ends when the node stops or after an error.
    pub fn into_stream(
        self,
    ) -> impl Stream<Item = Result<AppliedCommand, SubscriptionError>> + Send {
        stream::unfold(Some(self), |subscription| async {
            let mut subscription = subscription?;
            match subscription.next().await {
                Ok(change) => Some((Ok(change?), Some(subscription))),
                Err(error) => Some((Err(error), None)),
            }
        })
    }

    /// Waits until an unread entry is applied; `None` if the node has stopped.
    async fn reached(&mut self) -> Option<Position> {
        let (read, is_known) = (self.read, self.is_known);
        let reached = self.applied.wait_for(|at| match at {
            Some(at) if is_known => at.index > read.index,
            // An unverified position is looked up as soon as the log has it, or never can.
            Some(at) => at.index >= read.index || at.term > read.term,
            None => false,
        });
        tokio::select! {
            biased;
            _ = self.ended.wait_for(Option::is_some) => None,
            at = reached => at.ok().and_then(|at| *at),
        }
    }
}

impl fmt::Debug for Subscription {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Subscription").field("returned", &self.returned).finish_non_exhaustive()
    }
}
