//! Reads a backup from where the operator has it: a file, standard input or a bucket.

use std::env::temp_dir;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read, Write};
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use raft_core::internal::check_plain_name;
use raft_core::offline::error::OfflineError;
use rustix::fs::{Access, access};
use tempfile::{NamedTempFile, TempPath};
use tokio::task::spawn_blocking;

use crate::backup::store::encryption::{Identity, MAGIC, Recipients};
use crate::backup::store::output::{Output, copy_verified};
use crate::backup::store::{Store, is_url};

/// Where Linux names the open files of this process.
const OPEN_FILES: &str = "/proc/self/fd";

/// Beginning of a file from `age --armor`.
const ARMOR: &[u8] = b"-----BEGIN AGE";

/// Beginning of a file from `bundle.rs`. It is as long as that of age.
pub(in crate::backup) const BUNDLE_MAGIC: &[u8] = b"raft-backup-chain1\n";

#[derive(Clone, Debug, Args)]
pub struct IdentityFlag {
    /// File from `age-keygen` that opens encrypted backups, or - for standard input.
    #[arg(long, value_name = "KEYS")]
    identity: Option<PathBuf>,
}

impl IdentityFlag {
    /// Reads the keys for the backups at `source`. Blocks.
    pub fn read(&self, source: &Path) -> Result<Option<Identity>> {
        let Some(file) = &self.identity else { return Ok(None) };
        ensure!(
            source != "-" || file != source,
            "standard input cannot carry both backup and keys"
        );
        Identity::read(file).map(Some)
    }
}

/// An error that says nothing about the backup.
#[derive(Debug, thiserror::Error)]
#[error("failed to make a temporary copy in {}", .0.display())]
pub(crate) struct NoRoom(PathBuf);

/// Returns whether an error is the fault of the file, rather than of a key, a right or the store.
pub(crate) fn is_damage(error: &anyhow::Error) -> bool {
    error.chain().any(|cause| {
        let kind = cause.downcast_ref().map(io::Error::kind);
        matches!(kind, Some(io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof))
            || matches!(
                cause.downcast_ref(),
                Some(OfflineError::Damaged { .. } | OfflineError::Refused { .. })
            )
    })
}

/// Returns a writable directory, also in a container that has no `/tmp`.
pub(crate) fn room_for_copy(original: &Path) -> PathBuf {
    let candidates = [temp_dir(), original.with_file_name("."), "/dev/shm".into()];
    candidates.into_iter().find(|it| access(it, Access::WRITE_OK).is_ok()).unwrap_or_else(temp_dir)
}

/// A plain backup in a file that can be read repeatedly.
#[derive(Debug)]
pub struct PlainFile {
    pub path: PathBuf,
    _copy: Option<File>,
    _name: Option<TempPath>,
}

impl PlainFile {
    /// Creates an empty temporary file on the file system of `near`, and opens it for writing.
    pub(in crate::backup) fn create(near: &Path) -> Result<(PlainFile, File)> {
        if !Path::new(OPEN_FILES).is_dir() {
            let (file, name) = NamedTempFile::new()?.into_parts();
            return Ok((
                PlainFile { path: name.to_path_buf(), _copy: None, _name: Some(name) },
                file,
            ));
        }

        // A copy without a name leaves nothing behind, even after a kill.
        let directory = near.ancestors().find(|it| it.is_dir()).unwrap_or(Path::new("."));
        let copy = tempfile::tempfile_in(directory).with_context(|| NoRoom(near.into()))?;
        let path = Path::new(OPEN_FILES).join(copy.as_raw_fd().to_string());
        let file = copy.try_clone()?;
        Ok((PlainFile { path, _copy: Some(copy), _name: None }, file))
    }

