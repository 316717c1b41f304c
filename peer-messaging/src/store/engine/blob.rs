//! Contents of files, in a folder beside the database.
//!
//! Each blob has a random key, which is kept only in its row: deleting the row makes the blob
//! unreadable. It is a series of chunks, each `AES-256-GCM(data) | tag | nonce` with its index as
//! associated data. A chunk thus proves itself, and a transfer resumes after the last one that
//! does, regardless of what a crash has left.

use std::collections::HashSet;
use std::fmt;
use std::io::{self, ErrorKind, Read};
use std::path::PathBuf;
use std::sync::Arc;

use aws_lc_rs::aead::{AES_256_GCM, Aad, NONCE_LEN, Nonce, RandomizedNonceKey};
use raft_core_base::disk::threads::{self, Thread};
use raft_core_base::disk::{Disk, DiskFile, read_full, remove_unsynced};
use sha2::{Digest, Sha256};
use telegraph_proto::peer::FileOffer;
use tokio::sync::{OwnedRwLockReadGuard, RwLock};

use crate::crypto::cipher::subkey;
use crate::model::file::{FileError, MAX_FILE_BYTES, RESERVE_BYTES};
use crate::store::engine::priority::Priority;

/// Size of a chunk in bytes, on the wire and before it is sealed.
pub(crate) const CHUNK_BYTES: u64 = 256 << 10;
/// Size of the tag and the nonce of a chunk in bytes.
const OVERHEAD_BYTES: u64 = 16 + NONCE_LEN as u64;
const SEALED_BYTES: u64 = CHUNK_BYTES + OVERHEAD_BYTES;
/// Number of chunks from one sync to the next. The sync of a message may have to wait for as many.
const SYNC_CHUNKS: u64 = 3;

/// Folder of the blobs of a store.
#[derive(Debug, Clone)]
pub(crate) struct Blobs {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) folder: PathBuf,
    /// Shared by all that need blobs which no row names. A sweep takes it for itself.
    pub(crate) in_use: Arc<RwLock<()>>,
    pub(in crate::store) priority: Arc<Priority>,
}

/// Open blob, and a position in it.
pub(crate) struct Blob {
    blobs: Blobs,
    file: Arc<dyn DiskFile>,
    key: RandomizedNonceKey,
    size_bytes: u64,
    /// Index of the next chunk.
    pub(crate) next: u64,
}

/// Blob that is being written, with the hash of its chunks so far.
pub(crate) struct BlobWriter {
    pub(crate) blob: Blob,
    path: PathBuf,
    hash: Sha256,
    buffer: Vec<u8>,
    /// Number of chunks that are known to be on disk.
    synced: u64,
    /// Sync that runs beside the next writes. It returns the number of chunks that it covers.
    syncing: Option<Thread<io::Result<u64>>>,
}

/// Copy of a file in the store that belongs to no message yet. Unless it is sent, it is deleted
/// again.
pub struct SealedFile {
    pub(crate) key: Vec<u8>,
    pub(crate) size_bytes: u64,
    pub(crate) sha256: Vec<u8>,
    _in_use: OwnedRwLockReadGuard<()>,
}

/// Content of a file in the store. Reading blocks, and fails with [`ErrorKind::InvalidData`] before
/// the first damaged byte.
pub struct FileReader {
    blob: Blob,
    chunk: io::Cursor<Vec<u8>>,
}

/// Returns the name of the blob with this key. It reveals nothing of the key.
pub(crate) fn name_of(key: &[u8]) -> String {
    hex::encode(&subkey(key, "telegraph/blob/v1 name")[..16])
}

/// Returns `true` if [`name_of`] can return this text.
pub(crate) fn is_name(text: &str) -> bool {
    text.len() == 32 && text.bytes().all(|it| it.is_ascii_hexdigit())
}

pub(crate) fn new_key() -> io::Result<Vec<u8>> {
    let mut key = vec![0; 32];
    crate::crypto::cipher::random(&mut key).map_err(io::Error::other).map(|()| key)
}

impl Blobs {
    pub(crate) fn new(disk: Arc<dyn Disk>, folder: PathBuf) -> Self {
        Self { disk, folder, in_use: Arc::default(), priority: Arc::default() }
    }

    /// Checks that this much of a file leaves [`RESERVE_BYTES`] free, if the disk states its space.
    pub(crate) fn check_space(&self, bytes: u64) -> Result<(), FileError> {
        if bytes > MAX_FILE_BYTES {
            return Err(FileError::TooLarge);
        }
        self.check_free(bytes + bytes.div_ceil(CHUNK_BYTES) * OVERHEAD_BYTES + RESERVE_BYTES)
    }

