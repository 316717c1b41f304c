//! A place that holds backups under names: a directory, or a prefix in a bucket.
//!
//! `directory.rs` and `s3.rs` know the two kinds of place. `input.rs` reads a backup, `output.rs`
//! writes one, and both use `encryption.rs`. `transfer.rs` copies one between two machines.

pub mod directory;
pub mod encryption;
#[cfg(any(feature = "fuzzing", feature = "s3"))]
pub(super) mod ini;
pub mod input;
pub(crate) mod output;
#[cfg(feature = "s3")]
mod s3;
pub mod transfer;

use std::fs::{DirEntry, File};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use raft_core_base::disk::{Disk as _, Floor, RealDisk};
use tokio::task::spawn_blocking;

use crate::backup::store::directory::is_attachment;
#[cfg(feature = "s3")]
use crate::backup::store::s3::Bucket;

/// Number of names that S3 deletes in one request.
const DELETIONS: usize = 1000;

/// Names with the sizes of their files.
pub(super) type Files = Vec<(String, u64)>;

pub(crate) enum Store {
    Local(PathBuf),
    #[cfg(feature = "s3")]
    Bucket(Bucket),
}

/// Returns `true` for an `s3://` URL.
pub(crate) fn is_url(location: &Path) -> bool {
    location.to_string_lossy().to_lowercase().starts_with("s3://")
}

/// Returns the bucket that a URL names.
pub(super) fn bucket_of(url: &Path) -> Result<&str> {
    let is_name = |text: &&str| {
        !text.is_empty()
            && text.bytes().all(|it| it.is_ascii_alphanumeric() || b".-_".contains(&it))
    };
    let bucket = url.to_str().filter(|_| is_url(url)).and_then(|url| url.split('/').nth(2));
    bucket
        .filter(is_name)
        .context("expected s3://BUCKET/PREFIX; a server belongs in AWS_ENDPOINT_URL")
}

/// Returns the entries of a directory, which may be missing, with their names. Blocks.
fn entries_of(directory: &Path) -> Result<Vec<(String, DirEntry)>> {
    let entries = match directory.read_dir() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.with_context(|| directory.display().to_string())?,
    };
    let mut named = Vec::new();
    for entry in entries {
        let entry = entry?;
        named.push((entry.file_name().to_string_lossy().into_owned(), entry));
    }
    Ok(named)
}

/// Returns the files in a directory and below it, as a bucket lists them. Blocks.
fn entries_below(directory: &Path) -> Result<Vec<(String, DirEntry)>> {
    let mut files = Vec::new();
    for (name, entry) in entries_of(directory)? {
        if entry.file_type().is_ok_and(|it| it.is_dir()) {
            // No node has made this folder, so it must not stop one by being unreadable.
            let inner = entries_below(&entry.path()).unwrap_or_default();
            files.extend(inner.into_iter().map(|(file, entry)| (format!("{name}/{file}"), entry)));
        } else {
            files.push((name, entry));
        }
    }
    Ok(files)
}

/// Returns `None` if the file was deleted meanwhile. Blocks.
fn with_size((name, entry): (String, DirEntry)) -> Option<(String, u64)> {
    match entry.path().metadata() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => None,
        metadata => Some((name, metadata.map_or(0, |it| it.len()))),
    }
}

/// Blocks.
fn children_of(directory: &Path) -> Result<(Files, Vec<String>)> {
    let mut files = Vec::new();
    let mut folders = Vec::new();
    for (name, entry) in entries_of(directory)? {
        if entry.file_type().is_ok_and(|it| it.is_dir()) {
            folders.push(name);
        } else {
            files.extend(with_size((name, entry)));
        }
    }
    Ok((files, folders))
}

/// Blocks.
fn remove_all(files: Vec<PathBuf>) -> Result<()> {
    for file in files {
        match std::fs::remove_file(file) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error.into()),
            _ => {}
        }
    }
    Ok(())
}

impl Store {
    /// Blocks while it reads credentials.
    pub(crate) fn open(location: &Path) -> Result<Store> {
        if is_url(location) {
            #[cfg(feature = "s3")]
            {
                let prefix = location.to_str().and_then(|url| url.splitn(4, '/').nth(3));
                return Bucket::open(bucket_of(location)?, prefix.unwrap_or("")).map(Store::Bucket);
            }
            #[cfg(not(feature = "s3"))]
            anyhow::bail!("this program was built without the feature `s3` of raft-core-host");
        }
        Ok(Store::Local(location.into()))
    }

