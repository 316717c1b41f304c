//! Backups: all rows and files of one moment, sealed as they are, in named parts. A restored store
//! is taken over by a new device.

use std::io::{self, ErrorKind, Read};
use std::path::Path;

use raft_core_base::disk::{FileReader, FileWriter};

use crate::model::conversation::Retention;
use crate::model::envelope::Sender;
use crate::store::Store;
use crate::store::engine::blob::{is_name, name_of};
use crate::store::engine::database::{Database, Files, failed, for_each_batch};
use crate::store::engine::memtable::Memtable;
use crate::store::error::StoreError;
use crate::store::rows::table::{Table, WritableRows, second};
use crate::store::rows::view::View;

/// Keys in [`Table::Meta`]: account, device and cluster; and the mark of a restored store.
const OWNER: &[u8] = b"owner";
const RESTORED: &[u8] = b"restored";

/// Maximum size of a part with rows in bytes, several times that of any that is written.
pub const MAX_PART_BYTES: u64 = 64 << 20;

/// Store that is being restored from the parts of [`crate::Messenger::back_up`]. This needs no key.
/// All methods block. The files are of no use before [`Restore::finish`].
#[derive(Debug)]
pub struct Restore {
    database: Database,
    files: Files,
}

impl Restore {
    /// Creates a store in the file `path`. Fails if that exists.
    pub fn new(path: &Path) -> Result<Self, StoreError> {
        if path.exists() {
            return Err(failed(io::Error::from(ErrorKind::AlreadyExists)));
        }
        let files = Files::open(path)?;
        files.blobs.disk.create_dir(&files.blobs.folder).map_err(failed)?;
        Ok(Self { database: Database::open(&files.database)?, files })
    }

    /// Adds a part. Fails with [`StoreError::Damaged`] if it is none of a backup.
    pub fn add(&mut self, name: &str, mut part: impl Read) -> Result<(), StoreError> {
        let (blobs, invalid) =
            (&self.files.blobs, StoreError::Damaged("a part of the backup is invalid"));
        match name.split_once('/') {
            Some(("rows", _)) => {
                let mut encoded = Vec::new();
                part.take(MAX_PART_BYTES).read_to_end(&mut encoded).map_err(failed)?;
                self.database.commit(&[&Memtable::decode(&encoded).ok_or(invalid)?], None)
            }
            Some(("blobs", name)) if is_name(name) => {
                let mut file = FileWriter::new(
                    blobs.disk.create(&blobs.folder.join(name)).map_err(failed)?,
                    0,
                );
                io::copy(&mut part, &mut file).and_then(|_| file.file().sync_data()).map_err(failed)
            }
            _ => Err(invalid),
        }
    }

    /// Makes the store durable. The next messenger of its account should have a new device id.
    pub fn finish(self) -> Result<(), StoreError> {
        let mut mark = Memtable::default();
        mark.set(Table::Meta, RESTORED, Some(&[]));
        self.files.blobs.disk.sync_dir(&self.files.blobs.folder).map_err(failed)?;
        self.database.commit(&[&mark], None)
    }
}

impl Store {
    /// Passes each part with its name and length to `write`. Blocks, but no change waits for it.
    pub(crate) fn back_up<E: From<StoreError>>(
        &self,
        mut write: impl FnMut(&str, u64, &mut dyn Read) -> Result<(), E>,
    ) -> Result<(), E> {
        let (blobs, mut count) = (self.blobs(), 0);
        let _in_use = blobs.in_use.blocking_read();
        let (written, files) = self.read_as(true, |view| {
            let written = for_each_batch(&view.rows, view.sealer, |batch| {
                let encoded = batch.encode();
                count += 1;
                write(&format!("rows/{count}"), encoded.len() as u64, &mut encoded.as_slice())
            });
            Ok((written, view.files_with_blobs()?))
        })?;
        written?;
        for name in files.iter().filter(|it| it.1.stored_unix_ms > 0).map(|it| name_of(&it.1.key)) {
            // The copy lacks what the original lacks.
            let file = match blobs.disk.open(&blobs.folder.join(&name)) {
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                file => file.map_err(failed)?,
            };
            write(
                &format!("blobs/{name}"),
                file.length().map_err(failed)?,
                &mut FileReader::new(file, 0),
            )?;
        }
        Ok(())
    }
}

impl<C: WritableRows> View<'_, C> {
    /// Returns the ids of the owner's account, device and cluster; nothing in a new store.
    pub(crate) fn owner(&self) -> Result<Vec<u8>, StoreError> {
        let Some(sealed) = self.rows.get(Table::Meta, OWNER)? else { return Ok(Vec::new()) };
        Ok(self.sealer.open(Table::Meta, OWNER, &sealed)?.to_vec())
    }

    pub(crate) fn set_owner(&self, owner: &[u8]) -> Result<(), StoreError> {
        self.rows.put(Table::Meta, OWNER, &self.sealer.seal(Table::Meta, OWNER, owner)?)
    }

    /// Assigns a new store to a device, or a restored one to another device of its account. Fails
    /// with [`StoreError::Foreign`] if it has another owner.
    pub(crate) fn claim(&self, sender: Sender, cluster_id: [u8; 16]) -> Result<(), StoreError> {
        let account = sender.account_id.as_bytes().as_slice();
        let owner = [account, sender.device_id.as_bytes(), &cluster_id].concat();
        let found = self.owner()?;
        if !found.is_empty() {
            if found == owner {
                return Ok(());
            }
            if self.rows.get(Table::Meta, RESTORED)?.is_none()
                || !found.starts_with(account)
                || !found.ends_with(&cluster_id)
            {
                return Err(StoreError::Foreign);
            }
            self.rows.remove(Table::Meta, RESTORED)?;
            // The retention would at once delete what an old backup has brought back.
            self.set_retention(Retention::default())?;
            for (key, _) in self.rows_from(Table::Unread, 0, usize::MAX)? {
                self.mark_showing(&[second(&key)?])?;
            }
            for mut peer in self.newest_peers(usize::MAX, |_| true)? {
                // The key may have been replaced since, so the directory is asked before anything
                // is sent.
                (peer.addresses, peer.address_sequence) = (Vec::new(), 0);
                self.restart_sequence(sender, peer, 0, &[])?;
            }
        }
        self.set_owner(&owner)
    }
}
