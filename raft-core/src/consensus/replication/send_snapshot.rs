//! Sends a snapshot file to one member, and resumes an interrupted transfer.

use std::time::Duration;

use openraft::RPCTypes;
use openraft::errors::{NetworkError, StreamingError, Unreachable};
use openraft::raft::SnapshotResponse;
use telegraph_proto::raft as proto;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Code;

use crate::consensus::adapter::types::{TypeConfig, Vote};
use crate::consensus::adapter::wire::{read_vote, wire_vote};
use crate::consensus::replication::peer::{CallError, PeerClient, malformed};
use crate::runtime::blocking::spawn_blocking;
use crate::storage::snapshot::chunk::SnapshotBody;
use crate::storage::snapshot::file::SnapshotFile;
use crate::telemetry::event::Event;

/// Number of chunks read ahead of sending.
const READ_AHEAD: usize = 16;

/// Factor by which the final reply may take longer than a chunk. The member syncs the file and
/// restores its state machine before it replies.
const FINISH_FACTOR: u32 = 30;

/// Pause before a member that is busy with another transfer is asked again.
const BUSY_PAUSE: Duration = Duration::from_millis(50);

/// Sends a snapshot. It does not use openraft's deadline, which applies to a single chunk and is
/// too short for a whole transfer.
pub(crate) async fn send(
    peer: &PeerClient,
    vote: Vote,
    file: SnapshotFile,
) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
    check_fence(peer)?;
    let Some(sending) = peer.outbound.offers.begin(peer.id, &file) else {
        let why = "the snapshot is damaged, and another one is on its way";
        return Err(CallError::from(Unreachable::from_string(why)).into());
    };
    peer.outbound.progress.audit.note_snapshot(peer.id);
    let sent = transfer(peer, vote, file).await.inspect_err(|error| report_failure(peer, error))?;
    peer.snapshot_error.clear();
    if sent.vote <= vote {
        sending.finish();
    }
    Ok(sent)
}

pub(super) fn report_failure(peer: &PeerClient, error: &dyn std::fmt::Display) {
    let why = format!("failed to send a snapshot to member {}: {error}", peer.id);
    if peer.snapshot_error.fail(why) {
        tracing::warn!(
            member = peer.id, %error,
            "failed to send a snapshot; will retry. If `status` keeps showing this, see `error` \
             and that member's log"
        );
    }
}

fn check_fence(peer: &PeerClient) -> Result<(), Unreachable<TypeConfig>> {
    match peer.outbound.guards.fence.is_up() {
        true => Err(Unreachable::from_string("a fenced replica sends no snapshot")),
        false => Ok(()),
    }
}

async fn transfer(
    peer: &PeerClient,
    vote: Vote,
    file: SnapshotFile,
) -> Result<SnapshotResponse<TypeConfig>, CallError> {
    let stall = peer.outbound.transfer_stall;
    let asked = ask_offset(peer, vote, &file);
    let reply = peer.within(stall, RPCTypes::InstallSnapshot, asked).await?;
    let their_vote = read_vote(reply.vote).map_err(malformed)?;
    if their_vote > vote {
        return Ok(SnapshotResponse::new(their_vote));
    }
    let offset = reply.offset.min(file.meta.length);
    tracing::info!(member = peer.id, offset, length = file.meta.length, "sending a snapshot");
    if offset > 0 {
        peer.outbound.observer.metrics.resumed_out.one();
        let resumed = Event::SnapshotResumed { member: peer.id, offset_bytes: offset };
        peer.outbound.observer.events.emit(resumed);
    }
    let began = Instant::now();
    let (upto, bytes) = (file.upto(), file.meta.length.saturating_sub(offset));
    let (chunks, outbox) = mpsc::channel(READ_AHEAD);
    let mut client = peer.within(stall, RPCTypes::InstallSnapshot, peer.client()).await?;
    let sent = file.clone();
    let answered = async {
        let reply = client.install_snapshot(ReceiverStream::new(outbox)).await;
        if reply.as_ref().is_err_and(|refusal| refusal.code() == Code::DataLoss) {
            suspect(peer, sent).await?;
        }
        let vote = reply.map_err(|status| peer.failed(status))?.into_inner().vote;
        read_vote(vote).map(SnapshotResponse::new).map_err(malformed)
    };
    tokio::pin!(answered);
    let feeding = feed(peer, vote, file, offset, chunks, stall);
    tokio::select! {
        // A reply before the end of the transfer is a rejection.
        early = &mut answered => return early,
        fed = feeding => fed?,
    }
    let finish = stall.saturating_mul(FINISH_FACTOR);
    let answer = peer.within(finish, RPCTypes::InstallSnapshot, answered).await?;
    peer.outbound.observer.metrics.snapshot_send.time(began.elapsed());
    peer.outbound.observer.events.emit(Event::SnapshotSent {
        to: peer.id,
        upto,
        bytes,
        took: began.elapsed(),
    });
    Ok(answer)
}

