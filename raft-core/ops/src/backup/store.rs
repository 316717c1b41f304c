//! A place that holds backups under names: a directory, or a prefix in a bucket.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use raft_core_disk::{Disk as _, RealDisk};
use tokio::task::spawn_blocking;

#[cfg(feature = "s3")]
use crate::backup::bucket::Bucket;
use crate::backup::inventory::is_mark;
use crate::backup::location::files_below;
use crate::backup::{encryption, output};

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

/// Other subdirectories may be unreadable.
pub(super) fn files_of_histories(directory: &Path) -> Result<Vec<PathBuf>> {
    let entries = match directory.read_dir() {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut files = Vec::new();
    for entry in entries {
        let entry = entry?;
        if entry.file_type()?.is_dir() && entry.file_name().to_str().is_some_and(is_mark) {
            files.extend(files_below(&entry.path())?);
        }
    }
    Ok(files)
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

    /// Returns the size of all that may belong to a history, by relative name. May block.
    pub(crate) async fn list(&self) -> Result<BTreeMap<String, u64>> {
        match self {
            Store::Local(directory) => {
                let sized = files_of_histories(directory)?.into_iter().filter_map(|file| {
                    let name = file.strip_prefix(directory).ok()?.to_str()?;
                    Some((name.to_owned(), file.metadata().ok()?.len()))
                });
                Ok(sized.collect())
            }
            #[cfg(feature = "s3")]
            Store::Bucket(bucket) => bucket.list().await,
        }
    }

    /// Stores what `write` writes on a blocking thread. The name appears only once all is durable.
    pub(crate) async fn put<T: Send + 'static>(
        &self,
        name: &str,
        #[cfg_attr(not(feature = "s3"), expect(unused_variables))] estimated_bytes: u64,
        write: impl FnOnce(&mut dyn Write) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        match self {
            Store::Local(directory) => {
                let file = directory.join(name);
                RealDisk.create_dir(file.parent().unwrap_or(directory))?;
                spawn_blocking(move || output::create(&file, write)).await?
            }
            #[cfg(feature = "s3")]
            Store::Bucket(bucket) => bucket.put(name, estimated_bytes, write).await,
        }
    }

    pub(crate) async fn delete(&self, name: &str) -> Result<()> {
        let deleted: Result<()> = match self {
            Store::Local(directory) => match std::fs::remove_file(directory.join(name)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error.into()),
                _ => Ok(()),
            },
            #[cfg(feature = "s3")]
            Store::Bucket(bucket) => bucket.delete(name).await,
        };
        deleted.with_context(|| format!("failed to delete {name}"))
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
