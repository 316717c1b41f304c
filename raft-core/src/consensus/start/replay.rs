//! The replay with which a typed state machine starts. It ends before consensus begins, so a build
//! that is refused has neither voted, served nor written a snapshot.
//!
//! Until the replay has passed, its changes to the state and to the stored replies are provisional.
//! The previous build thus finds both as it left them, or rebuilds a store of the application's own
//! (`records/trial.rs`).

use std::io;
use std::sync::Arc;

use futures_util::stream;
use openraft::RaftLogReader as _;
use openraft::storage::RaftStateMachine as _;
use prost::Message as _;
use raft_core_base::log::LogStore;
use raft_core_wire::position::Position;
use telegraph_proto::raft as proto;

use crate::consensus::adapter::log::Log;
use crate::consensus::apply::Applier;
use crate::consensus::divergence::replay_check::ReplayCheck;
use crate::consensus::machine::worker::Machine;
use crate::consensus::start::recovery::{not_started, stopped};
use crate::error::StartError;
use crate::runtime::fatal_error::FatalError;
use crate::runtime::tasks::blocking;
use crate::storage::replies::earlier::EarlierReplies;
use crate::storage::replies::{ReplyStore, ReplyStoreParts};
use crate::types::changed_reply::AcceptedChanges;

pub(crate) struct Replay {
    machine: Machine,
    store: Option<Arc<ReplyStore>>,
    /// `None` if no command in the log has a stored reply.
    check: Option<ReplayCheck>,
}

impl Replay {
    /// Finds the stored replies. It must precede the recovery, which may reset the state.
    pub(crate) async fn prepare(
        machine: &Machine,
        replies: Option<ReplyStoreParts>,
        accepted: AcceptedChanges,
    ) -> Result<Replay, StartError> {
        let machine = machine.clone();
        let (Some(parts), Some(typed)) = (replies, machine.typed.clone()) else {
            return Ok(Replay { machine, store: None, check: None });
        };

        let replay = blocking(move || {
            let check = parts.earlier().and_then(|mut earlier| {
                let last = commit_answered(&*parts.log, &mut earlier)?;
                Some(ReplayCheck { earlier, typed, build: parts.build, last, accepted, changed: 0 })
            });
            Replay { machine, store: ReplyStore::open(parts), check }
        });
        let replay = replay.await;
        if replay.check.as_ref().is_some_and(|check| needs_trial(check, 0)) {
            replay
                .machine
                .run(|machine| machine.internal().begin_trial())
                .await
                .map_err(stopped)??;
        }
        Ok(replay)
    }

    /// Returns the store for this run's replies.
    pub(crate) fn store(&self) -> Option<Arc<ReplyStore>> {
        self.store.clone().filter(|store| store.is_wanted())
    }

    /// Applies the entries after `applied`, as far as they have stored replies.
    pub(crate) async fn run(
        self,
        applier: &mut Applier,
        log: &Log,
        applied: Option<Position>,
        fatal_error: &FatalError,
    ) -> Result<(), StartError> {
        if let Some(check) = self.check {
            let from = applied.map_or(0, |applied| applied.index + 1);

            if !needs_trial(&check, from) {
                self.machine
                    .run(|machine| machine.internal().pass_trial())
                    .await
                    .map_err(stopped)??;
            }

            if let Err(error) = apply(applier, log.clone(), from, check).await {
                if let Some(store) = &self.store {
                    store.in_background(ReplyStore::discard).await;
                }
                return Err(not_started(&error, fatal_error.cause()));
            }
            self.machine
                .run(|machine| machine.internal().pass_trial())
                .await
                .map_err(stopped)??;
        }

        // The old replies go last. After a crash before this, the next start compares again.
        if let Some(store) = self.store {
            blocking(move || store.publish(applied.unwrap_or_default().index)).await;
        }
        Ok(())
    }
}

/// Returns whether all writes of a replay from an index on must be provisional. A store of the
/// application's own pays for that with a rebuild after a kill, so only another build asks it to.
fn needs_trial(check: &ReplayCheck, from: u64) -> bool {
    !check.typed.is_own_store || !check.earlier.are_all_by(check.build, from)
}

/// Returns the last entry of the log that has a stored reply, and marks it as committed. Only a
/// committed entry gets a reply, but the log's own mark lags after a kill. Blocks.
fn commit_answered(log: &dyn LogStore, earlier: &mut EarlierReplies) -> Option<Position> {
    let state = log.state();
    let last = earlier.last_upto(state.last?.index)?;
    let entry = log.read(last.index, last.index + 1, 0).ok()?.pop()?;
    if (entry.term, entry.index) != (last.term, last.index) {
        return None;
    }

    let committed = state.committed.map(proto::Position::decode).transpose().ok()?;
    if committed.is_none_or(|committed| committed.index < last.index) {
        let mark = proto::Position { term: last.term, index: last.index };
        log.save_committed(mark.encode_to_vec().into());
    }
    Some(last)
}

async fn apply(
    applier: &mut Applier,
    mut log: Log,
    from: u64,
    check: ReplayCheck,
) -> io::Result<()> {
    let end = check.last.index + 1;
    applier.check = Some(check);

    let mut next = from;
    while next < end {
        let entries = log.limited_get_log_entries(next, end).await?;
        if entries.first().is_none_or(|first| first.id.index != next) {
            return Err(io::Error::other(format!("the log lacks the entry {next}")));
        }
        next += entries.len() as u64;
        let unanswered = Vec::from_iter(entries.into_iter().map(|entry| Ok((entry, None))));
        applier.apply(stream::iter(unanswered)).await?;
    }

    if let Some(ReplayCheck { changed: changed @ 1.., .. }) = applier.check.take() {
        tracing::warn!(
            changed,
            "this build has changed acknowledged replies, as the operator has allowed. Members \
             with another snapshot may now have another state"
        );
    }
    Ok(())
}
