//! A request with a token, from its admission to the end of its response.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use raft_core::Position;
use raft_core_ops::internal::http::connection::{ActiveRequest, Connection};
use tokio::time::{Instant, sleep, sleep_until};

use crate::gateway::problem::{Kind, Problem};
use crate::gateway::quotas::Pool;
use crate::gateway::state::Gateway;
use crate::tokens::Caller;

/// Time between two checks of the token and of the node's readiness.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Time beyond two timeouts of the node after which a handler is given up.
const HANDLER_MARGIN: Duration = Duration::from_secs(1);

pub(super) struct Exchange {
    pub(super) gateway: Arc<Gateway>,
    pub(super) caller: Caller,
    /// The scope that the route needs.
    scope: Option<&'static str>,
    connection: Arc<Connection>,
    progress: Mutex<Progress>,
}

pub(super) struct Progress {
    /// The request has one slot at any time, which belongs to `pool`.
    pub(super) slot: Arc<ActiveRequest>,
    pub(super) pool: Pool,
    /// Position of its last command, or without one of its last answer.
    pub(super) position: Option<Position>,
    /// Number of commands that it has begun, and of those that have certainly changed nothing.
    pub(super) commands: u32,
    pub(super) commands_without_effect: u32,
    /// The first failure of a command with a key.
    pub(super) failure: Option<Problem>,
    /// Whether the handler has required a scope that the token has.
    pub(super) has_passed_scope: bool,
    /// Whether a type of the handler has accounted for all parameters of the URL.
    pub(super) has_read_parameters: bool,
    /// End of its longest wait.
    waits_until: Instant,
}

impl Exchange {
    pub(super) fn admit(
        gateway: &Arc<Gateway>,
        connection: &Arc<Connection>,
        caller: Caller,
        scope: Option<&'static str>,
        pool: Pool,
    ) -> Result<Arc<Exchange>, Problem> {
        gateway.quotas.count_request(&caller)?;
        let progress = Progress {
            slot: take_slot(gateway, connection, &caller, pool)?,
            pool,
            position: None,
            commands: 0,
            failure: None,
            commands_without_effect: 0,
            has_passed_scope: false,
            has_read_parameters: false,
            waits_until: Instant::now(),
        };
        Ok(Arc::new(Exchange {
            gateway: Arc::clone(gateway),
            caller,
            scope,
            connection: Arc::clone(connection),
            progress: progress.into(),
        }))
    }

    pub(super) fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Exchanges the slot for one of another pool.
    pub(super) fn move_to(&self, pool: Pool) -> Result<(), Problem> {
        let mut progress = self.progress();
        if progress.pool != pool {
            progress.slot = take_slot(&self.gateway, &self.connection, &self.caller, pool)?;
            progress.slot.mark_processing();
            progress.pool = pool;
        }
        Ok(())
    }

    /// Frees the slot for other requests, and gives the handler its usual time after `end`.
    pub(super) fn begin_wait(&self, end: Instant) -> Result<(), Problem> {
        self.move_to(Pool::Waits)?;
        let mut progress = self.progress();
        progress.waits_until = progress.waits_until.max(end);
        Ok(())
    }

    pub(super) fn note_answer(&self, position: Position) {
        let mut progress = self.progress();
        if progress.commands == 0 {
            progress.position = Some(position);
        }
    }

    /// Completes once the time that waits have added for the handler is over.
    pub(super) async fn outwait(&self) {
        let deadline = || self.progress().waits_until + handler_time(&self.gateway);
        while deadline() > Instant::now() {
            sleep_until(deadline()).await;
        }
    }

    /// Fails if the token no longer has the rights with which the request was admitted.
    pub(super) fn check_token(&self) -> Result<(), Problem> {
        let now = self.gateway.tokens.renew(&self.caller);
        match now.filter(|now| self.scope.is_none_or(|scope| now.has_scope(scope))) {
            Some(now) if now.covers(&self.caller) => Ok(()),
            Some(_) => Err(Kind::Unavailable
                .because("the rights of the token have changed; repeat the request")),
            None => {
                Err(Kind::Unauthorized
                    .because("the token was revoked; ask the operator for a new one"))
            }
        }
    }

    /// Completes when the node stops, or the token loses rights.
    pub(super) async fn ended(&self) -> Problem {
        let stopping = &self.gateway.replica.stopping;
        loop {
            if let Err(problem) = self.check_token() {
                return problem;
            }
            if stopping.run_until_cancelled(sleep(CHECK_INTERVAL)).await.is_none() {
                return is_stopping();
            }
        }
    }
}

/// Returns the time for a handler that does not wait.
pub(super) fn handler_time(gateway: &Gateway) -> Duration {
    2 * gateway.timeout + HANDLER_MARGIN
}

pub(super) fn is_stopping() -> Problem {
    Kind::Unavailable.because("this node is stopping; retry at another node")
}

pub(super) fn too_many(what: &str) -> Problem {
    Kind::Unavailable.because(format!("this node has too many open {what}; retry later"))
}

pub(super) fn require_scope(caller: &Caller, scope: &str) -> Result<(), Problem> {
    caller.has_scope(scope).ok_or_else(|| {
        Kind::Forbidden.because(format!(
            "the token lacks the scope `{scope}`; ask the operator for a token with that scope"
        ))
    })
}

fn take_slot(
    gateway: &Gateway,
    connection: &Arc<Connection>,
    caller: &Caller,
    pool: Pool,
) -> Result<Arc<ActiveRequest>, Problem> {
    // The share comes first, so that a caller beyond it displaces nobody.
    let share = gateway.quotas.share(caller, pool)?;
    let slot = ActiveRequest::admit(gateway.pool(pool), connection);
    Ok(slot.map_err(|_| too_many(pool.name()))?.with_share(share).into())
}
