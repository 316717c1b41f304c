//! Reads the files of a reply store without changing them, for a replay or a backup. What cannot be
//! read counts as missing. All methods block.

use std::sync::Arc;

use raft_core_base::disk::Disk;
use raft_core_wire::position::Position;
use raft_core_wire::typed_reply::TypedReply;
use telegraph_proto::raft::EntryReply;

use crate::identity::text_file::DataFiles;
use crate::storage::replies::record::{Author, ReplyRecord};
use crate::storage::replies::segments::{self, DIRECTORY, Listed, SUFFIX};

/// The replies that were on the disk when this was opened.
pub(crate) struct EarlierReplies {
    pub(crate) salt: u32,
    /// Checksum of the incarnation from which the salt should have been made.
    pub(crate) origin: u32,
    disk: Arc<dyn Disk>,
    files: Vec<(Listed, Author)>,
    /// Place in `files` of the one that `records` holds.
    loaded: Option<usize>,
    records: Vec<ReplyRecord>,
}

impl EarlierReplies {
    /// Returns `None` if the data directory has no replies.
    pub(crate) fn open(data: &DataFiles, incarnation: &[u8]) -> Option<EarlierReplies> {
        let disk = Arc::clone(data.disk());
        let mut listed = segments::list(&*disk, &data.directory().join(DIRECTORY), SUFFIX).ok()?;
        let salt = listed.last()?.salt;
        listed.retain(|file| file.salt == salt);

        let files = Vec::from_iter(listed.into_iter().map(|file| {
            let author = read(&*disk, &file, Author::BYTES).first().and_then(Author::of);
            (file, author.unwrap_or_default())
        }));
        let restored_from = files.iter().find_map(|(_, author)| author.origin);
        let origin = restored_from.unwrap_or_else(|| crc32c::crc32c(incarnation));
        Some(EarlierReplies { salt, origin, disk, files, loaded: None, records: Vec::new() })
    }

    /// Returns whether one build has given all replies from an index on.
    pub(crate) fn are_all_by(&self, build: u32, from: u64) -> bool {
        self.builds_from(from).all(|author| author == build)
    }

    /// Returns the builds that have given the replies from an index on.
    pub(crate) fn builds_from(&self, index: u64) -> impl Iterator<Item = u32> {
        let first = self.file_for(index).unwrap_or(0);
        self.files[first..].iter().map(|(_, author)| author.build)
    }

    /// Returns the reply to a command. A skipped one has the reply that stands for no effect.
    pub(crate) fn find(&mut self, at: Position) -> Option<EntryReply> {
        let nth = self.file_for(at.index)?;
        let records = self.load(nth);
        let record = &records[records.binary_search_by_key(&at, |it| it.position).ok()?];
        let reply = record.reply.clone().unwrap_or_else(|| TypedReply::<()>::Undecodable.encode());
        Some(EntryReply { reply, build: self.files[nth].1.build })
    }

    /// Returns the last position up to an index that has a record.
    pub(crate) fn last_upto(&mut self, index: u64) -> Option<Position> {
        (0..=self.file_for(index)?).rev().find_map(|nth| {
            let mut positions = self.load(nth).iter().map(|record| record.position);
            positions.rfind(|at| (1..=index).contains(&at.index))
        })
    }

    fn file_for(&self, index: u64) -> Option<usize> {
        self.files.partition_point(|(file, _)| file.first <= index).checked_sub(1)
    }

    fn load(&mut self, nth: usize) -> &[ReplyRecord] {
        if self.loaded.replace(nth) != Some(nth) {
            let (file, _) = &self.files[nth];
            self.records = read(&*self.disk, file, file.bytes);
        }
        &self.records
    }
}

fn read(disk: &dyn Disk, file: &Listed, bytes: u64) -> Vec<ReplyRecord> {
    let mut content = segments::read(disk, &file.path, bytes).unwrap_or_default();
    std::iter::from_fn(|| ReplyRecord::take(file.salt, &mut content)).collect()
}