/// Checks whether a snapshot that arrived damaged is already damaged on this node's disk. If so, it
/// is not sent again.
async fn suspect(peer: &PeerClient, file: SnapshotFile) -> Result<(), CallError> {
    let found = file.clone();
    let verified = spawn_blocking(move || found.verify()).await;
    if let Ok(Err(error)) = verified {
        tracing::error!(
            path = %file.path.display(), %error,
            "a snapshot is damaged; a new one will be sent instead, check the disk"
        );
        peer.outbound.offers.mark_damaged(&file);
        return Err(NetworkError::new(&error).into());
    }
    Ok(())
}

async fn ask_offset(
    peer: &PeerClient,
    vote: Vote,
    file: &SnapshotFile,
) -> Result<proto::SnapshotOffsetReply, CallError> {
    let request = proto::SnapshotOffsetRequest {
        caller: peer.caller(),
        vote: Some(wire_vote(&vote)),
        meta: Some(file.meta.clone()),
    };
    let mut client = peer.client().await?;
    loop {
        match client.snapshot_offset(request.clone()).await {
            // The member is still installing what an interrupted transfer has brought.
            Err(status) if status.code() == Code::Aborted => tokio::time::sleep(BUSY_PAUSE).await,
            reply => return Ok(reply.map_err(|status| peer.failed(status))?.into_inner()),
        }
    }
}

async fn feed(
    peer: &PeerClient,
    vote: Vote,
    file: SnapshotFile,
    offset: u64,
    chunks: mpsc::Sender<proto::SnapshotChunk>,
    stall: Duration,
) -> Result<(), CallError> {
    let mut chunk = proto::SnapshotChunk {
        caller: peer.caller(),
        vote: Some(wire_vote(&vote)),
        meta: Some(file.meta.clone()),
        offset,
        ..proto::SnapshotChunk::default()
    };
    let mut body = read(move || SnapshotBody::open(&file, offset)).await?;
    loop {
        check_fence(peer)?;
        let (next, rest) = read(move || body.next_chunk().map(|next| (next, body))).await?;
        body = rest;
        let is_last = next.data.is_empty();
        if is_last && chunk.caller.is_none() {
            return Ok(());
        }
        let sent_bytes = next.data.len() as u64;
        chunk.offset = next.offset;
        (chunk.data, chunk.checksum) = (next.data, next.checksum);
        peer.outbound.observer.metrics.snapshot_sent_bytes.add(sent_bytes);
        let sent = async {
            let chunk = std::mem::take(&mut chunk);
            let gone = |_| CallError::Network(NetworkError::from_string("the stream has ended"));
            chunks.send(chunk).await.map_err(gone)
        };
        peer.within(stall, RPCTypes::InstallSnapshot, sent).await?;
        if is_last {
            return Ok(());
        }
    }
}

/// Reads the file on a thread where blocking is allowed. A read error fails the transfer, not the
/// node.
async fn read<T: Send + 'static>(
    work: impl FnOnce() -> std::io::Result<T> + Send + 'static,
) -> Result<T, CallError> {
    spawn_blocking(work)
        .await
        .map_err(|error| CallError::Network(NetworkError::new(&error)))?
        .map_err(|error| NetworkError::new(&error).into())
}
