//! Reads log time, and moves it forward to the wall clocks.

use std::time::Duration;

use raft_core_wire::rpc::propose::{Propose as _, deadline};
use tokio::time::Instant;

use crate::node::Node;
use crate::types::blocked_timers::BlockedTimers;
use crate::types::entry_kind::EngineEntry;
use crate::types::log_time::{AcceptClockError, LogTime};

impl Node {
    /// Returns the present [log time](crate::guide::guarantees#log-time), which also advances
    /// without commands. Use it to decide in a read whether something has expired. Unlike the
    /// time of commands, it can go back a little, but never behind the last applied entry.
    ///
    /// It is `None` before a cluster's first command, and until this node has heard from a leader.
    #[must_use]
    pub fn log_time(&self) -> Option<LogTime> {
        self.running.engine.log_time()
    }

    /// Returns why the state machine's timers do not fire. Only the leader knows of a wake-up that
    /// is refused or has no effect. Every member knows of one that cannot be encoded.
    #[must_use]
    pub fn blocked_timers(&self) -> Option<BlockedTimers> {
        let unencodable = self.running.machine.typed.as_ref().and_then(|it| it.bad_wake_up.get());
        unencodable.or_else(|| self.running.observer.blocked_timers.get())
    }

    /// Moves log time forward to the wall clocks of a majority, with one entry. Call it on any
    /// member, if these clocks are right and [`log_time`](Node::log_time) is behind them.
    ///
    /// **All that would have expired within the gap expires at once**. That includes idempotency
    /// keys that a release before 0.1.2 has stored, even if they are still retried.
    ///
    /// The call cannot be undone.
    pub async fn accept_clock(&self, timeout: Duration) -> Result<(), AcceptClockError> {
        let (began, deadline) = (Instant::now(), deadline(timeout));
        let command = EngineEntry::AcceptClock.command();
        self.record(began, self.attempt(command, deadline).await)?;
        Ok(())
    }
}
