//! Prevents a node whose log has lost entries from leading until it has them again.
//!
//! Such a node votes only for candidates that have the entries
//! (`consensus/replication/append_in.rs`). Two of three members that both lost the same entries
//! therefore elect the third one, which has them, and elect no leader while it is unavailable. If a
//! cluster has only one voter and never had another member, no node can restore the entries. That
//! voter continues without them.

use std::time::Duration;

use raft_core_wire::position::Position;

use crate::consensus::Engine;
use crate::runtime::tasks::blocking;
use crate::telemetry::event::Event;

/// Pause before another attempt to record that the log is complete again.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

impl Engine {
    /// Prevents this node from standing for election while its log lacks entries it had.
    /// `has_met_others` returns whether this node ever met another member. The membership cannot
    /// show this, because a truncated log may lack the members that joined.
    pub(crate) async fn see_entries_regained(&self, has_met_others: impl Fn() -> bool) {
        let errors = &self.observer.task_errors;
        let mut lost = self.lost.watch();
        let mut flushed = self.log.flushed();
        loop {
            let Some(had) = *lost.borrow_and_update() else {
                if lost.changed().await.is_err() {
                    return;
                }
                continue;
            };
            self.raft.runtime_config().elect(false);
            flushed.mark_unchanged();
            let last = self.log.store().durable_last();
            let has = last.map(|last| Position { term: last.term, index: last.index });
            let voters = self.view.seen().voters();
            let votes_alone = voters.len() == 1 && voters.iter().all(|it| it.id == self.view.us());
            let alone = votes_alone && !has_met_others();
            if let Some(has) = has.filter(|has| *has >= had || alone) {
                let lost = self.lost.clone();
                let noted = blocking(move || lost.regained()).await;
                let attempt = "record that the log is complete again";
                let is_news = errors.record("lost-entries", attempt, &noted).is_some();
                match noted {
                    Ok(()) => {
                        self.raft.runtime_config().elect(true);
                        self.observer.events.emit(Event::EntriesRegained { has });
                        continue;
                    }
                    Err(error) if is_news => {
                        tracing::warn!(
                            %error,
                            "failed to persist the recovery of lost entries; will retry, check the \
                             disk if this repeats"
                        );
                    }
                    Err(_) => {}
                }
                tokio::time::sleep(RETRY_PAUSE).await;
            } else if flushed.changed().await.is_err() {
                return;
            }
        }
    }
}
