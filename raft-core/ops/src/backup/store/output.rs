//! Where the bytes of a backup go: to a new file or to standard output, encrypted or not.

use std::io::{self, BufWriter, IsTerminal as _, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result, ensure};
use raft_core::offline::backup::{BackupSummary, verify_stream};
use raft_core::offline::error::OfflineError;
use raft_core_base::disk::{FileWriter, Floor, RealDisk, Replacement};

use crate::backup::store::encryption::Recipients;

/// Size of the writes to a file or a bucket.
pub(crate) const BLOCK_BYTES: usize = 256 << 10;

#[derive(Clone, Debug)]
pub(crate) struct Output {
    pub(crate) file: PathBuf,
    pub(crate) recipients: Recipients,
    /// Free space that the file leaves to a running node.
    pub(crate) floor: Floor,
}

impl Output {
    pub(crate) fn new(file: PathBuf, recipients: Recipients) -> Output {
        Output { file, recipients, floor: Floor::default() }
    }

    pub(crate) fn is_standard(&self) -> bool {
        self.file == Path::new("-") || self.file == Path::new("/dev/stdout")
    }

    /// Returns `true` for what the engine writes by itself.
    pub(crate) fn is_plain_file(&self) -> bool {
        !self.is_standard() && self.recipients.is_empty()
    }

    /// Fails if nothing can be written here, before the node works in vain.
    pub(crate) fn check(&self) -> Result<()> {
        if self.is_standard() {
            ensure!(
                !io::stdout().is_terminal(),
                "standard output is a terminal, which would damage the backup. Redirect it to a \
                 file, and leave out the -t of `docker exec` or `kubectl exec`"
            );
            return Ok(());
        }
        let path = self.file.clone();
        if path.exists() {
            let why = "exists already; choose another file name".into();
            return Err(OfflineError::Refused { path, why }.into());
        }
        path.with_file_name(".").metadata().map_err(|source| OfflineError::Io { path, source })?;
        Ok(())
    }

    /// Blocks. If `write` fails, no file is created.
    pub(crate) fn write<T>(&self, write: impl FnOnce(&mut dyn Write) -> Result<T>) -> Result<T> {
        self.check()?;
        if !self.is_standard() {
            return create(&self.file, self.floor.clone(), |to| self.recipients.encrypt(to, write));
        }
        let mut to = io::stdout().lock();
        let written = self.recipients.encrypt(&mut to, write)?;
        to.flush()?;
        Ok(written)
    }
}

/// Creates a file completely and durably, or not at all. Blocks.
pub(crate) fn create<T>(
    file: &Path,
    floor: Floor,
    write: impl FnOnce(&mut dyn Write) -> Result<T>,
) -> Result<T> {
    let name = || file.display().to_string();
    let new = Replacement::begin(&RealDisk, file).with_context(name)?;
    let writer = FileWriter::new(Arc::clone(new.file()), 0).above(floor);
    let mut to = BufWriter::with_capacity(BLOCK_BYTES, writer);
    let written = write(&mut to)?;
    to.flush().and_then(|()| new.file().sync_data()).with_context(name)?;
    new.commit().with_context(name)?;
    Ok(written)
}

/// Copies a stream, and fails unless it was a whole backup. Errors call it `name`.
pub(crate) fn copy_verified(
    from: &mut dyn Read,
    to: &mut dyn Write,
    name: &Path,
) -> Result<BackupSummary> {
    let name = if name == "-" { Path::new("the backup's stream") } else { name };
    Ok(verify_stream(&mut Tee { from, to }, name)?)
}

struct Tee<'a> {
    from: &'a mut dyn Read,
    to: &'a mut dyn Write,
}

impl Read for Tee<'_> {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        let length = self.from.read(bytes)?;
        self.to.write_all(&bytes[..length])?;
        Ok(length)
    }
}
