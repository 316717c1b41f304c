//! Transmission of messages and read receipts.

use telegraph_proto::peer::receipt::Outcome;
use telegraph_proto::peer::{DeliverReply, DeliverRequest, MarkReadRequest, Receipt};
use tokio::time::Instant;

use crate::context::MessengerContext;
use crate::delivery::error::DeliveryError;
use crate::delivery::pace::Pace;
use crate::delivery::session::DeliverySession;
use crate::model::envelope::{MAX_SEQUENCE, PROTOCOL_VERSION};
use crate::model::event::Event;
use crate::model::message::DeliveryStage;
use crate::store::delivery::inbox::UsedSequence;
use crate::store::delivery::outbox::{Answer, DeliveryResult, Queued};
use crate::store::error::StoreError;

impl DeliverySession {
    /// Sends all pending envelopes, in order.
    pub(crate) async fn send_messages(
        &mut self,
        context: &MessengerContext,
    ) -> Result<(), DeliveryError> {
        let mut outcome = self.send_batches(context).await;
        if let Err(DeliveryError::Outdated(used)) = outcome {
            outcome = match self.renumber(context, used).await {
                Ok(()) => self.send_batches(context).await,
                Err(error) => Err(error.into()),
            };
        }
        let is_request = matches!(outcome, Err(DeliveryError::Busy))
            && context.store.read_now(|view| view.peer(self.peer))?.state.awaits_acceptance;
        for id in context.progress.sent_to(self.peer) {
            context.report_stage(self.peer, id, DeliveryStage::Pending, is_request);
        }
        if is_request {
            // The answer also holds for the messages that a short call has left out.
            let rest = context.store.read_now(|view| view.next_batch(self.peer, 0))?;
            for queued in rest.iter().filter(|it| !it.entry.is_control) {
                context.progress.report(self.peer, queued.id, (DeliveryStage::Pending, true));
            }
        }
        outcome
    }

    /// Makes one call at a time. The answer to each is recorded while the next one is under way.
    async fn send_batches(&mut self, context: &MessengerContext) -> Result<(), DeliveryError> {
        let (peer, mut after, mut unrecorded) = (self.peer, 0, None);
        let mut pace = Pace::new(context.config.call_timeout);
        let to = (peer, self.device_changes);
        loop {
            if context.store.read_now(|view| view.peer(peer))?.state.device_changes != to.1 {
                // The connection may lead to the replaced device.
                return Err(DeliveryError::Unreachable(None));
            }
            let mut batch = context.store.read_now(|view| match view.peer(peer)?.is_held() {
                true => Ok(Vec::new()),
                false => view.next_batch(peer, after),
            })?;
            let (bytes, begun) = (pace.fit(&mut batch), Instant::now());
            let Some(last) = batch.last() else {
                return Ok(record(context, to, unrecorded).await?);
            };
            after = last.sequence;
            for queued in batch.iter().filter(|queued| !queued.entry.is_control) {
                context.report_stage(peer, queued.id, DeliveryStage::Sent, false);
            }
            let envelopes =
                batch.iter_mut().map(|it| std::mem::take(&mut it.entry.envelope)).collect();
            let request = DeliverRequest { protocol_version: PROTOCOL_VERSION, envelopes };
            let sent_unix_ms = context.unix_ms();
            let call =
                self.call(context, |mut client| async move { client.deliver(request).await });
            let (reply, recorded) = tokio::join!(call, record(context, to, unrecorded));
            pace.record(bytes, begun.elapsed());
            recorded?;
            let DeliverReply { receipts, is_request } = reply?;
            self.has_delivered = true;
            let (results, error) = evaluate_receipts(&batch, &receipts);
            unrecorded = Some(Answer {
                results,
                is_request,
                sent_unix_ms,
                answered_unix_ms: context.unix_ms(),
            });
            if let Some(error) = error {
                record(context, to, unrecorded).await?;
                return Err(error);
            }
        }
    }

