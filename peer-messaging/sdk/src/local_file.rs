//! Files outside of the profile, at places that the user has chosen. All functions block.

use std::fs::File;
use std::io::{self, BufWriter, ErrorKind, Write};
use std::path::{Path, PathBuf};

use peer_messaging::file::FileError;
use raft_core_base::disk::{Disk as _, RealDisk};

use crate::error::ClientError;
use crate::system;

/// Makes a typed path absolute, because another process may perform the request. Expands `~/`,
/// because the prompt of `run` has no shell.
pub fn parse_path(text: &str) -> io::Result<PathBuf> {
    let at_home = text.strip_prefix("~/").and_then(|rest| Some(std::env::home_dir()?.join(rest)));
    std::path::absolute(at_home.unwrap_or_else(|| text.into()))
}

/// Opens an ordinary file, and returns its length. Opening a pipe could wait for ever.
pub fn open(path: &Path) -> Result<(File, u64), ClientError> {
    let found = absolute(path)?.metadata().map_err(failed(path))?;
    if !found.is_file() {
        return Err(ClientError::NotAFile(path.to_owned()));
    }
    Ok((File::open(path).map_err(failed(path))?, found.len()))
}

/// Fails if something has this name.
pub fn check_new(path: &Path) -> Result<(), ClientError> {
    absolute(path)?.symlink_metadata().map_or(Ok(()), |_| Err(ClientError::Exists(path.to_owned())))
}

/// Creates a file of at least `min_bytes` that only this user can read. It gets its name when it is
/// whole and durable. A killed process leaves nothing, or `telegraph-*.part` where files cannot be
/// unnamed.
pub fn create<T>(
    path: &Path,
    min_bytes: u64,
    write: impl FnOnce(&mut dyn Write) -> Result<T, ClientError>,
) -> Result<T, ClientError> {
    check_new(path)?;
    let folder = if path.as_os_str().as_encoded_bytes().ends_with(b"/") {
        path
    } else {
        path.parent().unwrap_or(path)
    };
    let space = RealDisk.space(folder).map_err(failed(folder))?;
    if space.total_bytes > 0 && space.free_bytes < min_bytes {
        return Err(FileError::NoSpace(min_bytes - space.free_bytes).into());
    }
    let (file, name) = match system::unnamed(folder) {
        Some(file) => (file, None),
        None => {
            let named =
                tempfile::Builder::new().prefix("telegraph-").suffix(".part").tempfile_in(folder);
            let (file, name) = named.map_err(failed(folder))?.into_parts();
            (file, Some(name))
        }
    };
    let mut output = BufWriter::with_capacity(1 << 20, &file);
    let result = write(&mut output)?;
    output.flush().and_then(|()| file.sync_all()).map_err(failed(path))?;
    let named = match name {
        Some(name) => name.persist_noclobber(path).map_err(|it| it.error),
        None => system::give_name(&file, path),
    };
    named.map_err(failed(path))?;
    RealDisk.sync_dir(folder).map_err(failed(folder)).map(|()| result)
}

/// Returns the conversion of an error with this file.
pub fn failed(path: &Path) -> impl Fn(io::Error) -> ClientError {
    |source| match source.kind() {
        ErrorKind::AlreadyExists => ClientError::Exists(path.to_owned()),
        _ => ClientError::LocalFile { path: path.to_owned(), source },
    }
}

/// Runs work with files on a thread that may block.
pub async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, ClientError> + Send + 'static,
) -> Result<T, ClientError> {
    tokio::task::spawn_blocking(work).await.map_err(|_| ClientError::Stopped)?
}

fn absolute(path: &Path) -> Result<&Path, ClientError> {
    path.is_absolute().then_some(path).ok_or(ClientError::RelativePath)
}
