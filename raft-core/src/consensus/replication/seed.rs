//! Gives an empty member the leader's state where a replay of the log might lead to another one.
//!
//! That holds for the entries that another build has applied, and for those before a fence. A new
//! member has no stored replies with which to check its replay, so it gets a snapshot beyond them.
//! No entry is purged to force that, and no snapshot is written until such a member has appeared.

use openraft::RPCTypes;
use openraft::errors::Unreachable;
use openraft::raft::AppendError;

use crate::consensus::replication::append_stream::{AppendStream, Request};
use crate::consensus::replication::peer::{CallError, PeerClient};
use crate::consensus::replication::send_snapshot;
use crate::consensus::types::{TypeConfig, Vote, log_id};
use crate::storage::snapshot::file::SnapshotFile;

/// Precedes the first entry of the log. The member skips the entries that the snapshot contains.
pub(super) async fn before_first_entry(peer: &PeerClient, vote: Vote) -> Result<(), CallError> {
    // openraft may start a second stream while the first one still sends the snapshot.
    let _sending = match peer.outbound.progress.distrusted() {
        0 => return Ok(()),
        _ => peer.metrics.sending.lock().await,
    };
    if !needs_state(peer, vote).await? {
        return Ok(());
    }

    let offered = peer.outbound.offers.offered(tokio::time::Instant::now());
    require_recent(peer, offered.as_ref())?;
    if let Some(file) = offered {
        // If the member has a higher vote, it refuses the entries too.
        let sent = Box::pin(send_snapshot::send(peer, vote, file)).await;
        sent.map_err(|error| Unreachable::new(&error))?;
    }
    Ok(())
}

/// Precedes a snapshot that stands in for purged entries.
pub(super) async fn before_snapshot(
    peer: &PeerClient,
    vote: Vote,
    file: &SnapshotFile,
) -> Result<(), CallError> {
    if file.upto().index < peer.outbound.progress.distrusted() && needs_state(peer, vote).await? {
        require_recent(peer, Some(file))?;
    }
    Ok(())
}

/// Returns whether the member is empty, and can take this leader's state.
async fn needs_state(peer: &PeerClient, vote: Vote) -> Result<bool, CallError> {
    let applied = *peer.outbound.progress.applied.borrow();
    let question = Request {
        vote,
        prev_log_id: applied.map(log_id),
        entries: Vec::new(),
        leader_commit: None,
    };
    let asking = async { AppendStream::open(peer, &question, 1).await?.reply(peer).await };
    let timeout = peer.outbound.transfer_stall;
    let is_empty = match peer.within(timeout, RPCTypes::AppendEntries, Box::pin(asking)).await? {
        Err(AppendError::Conflict { hint: Some(hint), .. }) => hint.log_ids.is_empty(),
        _ => false,
    };

    // An older build would stop at the snapshot, although it may be able to read the log.
    let registry = &peer.outbound.members.registry;
    let version = registry.reported_version(peer.id);
    let is_older = version.is_some_and(|version| version < registry.own().readable_version);
    Ok(is_empty && !is_older && !peer.outbound.guards.fence.is_up())
}

/// Requests a newer snapshot if one is needed and possible. Fails then, so that openraft retries.
fn require_recent(
    peer: &PeerClient,
    offered: Option<&SnapshotFile>,
) -> Result<(), Unreachable<TypeConfig>> {
    let leader = &peer.outbound;
    let needed = leader.progress.distrusted();
    if offered.is_some_and(|file| file.upto().index >= needed) {
        return Ok(());
    }

    // A member that may be fenced later still serves the quorum better than none.
    let version = leader.members.registry.own().readable_version;
    let is_prevented = leader.progress.is_rollback_open(version, leader.offers.newest().as_ref())
        || leader.observer.low_disk.is_low()
        || leader.offers.is_delayed()
        || leader.observer.discarded_snapshot.borrow().is_some();
    if is_prevented {
        tracing::warn!(
            member = peer.id,
            "a new member replays old commands, because a snapshot would end a rollback or cannot \
             be written. If it gets fenced, take a snapshot on the leader, and replace it"
        );
        return Ok(());
    }

    leader.offers.renew_upto(needed);
    Err(Unreachable::from_string("a snapshot is being written for this new member"))
}
