//! Returns the reply of a proposal to the waiting caller, and measures the time until commit.

use std::sync::Arc;

use openraft::raft::responder::Responder;
use openraft::type_config::alias::LogIdOf;
use openraft::{OptionalSend, RaftTypeConfig};
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::consensus::admission::in_flight::Permit;
use crate::consensus::admission::outbox::Outbox;
use crate::consensus::admission::rounds::UnderWay;
use crate::telemetry::metrics::Metrics;

/// Forwards the reply, and measures the time until a quorum has stored the command.
#[derive(Debug)]
pub(crate) struct Timed<T> {
    reply: oneshot::Sender<T>,
    given: Instant,
    metrics: Arc<Metrics>,
    /// The command counts as in flight until consensus is done with it, even if its caller no
    /// longer waits.
    permit: Permit,
    /// Present for the last command of a round.
    pub(crate) round: Option<UnderWay>,
    /// Present for a remote caller.
    pub(crate) outbox: Option<(Arc<Outbox>, Admit<T>)>,
}

/// Passes a result through an outbox. openraft demands a responder for results of any type.
pub(crate) type Admit<T> = fn(&Outbox, &mut T);

impl<T> Timed<T> {
    /// Creates a responder for a command that is submitted now, and the receiver of its reply.
    pub(crate) fn new(metrics: &Arc<Metrics>, permit: Permit) -> (Timed<T>, oneshot::Receiver<T>) {
        let (reply, waiting) = oneshot::channel();
        let (given, metrics) = (Instant::now(), Arc::clone(metrics));
        (Timed { reply, given, metrics, permit, round: None, outbox: None }, waiting)
    }
}

impl<C: RaftTypeConfig, T: OptionalSend + 'static> Responder<C, T> for Timed<T> {
    fn on_commit(&mut self, _: LogIdOf<C>) {
        self.metrics.commit.time(self.given.elapsed());
    }

    fn on_complete(self, mut result: T) {
        let Timed { reply, permit, outbox, .. } = self;
        if let Some((outbox, admit)) = outbox {
            admit(&outbox, &mut result);
        }
        // The caller may propose its next command at once.
        permit.answered();
        // The caller may have stopped waiting.
        let _ = reply.send(result);
    }
}