    /// Makes a temporary copy on the file system of `near`, unless `source` is such a file itself.
    pub(crate) async fn of(source: &Path, identity: Option<Identity>, near: &Path) -> Result<Self> {
        let is_stream = source == "-" || source.metadata().is_ok_and(|it| !it.is_file());
        if !is_stream && !is_url(source) && !is_encrypted_file(source) {
            return Ok(PlainFile { path: source.into(), _copy: None, _name: None });
        }
        let input = Input::open(source).await?;
        input.check_key(identity.as_ref())?;
        let (plain, mut copy) = PlainFile::create(near)?;
        let copied = spawn_blocking(move || input.copy(identity, &mut copy)).await?;
        copied.map_err(|error| match error.downcast_ref() {
            Some(OfflineError::Io { source, .. })
                if source.kind() == io::ErrorKind::StorageFull =>
            {
                error.context(NoRoom(near.into()))
            }
            _ => error,
        })?;
        Ok(plain)
    }
}

/// The bytes of a backup, of which only the first have been read.
#[expect(missing_debug_implementations, reason = "a stream has nothing to show")]
pub struct Input {
    pub(in crate::backup) name: PathBuf,
    pub(in crate::backup) bytes: Box<dyn BufRead + Send>,
    pub(in crate::backup) is_bundle: bool,
    is_encrypted: bool,
}

impl Input {
    pub async fn open(source: &Path) -> Result<Input> {
        let store = Store::open(source).with_context(|| source.display().to_string())?;
        Input::within(&store, "", source).await
    }

    /// Opens a file of a store, which errors call `source`.
    pub(in crate::backup) async fn within(
        store: &Store,
        file: &str,
        source: &Path,
    ) -> Result<Input> {
        let opening = async {
            let bytes = store.get(file).await?;
            let name = source.to_owned();
            anyhow::Ok(spawn_blocking(move || Input::new(name, bytes)).await??)
        };
        opening.await.with_context(|| source.display().to_string())
    }

    /// Blocks.
    pub(in crate::backup) fn new(
        name: PathBuf,
        mut bytes: impl Read + Send + 'static,
    ) -> io::Result<Input> {
        let mut front = Vec::new();
        bytes.by_ref().take(MAGIC.len() as u64).read_to_end(&mut front)?;
        if front.starts_with(ARMOR) {
            return Err(io::Error::other(
                "it is in the text form of age; open it with `age --decrypt` first",
            ));
        }
        let is_encrypted = front == MAGIC;
        Ok(Input {
            name,
            is_bundle: front == BUNDLE_MAGIC,
            bytes: Box::new(BufReader::new(Cursor::new(front).chain(bytes))),
            is_encrypted,
        })
    }

    /// Fails if the backup needs a key, and there is none.
    pub fn check_key(&self, identity: Option<&Identity>) -> Result<()> {
        ensure!(
            identity.is_some() || !self.is_encrypted,
            "{} is encrypted: name the file with its private key in --identity",
            self.name.display()
        );
        Ok(())
    }

    /// Creates a file, unless the backup is damaged. An encrypted one stays so without `identity`.
    pub async fn save(self, identity: Option<Identity>, file: PathBuf) -> Result<()> {
        if !self.is_bundle && (!self.is_encrypted || identity.is_some()) {
            check_plain_name(&file)?;
        }
        let output = Output::new(file, Recipients::default());
        spawn_blocking(move || output.write(|to| self.copy(identity, to))).await?
    }

    fn copy(mut self, identity: Option<Identity>, to: &mut dyn Write) -> Result<()> {
        if self.is_bundle || (self.is_encrypted && identity.is_none()) {
            return Ok(io::copy(&mut self.bytes, to).map(drop)?);
        }
        let name = self.name.clone();
        copy_verified(&mut self.decrypted(identity.as_ref())?, to, &name).map(drop)
    }

    /// Returns the plain bytes, which are not verified yet. Blocks.
    pub(in crate::backup) fn decrypted(self, identity: Option<&Identity>) -> Result<Box<dyn Read>> {
        self.check_key(identity)?;
        match identity {
            Some(keys) if self.is_encrypted => {
                keys.decrypt(self.bytes).with_context(|| self.name.display().to_string())
            }
            _ => Ok(Box::new(self.bytes)),
        }
    }
}

/// Blocks.
pub(crate) fn is_encrypted_file(file: &Path) -> bool {
    let mut front = [0; MAGIC.len()];
    let is_read =
        file.is_file() && File::open(file).and_then(|mut it| it.read_exact(&mut front)).is_ok();
    is_read && (front == MAGIC || front.starts_with(ARMOR))
}
