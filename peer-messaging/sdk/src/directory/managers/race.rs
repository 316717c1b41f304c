//! Attempts at one request. An overdue attempt goes on beside the next one: a manager that is far
//! away looks like one that is gone, until it answers.

use std::ops::ControlFlow::{self, Break, Continue};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use serde::de::DeserializeOwned;
use tokio::time::{Instant, sleep_until};

use crate::directory::managers::endpoint::{Attempt, Call, Endpoint, HANDSHAKE_TIME};
use crate::directory::managers::error::{AttemptError, ManagerError};
use crate::log_target::LOG;

/// Maximum number of attempts under way at one manager: an overdue one, and one on a new
/// connection.
const ATTEMPTS_PER_MANAGER: usize = 2;

/// End of a request.
pub(super) enum Finish<T> {
    /// A manager has performed or refused it.
    Answered(Arc<Endpoint>, Result<T, AttemptError>),
    /// The time is up, or no manager can answer.
    GivenUp,
}

type Ended<T> = (Arc<Attempt>, Result<T, AttemptError>);

/// Attempts under way, and the failures so far.
pub(super) struct Race<'a, T> {
    call: &'a Call,
    deadline: Instant,
    attempts: Vec<Arc<Attempt>>,
    answers: FuturesUnordered<BoxFuture<'a, Ended<T>>>,
    /// Latest failure of each manager, the newest last.
    failures: Vec<(String, ManagerError)>,
    /// Whether a failed attempt may have been performed.
    is_unknown: bool,
}

impl<'a, T: DeserializeOwned + Send + 'a> Race<'a, T> {
    pub(super) fn new(call: &'a Call, timeout: Duration) -> Self {
        Self {
            call,
            deadline: Instant::now() + timeout,
            attempts: Vec::new(),
            answers: FuturesUnordered::new(),
            failures: Vec::new(),
            is_unknown: false,
        }
    }

    /// Asks a manager, and waits until that has failed or all attempts are overdue.
    pub(super) async fn ask(&mut self, endpoint: &Arc<Endpoint>) -> ControlFlow<Finish<T>> {
        let running = self.attempts.iter().filter(|it| Arc::ptr_eq(&it.endpoint, endpoint));
        if running.count() >= ATTEMPTS_PER_MANAGER || Instant::now() >= self.deadline {
            return Continue(());
        }
        let (attempt, call) = (Arc::new(Attempt::new(endpoint)), self.call);
        self.attempts.push(attempt.clone());
        self.answers.push(Box::pin(async move {
            let answer = attempt.run(call).await;
            (attempt, answer)
        }));
        while let Some(due) = self.due() {
            // An attempt that finds its connection closed is due earlier than it seemed.
            self.step(sleep_until(due.min(Instant::now() + HANDSHAKE_TIME))).await?;
        }
        self.attempts.iter().for_each(|overdue| overdue.suspect_connection());
        Continue(())
    }

    /// Waits for `work`, while the attempts go on.
    pub(super) async fn during<W>(
        &mut self,
        work: impl Future<Output = W>,
    ) -> ControlFlow<Finish<T>, W> {
        let mut work = pin!(work);
        loop {
            if let Some(done) = self.step(&mut work).await? {
                return Continue(done);
            }
        }
    }

    /// Returns an error if more than half of `known` addresses are not those of managers.
    pub(super) fn hopeless(&self, known: usize) -> Option<ManagerError> {
        let lasting = self.failures.iter().rev().map(|it| &it.1).filter(|it| it.is_lasting());
        lasting.clone().next().filter(|_| lasting.count() * 2 > known).cloned()
    }

    /// Returns the reason why no answer came, unless no manager was asked.
    pub(super) fn error(&self, known: usize) -> Option<ManagerError> {
        let is_unknown = self.is_unknown || self.attempts.iter().any(|it| it.sent.is_sent());
        if self.call.is_final && is_unknown {
            return Some(ManagerError::OutcomeUnknown);
        }
        // One wrong address must not hide the state of the managers.
        let mut failures = self.failures.iter().rev().map(|it| it.1.clone());
        self.hopeless(known)
            .or_else(|| failures.clone().find(ManagerError::is_leaderless))
            .or_else(|| failures.clone().find(|it| !it.is_lasting()))
            .or_else(|| self.attempts.first().map(|it| it.silence()))
            .or_else(|| failures.next())
    }

    /// Returns the time at which all attempts are overdue, if that is still to come.
    fn due(&self) -> Option<Instant> {
        self.attempts.iter().map(|it| it.due(self.call)).max().filter(|due| *due > Instant::now())
    }

    /// Waits until `work` is done, an attempt ends, or the time may be up.
    async fn step<W>(
        &mut self,
        work: impl Future<Output = W>,
    ) -> ControlFlow<Finish<T>, Option<W>> {
        let end =
            self.deadline + self.attempts.iter().map(|it| it.earned()).max().unwrap_or_default();
        if Instant::now() >= end {
            self.attempts.iter().for_each(|late| late.suspect_connection());
            return Break(Finish::GivenUp);
        }
        let (attempt, answer) = tokio::select! {
            biased;
            Some(ended) = self.answers.next() => ended,
            done = work => return Continue(Some(done)),
            () = sleep_until(end) => return Continue(None),
        };
        let endpoint = attempt.endpoint.clone();
        let failed = match answer {
            Ok(answer) => return Break(Finish::Answered(endpoint, Ok(answer))),
            Err(error @ (AttemptError::Final(_) | AttemptError::SessionOver(..))) => {
                return Break(Finish::Answered(endpoint, Err(error)));
            }
            Err(failed) => failed,
        };
        self.is_unknown |= failed.may_have_happened();
        let (manager, error) = (endpoint.address.clone(), failed.into_inner());
        tracing::debug!(
            target: LOG,
            manager,
            %error,
            "a request to one server failed; trying any others"
        );
        self.attempts.retain(|other| !Arc::ptr_eq(other, &attempt));
        self.failures.retain(|(address, _)| *address != manager);
        self.failures.push((manager, error));
        Continue(None)
    }
}
