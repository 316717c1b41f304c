//! Typed subscriptions to applied commands.

use std::fmt;

use futures_util::stream::{self, Stream};
use raft_core_wire::position::Position;
use raft_core_wire::typed_reply::TypedReply;

use crate::error::SubscriptionError;
use crate::reads::subscription::{Delivery, Subscription};
use crate::typed::protocol::Protocol;

/// An applied command. A subscriber that follows without a gap receives each applied command
/// exactly once.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TypedAppliedCommand<C, R> {
    /// Position of the command in the log.
    pub position: Position,
    /// Time at which the leader proposed the command, in milliseconds since 1970; see
    /// [`AppliedCommand::time_unix_ms`](crate::command::AppliedCommand::time_unix_ms).
    pub time_unix_ms: u64,
    /// The command.
    pub command: C,
    /// Reply of the state machine, if this node
    /// [still has it](crate::guide::guarantees#subscriptions).
    pub reply: Option<R>,
}

/// Next command of a typed subscription, or the error that ends it.
type StreamItem<M> = Result<
    TypedAppliedCommand<<M as Protocol>::Command, <M as Protocol>::Reply>,
    SubscriptionError,
>;

/// Subscription to applied commands and their replies, in order: a [`Subscription`] with types.
///
/// Commands that the state machine could not decode or store were not applied and are omitted.
pub struct TypedSubscription<M> {
    subscription: Subscription,
    machine: std::marker::PhantomData<fn() -> M>,
}

impl<M: Protocol> TypedSubscription<M> {
    pub(crate) fn new(subscription: Subscription) -> TypedSubscription<M> {
        TypedSubscription { subscription, machine: std::marker::PhantomData }
    }

    /// Waits for the next command. Returns `None` once the node has stopped. Cancel safe: dropping
    /// the future loses no command.
    ///
    /// Fails like [`Subscription::next`].
    pub async fn next(
        &mut self,
    ) -> Result<Option<TypedAppliedCommand<M::Command, M::Reply>>, SubscriptionError> {
        while let Some(Delivery { command: change, reply }) =
            self.subscription.deliver(true).await?
        {
            if change.is_void {
                continue;
            }
            let Ok(command) = M::decode_command(change.version, &change.payload) else { continue };
            let reply = match reply.map(|it| TypedReply::decode(&it)) {
                Some(Ok(TypedReply::Reply(reply))) => Some(reply),
                _ => None,
            };
            let (position, time_unix_ms) = (change.position, change.time_unix_ms);
            return Ok(Some(TypedAppliedCommand { position, time_unix_ms, command, reply }));
        }
        Ok(None)
    }

    /// Lets the subscription end, instead of waiting, once it has reached or passed `last`.
    #[doc(hidden)]
    #[must_use]
    pub fn ending_at(mut self, last: Position) -> TypedSubscription<M> {
        self.subscription.last_index = last.index;
        self
    }

    /// Returns the current position. A new subscription from this position, on any member,
    /// continues with the next command.
    #[must_use]
    pub fn position(&self) -> Position {
        self.subscription.position()
    }

    /// Converts the subscription into a stream, which ends when the node stops or after an error.
    pub fn into_stream(self) -> impl Stream<Item = StreamItem<M>> + Send {
        stream::unfold(Some(self), |subscription| async {
            let mut subscription = subscription?;
            match subscription.next().await {
                Ok(change) => Some((Ok(change?), Some(subscription))),
                Err(error) => Some((Err(error), None)),
            }
        })
    }
}

impl<M> fmt::Debug for TypedSubscription<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("TypedSubscription").field(&self.subscription).finish()
    }
}