    /// Gives the pending messages numbers that this device has not used yet. Reports once that this
    /// store is outdated.
    async fn renumber(
        &mut self,
        context: &MessengerContext,
        used: UsedSequence,
    ) -> Result<(), StoreError> {
        let (peer, sender) = (self.peer, context.sender);
        let renumber = context.store.write(move |view| {
            let is_handing_on = view.is_handing_on(peer)?;
            view.renumber(sender, peer, &used)?;
            Ok((view.peer(peer)?.correspondent(), is_handing_on))
        });
        let (with, is_handing_on) = renumber.await?;
        if !is_handing_on && !std::mem::replace(&mut self.is_outdated, true) {
            tracing::warn!(
                %with,
                "the peer has newer messages from this device than its store; the profile may be \
                 an old copy, and pending messages were renumbered. This is expected after a \
                 restore; otherwise, check that only one copy of the profile is in use"
            );
            context.events.send(&Event::ProfileOutdated { with });
        }
        Ok(())
    }

    /// Sends the pending read receipts, or drops them if they were turned off since.
    pub(crate) async fn send_read_receipts(
        &mut self,
        context: &MessengerContext,
    ) -> Result<(), DeliveryError> {
        let peer = self.peer;
        loop {
            let due = context.store.read_now(|view| view.due_receipts(&view.peer(peer)?))?;
            let (rows, receipts): (Vec<_>, Vec<_>) = due.into_iter().unzip();
            if rows.is_empty() {
                return Ok(());
            }
            if context.config.read_receipts {
                let request = MarkReadRequest { protocol_version: PROTOCOL_VERSION, receipts };
                self.call(context, |mut client| async move { client.mark_read(request).await })
                    .await?;
            }
            context.store.write_deferred(move |view| view.remove_receipts(peer, &rows)).await?;
        }
    }
}

/// Records an answer without waiting for the disk. If a crash takes it, the messages are sent
/// again, and the recipient recognises them. The same holds if its device has changed meanwhile.
async fn record(
    context: &MessengerContext,
    (peer, device_changes): (u64, u64),
    answer: Option<Answer>,
) -> Result<(), StoreError> {
    let Some(answer) = answer else { return Ok(()) };
    let is_request = answer.is_request;
    let record = context.store.write_deferred(move |view| {
        let is_current = view.peer(peer)?.state.device_changes == device_changes;
        if is_current { view.record_answer(peer, &answer) } else { Ok(Vec::new()) }
    });
    for (id, stage) in record.await? {
        context.report_stage(peer, id, stage, is_request);
    }
    Ok(())
}

/// Returns the final results from the receipts, and the reason for another attempt if there is one.
/// The receipts must match the batch.
pub(crate) fn evaluate_receipts(
    batch: &[Queued],
    receipts: &[Receipt],
) -> (Vec<(u64, DeliveryResult)>, Option<DeliveryError>) {
    let mut results = Vec::new();
    if receipts.len() != batch.len() {
        return (results, Some(DeliveryError::InvalidAnswer));
    }
    for (queued, receipt) in batch.iter().zip(receipts) {
        match receipt.outcome() {
            Outcome::Delivered => results.push((queued.sequence, DeliveryResult::Delivered)),
            Outcome::Refused => {
                let why: String = receipt.detail.chars().take(200).collect();
                let why = if why.is_empty() { "refused by the other side".into() } else { why };
                results.push((queued.sequence, DeliveryResult::Refused(why)));
            }
            // Later messages must not overtake this one.
            Outcome::Busy => return (results, Some(DeliveryError::Busy)),
            Outcome::NumberUsed => return (results, Some(check_used_number(queued, receipt))),
            Outcome::NotAddressee | Outcome::Unspecified => {
                return (results, Some(DeliveryError::InvalidAnswer));
            }
        }
    }
    (results, None)
}

/// Checks a receipt according to which the number of `queued` was already used. Returns
/// [`DeliveryError::Outdated`], or [`DeliveryError::InvalidAnswer`] if that cannot be true.
fn check_used_number(queued: &Queued, receipt: &Receipt) -> DeliveryError {
    let up_to = receipt.received_up_to;
    if up_to < queued.sequence || up_to >= MAX_SEQUENCE || receipt.received_hash.len() != 32 {
        return DeliveryError::InvalidAnswer;
    }
    DeliveryError::Outdated(UsedSequence { up_to, hash: receipt.received_hash.clone() })
}
