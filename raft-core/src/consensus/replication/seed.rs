//! Gives an empty member the leader's state where a replay of the log might lead to another one.
//!
//! That holds for the entries that another build than the member's has applied, and for those
//! before a fence. A new member has no stored replies with which to check its replay, so it gets a
//! snapshot beyond them. No entry is purged to force that, and no snapshot is written until such a
//! member has appeared. A member of the leader's own build replays the log where it can, because a
//! feed cannot resume before the snapshot of its node.

use std::sync::atomic::Ordering;

use openraft::RPCTypes;
use openraft::errors::Unreachable;
use openraft::raft::AppendError;

use crate::consensus::adapter::types::{TypeConfig, Vote, log_id};
use crate::consensus::replication::append_stream::{AppendStream, Request};
use crate::consensus::replication::peer::{CallError, PeerClient};
use crate::consensus::replication::send_snapshot;
use crate::storage::snapshot::file::SnapshotFile;

/// Precedes the first entry of the log. The member skips the entries that the snapshot contains.
pub(super) async fn before_first_entry(peer: &PeerClient, vote: Vote) -> Result<(), CallError> {
    // openraft may start a second stream while the first one still sends the snapshot.
    let _sending = match most_needed(peer) {
        0 => return Ok(()),
        _ => peer.progress.sending.lock().await,
    };
    let needed = needed_by(peer, vote).await?;
    if needed == 0 {
        return Ok(());
    }

    let offered = peer.outbound.offers.offered(tokio::time::Instant::now());
    require_recent(peer, offered.as_ref(), needed)?;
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
    if file.upto().index < most_needed(peer) {
        // A member that cannot be asked does not get its snapshot, which the operator must learn.
        let needed = needed_by(peer, vote).await;
        let needed = needed.inspect_err(|error| send_snapshot::report_failure(peer, error))?;
        require_recent(peer, Some(file), needed)?;
    }
    Ok(())
}

fn last_command(peer: &PeerClient) -> u64 {
    peer.outbound.progress.last_command.load(Ordering::Relaxed)
}

/// Returns an upper bound of [`needed_by`], which costs no call.
fn most_needed(peer: &PeerClient) -> u64 {
    peer.outbound.progress.distrusted().max(last_command(peer))
}

/// Returns the index that the member's snapshot must reach; 0 if it may replay the whole log.
async fn needed_by(peer: &PeerClient, vote: Vote) -> Result<u64, CallError> {
    // The answer also brings the member's present build.
    if !needs_state(peer, vote).await? {
        return Ok(0);
    }
    let progress = &peer.outbound.progress;
    let own = progress.history.build().map(|build| build.0);
    let last = last_command(peer);
    if own == Some(peer.progress.report().build) || last == 0 {
        return Ok(progress.distrusted());
    }

    // An index that followed the commands would be ahead of each snapshot.
    Ok(progress.distrusted().max(*peer.progress.seed_upto.get_or_init(|| last)))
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
    needed: u64,
) -> Result<(), Unreachable<TypeConfig>> {
    let leader = &peer.outbound;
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
             be written. If it gets fenced, take a snapshot on the leader, and rebuild it"
        );
        return Ok(());
    }

    leader.offers.renew_upto(needed);
    Err(Unreachable::from_string("a snapshot is being written for this new member"))
}
