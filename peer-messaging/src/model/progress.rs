//! Progress of outgoing messages and of files that only this process knows, and the callers that
//! wait for it.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Mutex, MutexGuard, PoisonError};

use telegraph_proto::account::AccountId;
use tokio::sync::watch;

use crate::model::file::TransferState;
use crate::model::message::{DeliveryStage, Message, MessageId};

/// Messages under way, planned attempts, and waiting callers.
#[derive(Debug, Default)]
pub(crate) struct Progress(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// Messages that were sent but not acknowledged, with the numbers of their peers.
    sent: HashMap<MessageId, u64>,
    next_attempts: HashMap<AccountId, u64>,
    /// Rows and states of the transfers that have a task, by the task's peer and its own number.
    transfers: BTreeMap<(u64, u64), (u64, TransferState)>,
    last_task: u64,
    /// `None` asks the waiting callers to read the store.
    waiters: HashMap<MessageId, watch::Sender<Option<Report>>>,
}

/// Stage of a message, and whether its recipient has just answered that it is a request.
pub(crate) type Report = (DeliveryStage, bool);

/// Registration of a caller that waits for one message. A report wakes no other callers.
pub(crate) struct Waiter<'a> {
    progress: &'a Progress,
    id: MessageId,
    reports: Option<watch::Receiver<Option<Report>>>,
}

impl Progress {
    pub(crate) fn wait_for(&self, id: MessageId) -> Waiter<'_> {
        let reports = Some(self.state().waiters.entry(id).or_default().subscribe());
        Waiter { progress: self, id, reports }
    }

    /// Records a new stage of a message to `peer`.
    pub(crate) fn report(&self, peer: u64, id: MessageId, report: Report) {
        let mut state = self.state();
        if report.0 == DeliveryStage::Sent {
            state.sent.insert(id, peer);
        } else {
            state.sent.remove(&id);
        }
        if let Some(waiters) = state.waiters.get(&id) {
            // Reports come from several tasks, and a read receipt can overtake a delivery.
            waiters.send_modify(|last| {
                if !matches!(last, Some((DeliveryStage::Read | DeliveryStage::Cancelled, _))) {
                    *last = Some(report);
                }
            });
        }
    }

    /// Makes all waiting callers read the store, after a change to many messages.
    pub(crate) fn recheck(&self) {
        self.state().waiters.values().for_each(|waiters| drop(waiters.send_replace(None)));
    }

    /// Returns the messages to a peer that are under way.
    pub(crate) fn sent_to(&self, peer: u64) -> Vec<MessageId> {
        self.state().sent.iter().filter(|(_, to)| **to == peer).map(|(id, _)| *id).collect()
    }

    pub(crate) fn set_next_attempt(&self, to: AccountId, unix_ms: Option<u64>) {
        match unix_ms {
            Some(unix_ms) => self.state().next_attempts.insert(to, unix_ms),
            None => self.state().next_attempts.remove(&to),
        };
    }

    /// Returns `true` if the last attempt to reach a user has failed, and the next is not due yet.
    pub(crate) fn is_paused(&self, to: &AccountId) -> bool {
        self.state().next_attempts.contains_key(to)
    }

    /// Registers a task that transfers the file in `row`. Returns its key, and the number of tasks
    /// that the peer had before.
    pub(crate) fn begin_transfer(&self, peer: u64, row: u64) -> ((u64, u64), usize) {
        let mut state = self.state();
        state.last_task += 1;
        let (task, others) =
            ((peer, state.last_task), state.transfers.range((peer, 0)..(peer + 1, 0)).count());
        state.transfers.insert(task, (row, TransferState::Waiting));
        (task, others)
    }

    /// Sets the state of a task, or ends it.
    pub(crate) fn set_transfer(&self, task: (u64, u64), new: Option<(u64, TransferState)>) {
        match new {
            Some(new) => self.state().transfers.insert(task, new),
            None => self.state().transfers.remove(&task),
        };
    }

    /// Adds to a message what the store does not know.
    pub(crate) fn complete(&self, message: &mut Message) {
        if let Some(transfer) =
            message.transfer.as_mut().filter(|it| it.state == TransferState::Waiting)
            && let Some((_, state)) =
                self.state().transfers.values().rfind(|(row, _)| *row == message.number)
        {
            transfer.state = *state;
        }
        if message.stage == DeliveryStage::Pending {
            let state = self.state();
            message.attempts.next_unix_ms =
                state.next_attempts.get(&message.with.account_id).copied();
            if state.sent.contains_key(&message.id) {
                message.stage = DeliveryStage::Sent;
            }
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Waiter<'_> {
    /// Waits for the next report. Returns `None` if the store has to be read.
    pub(crate) async fn next(&mut self) -> Option<Report> {
        let reports = self.reports.as_mut()?;
        reports.changed().await.ok()?;
        reports.borrow_and_update().clone()
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.reports = None;
        let waiters = &mut self.progress.state().waiters;
        if waiters.get(&self.id).is_some_and(watch::Sender::is_closed) {
            waiters.remove(&self.id);
        }
    }
}
