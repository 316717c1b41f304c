//! Reduces a piece of the archived log to what shows whether two pieces agree. For `raft-core-ops`;
//! no part of the API.

use std::io::Read;
use std::path::Path;

use sha2::{Digest as _, Sha256};
use telegraph_proto::raft::Entry;
use telegraph_proto::raft::entry::Payload;

use crate::storage::offline::backup_file::reader::{BackupItem, BackupReader};
use crate::storage::offline::error::OfflineError;

/// What a piece holds, without its commands.
#[derive(Debug)]
pub struct PieceDigest {
    /// Time at which it was stored, by the clock of its node.
    pub stored_unix_ms: u64,
    /// Its entries, in order.
    pub entries: Vec<EntryDigest>,
}

/// What tells one entry from another.
#[derive(Clone, Copy, Debug)]
pub struct EntryDigest {
    /// Index in the log.
    pub index: u64,
    /// Log time of a command; 0 for any other entry.
    pub time_unix_ms: u64,
    /// Hash of the entry.
    pub hash: [u8; 8],
}

impl PieceDigest {
    /// Reads and verifies a piece, which errors call `name`. Blocks.
    pub fn read(piece: &mut dyn Read, name: &Path) -> Result<PieceDigest, OfflineError> {
        let mut reader = BackupReader::of_any_kind(piece, name)?;
        let mut entries = Vec::new();
        while let Some(item) = reader.next()? {
            if let BackupItem::Entry(entry, _) = item {
                entries.push(EntryDigest::of(&entry));
            }
        }
        Ok(PieceDigest { stored_unix_ms: reader.head.time_unix_ms, entries })
    }
}

impl EntryDigest {
    /// The encoding is not hashed, because the nodes of two releases may store other fields.
    fn of(entry: &Entry) -> EntryDigest {
        let position = entry.position.unwrap_or_default();
        let (time_unix_ms, payload) = match &entry.payload {
            Some(Payload::Command(command)) => (command.time_unix_ms, &command.payload[..]),
            _ => (0, &[][..]),
        };

        let numbers = [position.term, time_unix_ms].map(u64::to_le_bytes);
        let whole =
            Sha256::new_with_prefix(numbers.as_flattened()).chain_update(payload).finalize();
        let mut hash = [0; 8];
        hash.copy_from_slice(&whole[..8]);
        EntryDigest { index: position.index, time_unix_ms, hash }
    }
}
