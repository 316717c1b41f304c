//! Check before consensus starts that the log still has all entries this node is known to have had.

use std::io;

use bytes::Bytes;
use prost::Message as _;
use raft_core_base::log::LogStore;
use raft_core_wire::position::Position;
use telegraph_proto::raft::Vote;
use tokio::sync::oneshot;

use crate::error::StartError;
use crate::identity::high_water::{HighWaterMark, LostEntries};
use crate::identity::text_file::DataFiles;
use crate::telemetry::event::Event;
use crate::telemetry::events::Events;

/// Compares the log with the position and vote recorded outside it, and records lost entries. Also
/// returns the last vote if the log has lost it. Blocks.
pub(crate) fn compare(
    files: &DataFiles,
    log: &dyn LogStore,
    events: &Events,
) -> Result<(LostEntries, Option<Bytes>), StartError> {
    let failed = |source| StartError::Io { path: files.directory().to_owned(), source };
    let lost = LostEntries::open(files)?;
    let Some(reached) = HighWaterMark::read(files) else { return Ok((lost, None)) };
    let state = log.state();
    let last = state.last.map(|last| Position { term: last.term, index: last.index });
    if last.unwrap_or_default() < reached.committed {
        lost.record(reached.committed).map_err(failed)?;
        events.emit(Event::EntriesLost { had: reached.committed, has: last.unwrap_or_default() });
    }
    let lost_vote = is_later(&reached.vote, state.vote.as_ref()).then_some(reached.vote);
    Ok((lost, lost_vote))
}

/// Saves a lost vote again: a node must not vote twice in a term because the end of a file is
/// missing.
pub(crate) async fn save_again(log: &dyn LogStore, vote: Bytes) -> io::Result<()> {
    tracing::warn!(
        "the log has lost this node's last vote; restoring it from a second copy. Check the disk, \
         which has lost a synced write"
    );
    let (done, saved) = oneshot::channel();
    log.save_vote(vote, Box::new(move |result| drop(done.send(result))));
    saved.await.map_err(io::Error::other)?
}

/// Returns `true` if the `known` vote is later than the one in the log.
fn is_later(known: &Bytes, logged: Option<&Bytes>) -> bool {
    let order = |vote: &Bytes| {
        let vote = Vote::decode(vote.clone()).ok()?;
        Some((vote.term, vote.committed, vote.node_id))
    };
    order(known) > logged.and_then(order)
}
