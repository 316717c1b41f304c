//! Writes the replies of a backup into a new data directory. They keep the salt of the old one, so
//! the first start only compares its replay with them, and then removes them. All methods block.

use std::io;

use raft_core_wire::position::Position;
use telegraph_proto::raft::{BackupHead, EntryReply};

use crate::identity::text_file::DataFiles;
use crate::storage::replies::record::{Author, ReplyRecord};
use crate::storage::replies::segments::{DIRECTORY, Segments};

pub(crate) struct RestoredReplies {
    files: DataFiles,
    segments: Segments,
    origin: u32,
}

impl RestoredReplies {
    /// Returns `None` if the backup has no replies.
    pub(crate) fn begin(files: &DataFiles, head: &BackupHead) -> io::Result<Option<Self>> {
        if head.reply_salt == 0 {
            return Ok(None);
        }
        let directory = files.directory().join(DIRECTORY);
        let segments =
            Segments::stage(files.disk().clone(), directory, head.reply_salt, Author::default())?;
        Ok(Some(RestoredReplies { files: files.clone(), segments, origin: head.reply_origin }))
    }

    pub(crate) fn add(&mut self, position: Position, given: EntryReply) -> io::Result<()> {
        self.segments.set_author(Author { build: given.build, origin: Some(self.origin) });
        self.segments.append(vec![ReplyRecord { position, reply: Some(given.reply) }]).map(drop)
    }

    /// Makes the replies durable.
    pub(crate) fn finish(mut self) -> io::Result<()> {
        self.segments.publish(0)?;
        let disk = self.files.disk();
        for path in self.segments.take_unsynced() {
            disk.open_writable(&path)?.sync_data()?;
        }
        disk.sync_dir(&self.files.directory().join(DIRECTORY))
    }
}
