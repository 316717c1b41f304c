//! Steps that the backups of stopped and of running nodes have in common.

use std::io;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use prost::Message as _;
use raft_core_base::disk::{FileWriter, RealDisk, Replacement};
use raft_core_base::log::Record;
use raft_core_wire::position::Position;
use telegraph_proto::raft::{BackupHead, EntryReply};

use crate::identity::text_file::DataFiles;
use crate::identity::{Identity, fence, schema_file};
use crate::runtime::clock::{SystemClock, WallClock as _};
use crate::storage::offline::error::OfflineError;
use crate::storage::offline::log::entry_of;
use crate::storage::offline::plain_text::check_plain_name;
use crate::storage::replies::earlier::EarlierReplies;

/// Size of the longest reply that a backup carries, in bytes. Release 0.1.2 restores it as a part
/// of the entry, which must still fit into a message between members.
const REPLY_MAX_BYTES: usize = 1 << 20;

/// Returns the head of a new backup, without its content.
pub(in crate::storage) fn new_head(
    files: &DataFiles,
    identity: Identity,
    replies: Option<&EarlierReplies>,
) -> io::Result<BackupHead> {
    let mut backup_id = [0; 16];
    getrandom::fill(&mut backup_id).map_err(io::Error::other)?;
    Ok(BackupHead {
        backup_id: backup_id.to_vec().into(),
        cluster_id: identity.cluster_id.into(),
        node_id: identity.node_id,
        time_unix_ms: SystemClock.now_unix_ms(),
        lineage_id: identity.restored.map(Into::into).unwrap_or_default(),
        schema: schema_file::read(files).map_err(io::Error::other)?.into(),
        is_fenced: fence::is_saved(files),
        reply_salt: replies.map_or(0, |it| it.salt),
        reply_origin: replies.map_or(0, |it| it.origin),
        ..BackupHead::default()
    })
}

/// Passes exactly the entries that `head` announces to `write`, or fails. `read` returns some
/// entries from an index on, and none beyond the last of the backup. Each is followed by its reply.
pub(in crate::storage) fn copy_entries(
    head: &BackupHead,
    mut replies: Option<EarlierReplies>,
    read: impl Fn(u64) -> io::Result<Vec<Record>>,
    log: &Path,
    mut write: impl FnMut(&[u8]) -> Result<(), OfflineError>,
) -> Result<(), OfflineError> {
    let last = head.last.unwrap_or_default();
    let mut next = last.index + 1 - head.entries;
    while next <= last.index {
        let records = read(next).map_err(|source| OfflineError::of_read(log, 0, source))?;
        if records.first().is_none_or(|first| first.index != next) {
            return Err(log_has_changed(log));
        }
        for record in &records {
            if record.index == last.index && record.term != last.term {
                return Err(log_has_changed(log));
            }
            entry_of(record, log)?;
            let at = Position { term: record.term, index: record.index };
            let reply = replies.as_mut().and_then(|replies| replies.find(at));
            let reply = reply.filter(|it| it.reply.len() <= REPLY_MAX_BYTES).unwrap_or_default();
            // A log that 0.1.2 has restored still has the replies of that backup.
            let (entry, _) = split_reply(record.payload.clone());
            write(&[&entry[..], &reply.encode_to_vec()].concat())?;
            next += 1;
        }
    }
    Ok(())
}

/// Splits an encoded entry from the reply that may follow it.
pub(super) fn split_reply(encoded: Bytes) -> (Bytes, Option<EntryReply>) {
    let reply = EntryReply::decode(encoded.clone()).unwrap_or_default();
    match encoded.strip_suffix(&reply.encode_to_vec()[..]) {
        Some(entry) if !reply.reply.is_empty() => (encoded.slice_ref(entry), Some(reply)),
        _ => (encoded, None),
    }
}

pub(in crate::storage) fn log_has_changed(log: &Path) -> OfflineError {
    let why = "entries were purged or replaced during the backup, because of a low disk or a new \
               leader; try again";
    OfflineError::refused(log, why)
}

/// Creates a file completely and durably, or not at all. `write` also gets its temporary name.
pub(in crate::storage) fn write_aside<T>(
    to: &Path,
    write: impl FnOnce(FileWriter, &Path) -> Result<T, OfflineError>,
) -> Result<T, OfflineError> {
    check_plain_name(to)?;
    if to.exists() {
        return Err(OfflineError::refused(
            to,
            "exists already; move it away or choose another file name",
        ));
    }
    let wrong = |source| OfflineError::io(to, source);
    let new = Replacement::begin(&RealDisk, to).map_err(wrong)?;
    let written = write(FileWriter::new(Arc::clone(new.file()), 0), &new.path())?;
    new.file().sync_data().map_err(wrong)?;
    new.commit().map_err(wrong)?;
    Ok(written)
}
