//! Events that a messenger reports to its program.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use telegraph_proto::account::{AccountId, Username};
use tokio::sync::mpsc;
use tokio::sync::mpsc::error::TrySendError;

use crate::model::message::{Correspondent, DeliveryStage, MessageId};

/// Maximum number of events queued for one subscriber: three for each of 20,000 messages.
const CAPACITY: usize = 1 << 16;

/// Event of a running messenger. [`crate::Messenger::updates`] returns the durable ones.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub enum Event {
    /// New messages are durable here, and [`crate::Messenger::unread`] returns them. Not sent again
    /// until the subscriber has received the previous one, however many messages arrive.
    Received,
    /// The transfer of the file in the message with this number has advanced, stalled or gone on.
    /// Progress is reported twice a second.
    Transfer(u64),
    /// An outgoing message reached another stage.
    StageChanged {
        /// Id of the message.
        id: MessageId,
        /// New stage of the message.
        stage: DeliveryStage,
    },
    /// The directory returned another key for a contact than the pinned one. Messages to the
    /// contact are held until [`crate::Messenger::accept_new_key`] is called.
    ContactHeld {
        /// Name of the contact.
        username: Username,
        /// Account that belongs to the new key.
        new_account_id: AccountId,
    },
    /// The name of a sender who wrote first is now known.
    ContactNamed {
        /// Account of the sender.
        account_id: AccountId,
        /// Name of the sender.
        username: Username,
    },
    /// A contact has newer messages from this device than this store. The store was restored from a
    /// backup, or a copy of it is in use elsewhere. Messages sent since then are missing here.
    /// Pending messages are still delivered.
    ProfileOutdated {
        /// Contact that has the newer messages.
        with: Correspondent,
    },
    /// A user is no longer a stranger, or no longer blocked. The messages they left can be shown.
    ContactAccepted {
        /// Account of the user.
        account_id: AccountId,
    },
    /// A contact is typing. This holds for a few seconds, or until their next message.
    Typing {
        /// Contact who is typing.
        with: Correspondent,
    },
    /// The subscriber fell behind by 65,536 events, and this number of later events was lost. The
    /// store contains the changes that they reported.
    Missed(u64),
    /// The directory no longer knows a contact, whose account was deleted or lost. Messages
    /// stay pending, in case it returns.
    ContactGone {
        /// Contact whose account is gone.
        with: Correspondent,
    },
    /// A contact has replaced their key, and the conversation has followed.
    #[non_exhaustive]
    ContactRekeyed {
        /// The contact, with the new account.
        with: Correspondent,
        /// See [`crate::PinnedKey::new_since_unix_ms`].
        since_unix_ms: u64,
    },
}

/// Events since the call of [`crate::Messenger::events`], in order.
#[derive(Debug)]
pub struct EventStream {
    queue: mpsc::Receiver<Event>,
    state: Arc<SubscriberState>,
}

/// State of one subscriber besides its queue.
#[derive(Debug, Default)]
struct SubscriberState {
    /// Whether [`Event::Received`] is in the queue.
    received: AtomicBool,
    missed: AtomicU64,
}

/// Sending side of all event streams.
#[derive(Debug, Default)]
pub(crate) struct Events {
    subscribers: Mutex<Vec<Subscriber>>,
}

#[derive(Debug)]
struct Subscriber {
    queue: mpsc::Sender<Event>,
    state: Arc<SubscriberState>,
}

impl EventStream {
    /// Waits for the next event. Returns `None` once the messenger has ended. Cancel safe: dropping
    /// the future loses no event.
    pub async fn recv(&mut self) -> Option<Event> {
        if let Some(event) = self.try_recv() {
            return Some(event);
        }
        let event = self.queue.recv().await?;
        Some(self.mark_received(event))
    }

    /// Returns the next event if there is one already.
    pub fn try_recv(&mut self) -> Option<Event> {
        if let Ok(event) = self.queue.try_recv() {
            return Some(self.mark_received(event));
        }
        // Events are lost only while the queue is full. All earlier ones have been received by now.
        match self.state.missed.swap(0, Ordering::AcqRel) {
            0 => None,
            missed => Some(Event::Missed(missed)),
        }
    }

    fn mark_received(&self, event: Event) -> Event {
        if event == Event::Received {
            self.state.received.store(false, Ordering::Release);
        }
        event
    }
}

impl Events {
    /// Sends an event to every subscriber. It is not an error if there is none.
    pub(crate) fn send(&self, event: &Event) {
        let mut subscribers = self.subscribers.lock().unwrap_or_else(PoisonError::into_inner);
        subscribers.retain(|subscriber| subscriber.send(event));
    }

    pub(crate) fn subscribe(&self) -> EventStream {
        let (sender, queue) = mpsc::channel(CAPACITY);
        let state = Arc::new(SubscriberState::default());
        let subscriber = Subscriber { queue: sender, state: state.clone() };
        self.subscribers.lock().unwrap_or_else(PoisonError::into_inner).push(subscriber);
        EventStream { queue, state }
    }
}

impl Subscriber {
    /// Queues an event for this subscriber. Returns false if the subscriber is gone.
    fn send(&self, event: &Event) -> bool {
        let is_received = *event == Event::Received;
        if is_received && self.state.received.swap(true, Ordering::AcqRel) {
            return true;
        }
        match self.queue.try_send(event.clone()) {
            Ok(()) => true,
            Err(TrySendError::Closed(_)) => false,
            Err(TrySendError::Full(_)) => {
                self.state.missed.fetch_add(1, Ordering::AcqRel);
                if is_received {
                    self.state.received.store(false, Ordering::Release);
                }
                true
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn what_came_is_told_once_until_it_was_heard() {
        let events = Events::default();
        let mut stream = events.subscribe();
        events.send(&Event::Received);
        events.send(&Event::Received);
        assert_eq!(stream.recv().await, Some(Event::Received));
        assert_eq!(stream.try_recv(), None);
        events.send(&Event::Received);
        assert_eq!(stream.recv().await, Some(Event::Received));
        drop(events);
        assert_eq!(stream.recv().await, None);
    }

    #[tokio::test]
    async fn who_falls_behind_loses_nothing_before_the_limit_and_is_told_how_much_after_it() {
        let events = Events::default();
        let mut stream = events.subscribe();
        let stage =
            || Event::StageChanged { id: MessageId::generate(), stage: DeliveryStage::Sent };
        for _ in 0..CAPACITY {
            events.send(&stage());
        }
        events.send(&stage());
        events.send(&Event::Received);
        for _ in 0..CAPACITY {
            assert!(matches!(stream.recv().await, Some(Event::StageChanged { .. })));
        }
        assert_eq!(stream.recv().await, Some(Event::Missed(2)));
        events.send(&Event::Received);
        assert_eq!(stream.recv().await, Some(Event::Received));
    }
}