    /// Fails if the disk is known to have fewer free bytes.
    pub(crate) fn check_free(&self, needed: u64) -> Result<(), FileError> {
        match self.disk.space(&self.folder.with_file_name(".")) {
            Ok(it) if it.total_bytes > 0 && it.free_bytes < needed => {
                Err(FileError::NoSpace(needed - it.free_bytes))
            }
            _ => Ok(()),
        }
    }

    pub(crate) fn open(&self, key: &[u8], size_bytes: u64) -> io::Result<Blob> {
        self.blob(self.disk.open(&self.folder.join(name_of(key)))?, key, size_bytes)
    }

    /// Opens a blob at its beginning, or creates it.
    pub(crate) fn writer(&self, key: &[u8], size_bytes: u64) -> io::Result<BlobWriter> {
        let path = self.folder.join(name_of(key));
        self.disk.create_dir(&self.folder)?;
        let file = match self.disk.open_writable(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => self.disk.create(&path)?,
            opened => opened?,
        };
        self.disk.sync_dir(&self.folder)?;
        let blob = self.blob(file, key, size_bytes)?;
        Ok(BlobWriter {
            blob,
            path,
            hash: Sha256::new(),
            buffer: Vec::new(),
            synced: 0,
            syncing: None,
        })
    }

    /// Copies exactly `size_bytes` into a new blob, durably.
    pub(crate) fn seal(
        &self,
        source: impl Read,
        size_bytes: u64,
        in_use: OwnedRwLockReadGuard<()>,
    ) -> Result<SealedFile, FileError> {
        self.check_space(size_bytes)?;
        let key = new_key()?;
        let copied = self.copy(source, size_bytes, &key);
        // A sweep could not do this on a full disk.
        let sha256 = copied.inspect_err(|_| _ = self.discard(&key))?;
        Ok(SealedFile { key, size_bytes, sha256, _in_use: in_use })
    }

    /// Writes a whole blob, and returns the hash of its content.
    fn copy(
        &self,
        mut source: impl Read,
        size_bytes: u64,
        key: &[u8],
    ) -> Result<Vec<u8>, FileError> {
        let (mut writer, mut chunk) =
            (self.writer(key, size_bytes)?, vec![0; CHUNK_BYTES as usize]);
        while let length @ 1.. = writer.blob.next_length() {
            match source.read_exact(&mut chunk[..length]) {
                Err(error) if error.kind() == ErrorKind::UnexpectedEof => {
                    return Err(FileError::Changed);
                }
                read => read?,
            }
            writer.append(&chunk[..length])?;
            // Nothing else slows a local copy, and a saturated disk delays messages by tens of
            // milliseconds.
            writer.await_sync()?;
        }
        if source.read(&mut [0])? > 0 {
            return Err(FileError::Changed);
        }
        Ok(writer.finish()?)
    }

    /// Returns the names and lengths of all blobs.
    pub(crate) fn list(&self) -> io::Result<Vec<(String, u64)>> {
        let entries =
            if self.disk.is_dir(&self.folder) { self.disk.list(&self.folder)? } else { Vec::new() };
        Ok(entries
            .into_iter()
            .filter(|it| is_name(&it.name))
            .map(|it| (it.name, it.bytes))
            .collect())
    }

    pub(crate) fn remove(&self, names: &HashSet<String>) -> io::Result<()> {
        names.iter().try_for_each(|name| remove_unsynced(&*self.disk, &self.folder.join(name)))
    }

    /// Removes a blob and frees its space, even while a transfer has it open.
    pub(crate) fn discard(&self, key: &[u8]) -> io::Result<()> {
        let open = self.disk.open_writable(&self.folder.join(name_of(key)));
        self.remove(&[name_of(key)].into())?;
        open.map_or(Ok(()), |file| file.cut(0))
    }

    fn blob(&self, file: Arc<dyn DiskFile>, key: &[u8], size_bytes: u64) -> io::Result<Blob> {
        let key = RandomizedNonceKey::new(&AES_256_GCM, &*subkey(key, "telegraph/blob/v1 data"))
            .map_err(io::Error::other)?;
        Ok(Blob { blobs: self.clone(), file, key, size_bytes, next: 0 })
    }
}

impl Blob {
    /// Returns the number of bytes before the next chunk.
    pub(crate) fn done_bytes(&self) -> u64 {
        self.next.saturating_mul(CHUNK_BYTES).min(self.size_bytes)
    }

    /// Returns the length of the next chunk; 0 at the end.
    pub(crate) fn next_length(&self) -> usize {
        (self.size_bytes - self.done_bytes()).min(CHUNK_BYTES) as usize
    }

