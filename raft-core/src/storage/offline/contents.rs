//! Looks into a backup without restoring it.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::path::Path;

use bytes::{Buf as _, Bytes};
use raft_core_wire::member::NodeId;
use raft_core_wire::position::Position;
use raft_core_wire::schema::{Schema, Types};
use telegraph_proto::raft::entry::Payload;
use telegraph_proto::raft::{BackupHead, Command, Entry};

use crate::storage::offline::backup::{BackupSummary, lineage_of, summary_of};
use crate::storage::offline::backup_file::reader::{BackupItem, BackupReader};
use crate::storage::offline::error::OfflineError;
use crate::types::entry_kind::EntryKind;

/// Terms from this one on were taken from a clock, in milliseconds since 1970.
pub const CLOCK_TERM_MIN: u64 = 1_000_000_000_000;

/// The state machine's part of a backup: the image of a snapshot, if there is one, and the commands
/// after it. Read them in this order.
pub struct BackupContents {
    reader: BackupReader,
    /// Rest of the last chunk of the snapshot's body.
    chunk: Bytes,
}

impl BackupContents {
    /// Opens a backup. Fails if its head cannot be read.
    pub fn open(file: &Path) -> Result<BackupContents, OfflineError> {
        Ok(BackupContents { reader: BackupReader::open(file)?, chunk: Bytes::new() })
    }

    /// Returns `true` if the backup describes the types of a typed service.
    #[must_use]
    pub fn is_typed(&self) -> bool {
        !self.reader.head.schema.is_empty()
    }

    /// Returns `true` if the backup describes its types, and `types` read their data correctly.
    #[must_use]
    pub fn fits(&self, types: &Types) -> bool {
        let recorded = Schema::parse(&self.reader.head.schema);
        recorded.is_some_and(|recorded| types.describe([&recorded]).reads(&recorded).is_ok())
    }

    /// Returns the size of the image in bytes. It is `None` if there is no snapshot, or if the
    /// snapshot is known to precede the cluster's first command.
    #[must_use]
    pub fn image_bytes(&self) -> Option<u64> {
        let meta = self.reader.head.snapshot.as_ref().filter(|it| it.history_sum != Some(0))?;
        Some(meta.length.saturating_sub(meta.session_bytes))
    }

    /// Returns the image, if [`image_bytes`](Self::image_bytes) reports one. Call it at most once.
    pub fn image(&mut self) -> io::Result<Option<impl Read>> {
        let Some(length) = self.image_bytes() else { return Ok(None) };
        let sessions = self.reader.head.snapshot.as_ref().map_or(0, |meta| meta.session_bytes);
        io::copy(&mut Body(self).take(sessions), &mut io::sink())?;
        Ok(Some(Body(self).take(length)))
    }

    /// Returns the next command as it was proposed. The state machine may have rejected it, and a
    /// retried one may appear twice.
    pub fn next_command(&mut self) -> Result<Option<Bytes>, OfflineError> {
        Ok(self.next_proposal()?.map(|(_, command)| command.payload))
    }

    /// Works like [`next_command`](Self::next_command), and returns the whole entry.
    pub fn next_proposal(&mut self) -> Result<Option<(Position, Command)>, OfflineError> {
        while let Some(item) = self.reader.next()? {
            if let BackupItem::Entry(entry, _) = item
                && let Some(command) = entry.payload.and_then(proposal_in)
            {
                let at = entry.position.unwrap_or_default();
                return Ok(Some((Position { term: at.term, index: at.index }, command)));
            }
        }
        Ok(None)
    }
}

impl std::fmt::Debug for BackupContents {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("BackupContents").finish_non_exhaustive()
    }
}

/// Returns the application's command.
pub(in crate::storage) fn proposal_in(payload: Payload) -> Option<Command> {
    let Payload::Command(command) = payload else { return None };
    EntryKind::of(&command).is_of_service().then_some(command)
}