    /// Creates a directory, and keeps other nodes that share it out while the result lives. Blocks.
    pub(crate) fn lock(&self, name: &str) -> Result<Option<File>> {
        match self {
            Store::Local(directory) => {
                RealDisk.create_dir(directory)?;
                let lock = File::options().append(true).create(true).open(directory.join(name))?;
                // A file system without locks must still get its backups.
                Ok(lock.lock().is_ok().then_some(lock))
            }
            #[cfg(feature = "s3")]
            Store::Bucket(_) => Ok(None),
        }
    }

    /// Returns the files directly in a folder, and its subfolders.
    pub(super) async fn children(&self, folder: &str) -> Result<(Files, Vec<String>)> {
        let (mut files, mut folders) = match self {
            Store::Local(directory) => {
                let directory = directory.join(folder);
                spawn_blocking(move || children_of(&directory)).await??
            }
            #[cfg(feature = "s3")]
            Store::Bucket(bucket) => bucket.children(folder).await?,
        };
        files.retain(|(name, _)| !is_attachment(name));
        folders.retain(|name| name != "lost+found");
        Ok((files, folders))
    }

    /// Returns the files below a folder whose names follow `after`, in order, while wanted.
    pub(super) async fn files_after(
        &self,
        folder: &str,
        after: &str,
        mut is_wanted: impl FnMut(&str) -> bool + Send + 'static,
    ) -> Result<Files> {
        let mut files = match self {
            Store::Local(directory) => {
                let directory = directory.join(folder);
                let after = after.to_owned();
                let reading = spawn_blocking(move || {
                    let mut entries = entries_below(&directory)?;
                    entries.retain(|(name, _)| *name > after);
                    entries.sort_by(|one, other| one.0.cmp(&other.0));
                    let wanted = entries.into_iter().take_while(|(name, _)| is_wanted(name));
                    anyhow::Ok(Files::from_iter(wanted.filter_map(with_size)))
                });
                reading.await??
            }
            #[cfg(feature = "s3")]
            Store::Bucket(bucket) => bucket.files_after(folder, after, is_wanted).await?,
        };
        files.retain(|(name, _)| !name.split('/').any(is_attachment));
        Ok(files)
    }

    /// Stores what `write` writes on a blocking thread. The name appears only once all is durable.
    pub(crate) async fn put<T: Send + 'static>(
        &self,
        name: &str,
        estimated_bytes: u64,
        write: impl FnOnce(&mut dyn Write) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        self.put_above(Floor::default(), name, estimated_bytes, write).await
    }

    /// Works like [`Store::put`] for a file that must leave room in a directory.
    pub(crate) async fn put_above<T: Send + 'static>(
        &self,
        floor: Floor,
        name: &str,
        estimated_bytes: u64,
        write: impl FnOnce(&mut dyn Write) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        match self {
            Store::Local(directory) => {
                let file = directory.join(name);
                RealDisk.create_dir(file.parent().unwrap_or(directory))?;
                spawn_blocking(move || {
                    floor.check(estimated_bytes)?;
                    output::create(&file, floor, write)
                })
                .await?
            }
            #[cfg(feature = "s3")]
            Store::Bucket(bucket) => bucket.put(name, estimated_bytes, write).await,
        }
    }

    /// Deletes files in their order, and stops at the first batch that fails.
    pub(super) async fn delete(&self, names: &[String]) -> Result<()> {
        for batch in names.chunks(DELETIONS) {
            let deleted = match self {
                Store::Local(directory) => {
                    let files = Vec::from_iter(batch.iter().map(|name| directory.join(name)));
                    spawn_blocking(move || remove_all(files)).await?
                }
                #[cfg(feature = "s3")]
                Store::Bucket(bucket) => bucket.delete(batch).await,
            };
            let others = if batch.len() > 1 { " or a later file" } else { "" };
            deleted.with_context(|| format!("failed to delete {}{others}", batch[0]))?;
        }
        Ok(())
    }

    /// Opens a file, to be read on a blocking thread. An empty name stands for the location itself.
    pub(crate) async fn get(&self, name: &str) -> Result<Box<dyn Read + Send>> {
        match self {
            Store::Local(file) if name.is_empty() => encryption::open(file),
            Store::Local(directory) => encryption::open(&directory.join(name)),
            #[cfg(feature = "s3")]
            Store::Bucket(bucket) => bucket.get(name).await,
        }
    }
}