    /// Returns the next chunk, which is empty at the end. Fails with [`ErrorKind::InvalidData`] if
    /// it is missing or damaged.
    pub(crate) fn read(&mut self) -> io::Result<Vec<u8>> {
        let length @ 1.. = self.next_length() else { return Ok(Vec::new()) };
        let mut chunk = vec![0; length + OVERHEAD_BYTES as usize];
        let is_whole = read_full(&*self.file, &mut chunk, self.next * SEALED_BYTES)? == chunk.len();
        let opened = chunk.split_last_chunk_mut::<NONCE_LEN>().filter(|_| is_whole).and_then(
            |(sealed, nonce)| {
                self.key
                    .open_in_place(Nonce::from(&*nonce), Aad::from(self.next.to_be_bytes()), sealed)
                    .ok()
            },
        );
        opened
            .ok_or_else(|| io::Error::new(ErrorKind::InvalidData, "the stored file is damaged"))?;
        chunk.truncate(length);
        self.next += 1;
        Ok(chunk)
    }

    pub(crate) fn into_reader(self) -> FileReader {
        FileReader { blob: self, chunk: io::Cursor::default() }
    }
}

impl BlobWriter {
    /// Passes the next chunk if it is there and sound. Returns whether it is.
    pub(crate) fn skip_verified(&mut self) -> io::Result<bool> {
        match self.blob.read() {
            Ok(chunk) => {
                self.hash.update(&chunk);
                // The former writer was no further ahead of its syncs.
                self.synced = self.blob.next.saturating_sub(2 * SYNC_CHUNKS);
                Ok(!chunk.is_empty())
            }
            Err(error) if error.kind() == ErrorKind::InvalidData => self.sync().map(|()| false),
            Err(error) => Err(error),
        }
    }

    /// Checks that the rest fits on the disk.
    pub(crate) fn check_space(&self) -> Result<(), FileError> {
        self.blob.blobs.check_space(self.blob.size_bytes - self.blob.done_bytes())
    }

    /// Writes the next chunk. After [`FileError::Io`], the blob has to be opened again.
    pub(crate) fn append(&mut self, chunk: &[u8]) -> Result<(), FileError> {
        assert_eq!(chunk.len(), self.blob.next_length(), "callers check the length");
        self.blob.blobs.priority.give_way();
        if self.blob.next.is_multiple_of(SYNC_CHUNKS) {
            self.check_space()?;
            self.begin_sync()?;
        }
        let Self { blob, buffer, .. } = self;
        chunk.clone_into(buffer);
        let nonce = blob
            .key
            .seal_in_place_append_tag(Aad::from(blob.next.to_be_bytes()), buffer)
            .map_err(io::Error::other)?;
        buffer.extend_from_slice(nonce.as_ref());
        blob.file.write_at(buffer, blob.next * SEALED_BYTES)?;
        blob.next += 1;
        self.hash.update(chunk);
        Ok(())
    }

    /// Makes the blob durable, and returns the hash of its content. Fails if it was discarded.
    pub(crate) fn finish(&mut self) -> io::Result<Vec<u8>> {
        self.blob.blobs.disk.open(&self.path)?;
        self.sync().map(|()| self.hash.clone().finalize().to_vec())
    }

    fn sync(&mut self) -> io::Result<()> {
        self.begin_sync().and_then(|()| self.await_sync())
    }

    fn begin_sync(&mut self) -> io::Result<()> {
        self.await_sync()?;
        self.blob.blobs.priority.give_way();
        let (file, chunks, synced) = (self.blob.file.clone(), self.blob.next, self.synced);
        // After a failure, the cache of the system would go on showing what has not reached the
        // disk.
        let sync = move || {
            file.sync_data().map(|()| chunks).inspect_err(|_| _ = file.cut(synced * SEALED_BYTES))
        };
        self.syncing = Some(threads::spawn("file-sync", sync)?);
        Ok(())
    }

    fn await_sync(&mut self) -> io::Result<()> {
        if let Some(sync) = self.syncing.take() {
            self.synced = sync.join().map_err(|_| ErrorKind::Other)??;
        }
        Ok(())
    }
}

impl SealedFile {
    pub(crate) fn is_described_by(&self, offer: &FileOffer) -> bool {
        (offer.size_bytes, &offer.sha256) == (self.size_bytes, &self.sha256)
    }
}

impl Read for FileReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.chunk.position() == self.chunk.get_ref().len() as u64 {
            self.chunk = io::Cursor::new(self.blob.read()?);
        }
        self.chunk.read(buffer)
    }
}

impl fmt::Debug for FileReader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FileReader(..)")
    }
}

impl fmt::Debug for SealedFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SealedFile(..)")
    }
}