/// The body of the snapshot. It must not be read past its length, which would lose an entry.
struct Body<'a>(&'a mut BackupContents);

impl Read for Body<'_> {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        let BackupContents { reader, chunk } = &mut *self.0;
        if chunk.is_empty()
            && let Some(BackupItem::Body(next)) = reader.next().map_err(io::Error::other)?
        {
            *chunk = next;
        }
        chunk.reader().read(to)
    }
}

fn next_payload(reader: &mut BackupReader<impl Read>) -> Result<Option<Payload>, OfflineError> {
    while let Some(item) = reader.next()? {
        if let BackupItem::Entry(Entry { payload, .. }, _) = item {
            return Ok(payload);
        }
    }
    Ok(None)
}

/// The installation that a backup comes from: a cluster, and all that were restored from it.
#[derive(Clone, Debug)]
pub struct BackupOrigin {
    head: BackupHead,
    /// The data directories of the members, as far as the backup's first membership lists them.
    incarnations: BTreeMap<NodeId, Bytes>,
}

impl BackupOrigin {
    /// Reads the beginning of a backup. Fails if that is damaged.
    pub fn of(file: &Path) -> Result<BackupOrigin, OfflineError> {
        BackupOrigin::read(BackupReader::open(file)?)
    }

    /// Works like [`BackupOrigin::of`] on a stream, which errors call `name`.
    pub fn of_stream(from: &mut dyn Read, name: &Path) -> Result<BackupOrigin, OfflineError> {
        BackupOrigin::read(BackupReader::new(from, name)?)
    }

    /// Returns what the head says. The rest of the backup was not verified.
    #[must_use]
    pub fn summary(&self) -> BackupSummary {
        summary_of(&self.head)
    }

    /// Returns the random ids of the data directories that the backup knows in its cluster.
    pub fn incarnations(&self) -> impl Iterator<Item = [u8; 16]> {
        let known = self.head.members.iter().map(|it| &it.incarnation);
        known.chain(self.incarnations.values()).filter_map(|it| it[..].try_into().ok())
    }

    fn read(mut reader: BackupReader<impl Read>) -> Result<BackupOrigin, OfflineError> {
        let mut first = reader.head.snapshot.clone().and_then(|it| it.membership?.membership);
        while first.is_none()
            && let Some(payload) = next_payload(&mut reader)?
        {
            if let Payload::Membership(membership) = payload {
                first = Some(membership);
            }
        }
        let members = first.unwrap_or_default().members.into_iter();
        let known = members.filter(|it| !it.incarnation.is_empty());
        let incarnations = known.map(|it| (it.node_id, it.incarnation)).collect();
        Ok(BackupOrigin { head: reader.head, incarnations })
    }

    /// Returns the time of the backup in milliseconds since 1970.
    #[must_use]
    pub fn time_unix_ms(&self) -> u64 {
        self.head.time_unix_ms
    }

    /// Returns `true` if neither backup continues the history of the other. The ids alone do not
    /// show that: a list of members leads to the same cluster id each time it is installed.
    #[must_use]
    pub fn is_foreign_to(&self, other: &BackupOrigin) -> bool {
        if self.head.cluster_id == other.head.cluster_id {
            // Within one cluster, an id never passes to another data directory.
            let mut own = self.incarnations.iter();
            return own.any(|(id, own)| other.incarnations.get(id).is_some_and(|it| it != own));
        }
        // A cluster that was never restored cannot continue one that was. If both have taken their
        // terms from a clock, those tell which began later, even if a backup has a wrong date.
        let terms = [self, other].map(|it| it.head.term);
        let are_times = terms.iter().all(|term| *term >= CLOCK_TERM_MIN);
        let age = |it: &&BackupOrigin| if are_times { it.head.term } else { it.time_unix_ms() };
        let newer = std::cmp::max_by_key(self, other, age);
        newer.head.lineage_id.is_empty() || lineage_of(&self.head) != lineage_of(&other.head)
    }
}
