//! Reads a backup from where the operator has it: a file, standard input or a bucket.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read, Write};
use std::os::fd::AsRawFd as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use clap::Args;
use raft_core::offline::error::OfflineError;
use tempfile::{NamedTempFile, TempPath};
use tokio::task::spawn_blocking;

use crate::backup::encryption::{Identity, MAGIC, Recipients};
use crate::backup::inventory::{BackupName, Inventory};
use crate::backup::output::{Output, copy_verified};
use crate::backup::store::{Store, is_url};

/// Where Linux names the open files of this process.
const OPEN_FILES: &str = "/proc/self/fd";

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

/// A plain backup in a file that can be read repeatedly.
pub(crate) struct PlainFile {
    pub(crate) path: PathBuf,
    _copy: Option<File>,
    _name: Option<TempPath>,
}

impl PlainFile {
    /// Makes a temporary copy on the file system of `near`, unless `source` is such a file itself.
    pub(crate) async fn of(source: &Path, identity: Option<Identity>, near: &Path) -> Result<Self> {
        let is_stream = source == "-" || source.metadata().is_ok_and(|it| !it.is_file());
        if !is_stream && !is_url(source) && !is_encrypted_file(source) {
            return Ok(PlainFile { path: source.into(), _copy: None, _name: None });
        }
        let input = Input::open(source).await?;
        input.check_key(identity.as_ref())?;
        // A copy without a name leaves nothing behind, even after a kill.
        let mut name = None;
        let mut copy = if Path::new(OPEN_FILES).is_dir() {
            let directory = near.ancestors().find(|it| it.is_dir()).unwrap_or(Path::new("."));
            tempfile::tempfile_in(directory).with_context(|| NoRoom(near.into()))?
        } else {
            let (file, path) = NamedTempFile::new()?.into_parts();
            name = Some(path);
            file
        };
        let unnamed = Path::new(OPEN_FILES).join(copy.as_raw_fd().to_string());
        let path = name.as_deref().map_or(unnamed, Into::into);
        let copied = spawn_blocking(move || input.copy(identity, &mut copy).and(Ok(copy))).await?;
        let copy = copied.map_err(|error| match error.downcast_ref() {
            Some(OfflineError::Io { source, .. })
                if source.kind() == io::ErrorKind::StorageFull =>
            {
                error.context(NoRoom(near.into()))
            }
            _ => error,
        })?;
        Ok(PlainFile { path, _copy: Some(copy), _name: name })
    }
}

/// The bytes of a backup, of which only the first have been read.
#[expect(missing_debug_implementations, reason = "a stream has nothing to show")]
pub struct Input {
    name: PathBuf,
    bytes: Box<dyn BufRead + Send>,
    is_encrypted: bool,
}

impl Input {
    pub async fn open(source: &Path) -> Result<Input> {
        let opening = async {
            let bytes = Store::open(source)?.get().await?;
            let name = source.to_owned();
            anyhow::Ok(spawn_blocking(move || Input::new(name, bytes)).await??)
        };
        opening.await.with_context(|| source.display().to_string())
    }

    /// Blocks.
    pub(super) fn new(name: PathBuf, mut bytes: impl Read + Send + 'static) -> io::Result<Input> {
        let mut front = Vec::new();
        bytes.by_ref().take(MAGIC.len() as u64).read_to_end(&mut front)?;
        let is_encrypted = front == MAGIC;
        Ok(Input {
            name,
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
        let output = Output { file, recipients: Recipients::default() };
        spawn_blocking(move || output.write(|to| self.copy(identity, to))).await?
    }

    fn copy(self, identity: Option<Identity>, to: &mut dyn Write) -> Result<()> {
        let Input { name, mut bytes, is_encrypted } = self;
        let mut plain = match identity {
            _ if !is_encrypted => Box::new(bytes),
            Some(keys) => keys.decrypt(bytes).with_context(|| name.display().to_string())?,
            None => return Ok(io::copy(&mut bytes, to).map(drop)?),
        };
        copy_verified(&mut plain, to, &name).map(drop)
    }
}

/// Blocks.
pub(crate) fn is_encrypted_file(file: &Path) -> bool {
    let open = || Input::new(file.into(), File::open(file)?);
    file.is_file() && open().is_ok_and(|it| it.is_encrypted)
}

/// Returns the reason to think that a backup is of the wrong history, in view of the names near it.
pub(crate) async fn doubt(source: &Path) -> Option<String> {
    let source = source.canonicalize().unwrap_or_else(|_| source.into());
    let chosen = BackupName::parse(source.to_str()?)?;
    let location = source.parent()?.parent()?;
    let longer =
        Inventory(Store::open(location).ok()?.list().await.ok()?).longer_history(&chosen)?;
    Some(format!(
        "{} is of ANOTHER HISTORY than {}, which has had more writes.",
        source.display(),
        location.join(longer.to_string()).display()
    ))
}
