//! The objects below a prefix of an S3 bucket.

mod answer;
mod credentials;
mod download;

use std::io::{self, Read, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use object_store::aws::Checksum;
use object_store::path::Path;
use object_store::{
    BackoffConfig, MultipartUpload, ObjectStore, ObjectStoreExt as _, PutPayload, PutPayloadMut,
    RetryConfig,
};
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;

use crate::backup::store::output::BLOCK_BYTES;
use crate::backup::store::s3::answer::{ANSWER_TIMEOUT, answer, answer_within, failed};
use crate::backup::store::s3::download::Download;

/// Smallest part of an upload. One part is in memory at a time.
const PART_BYTES: u64 = 8 << 20;

/// Number of parts to aim for at most. S3 takes 10,000, and the size is only an estimate.
const PARTS: u64 = 4000;

/// Time to list or delete a page of names. A bucket with versioning walks over all deleted objects
/// before the page, and some stores take over a minute for a thousand deletions.
const PAGE_TIMEOUT: Duration = Duration::from_mins(10);

/// Retries of the parts of an upload. They span at least a minute, because all earlier parts are
/// lost with the one that fails.
const PART_RETRIES: RetryConfig = RetryConfig {
    backoff: BackoffConfig {
        init_backoff: Duration::from_secs(4),
        max_backoff: Duration::from_secs(10),
        base: 2.0,
    },
    max_retries: 15,
    retry_timeout: Duration::from_mins(15),
};

/// Creates a client, and blocks. With `true`, it sends checksums.
type Connect = Box<dyn Fn(RetryConfig, bool) -> Result<Arc<dyn ObjectStore>> + Send + Sync>;

pub(crate) struct Bucket {
    client: Arc<dyn ObjectStore>,
    prefix: Path,
    connect: Connect,
    /// Present once the store has asked for checksums, as it does with Object Lock.
    with_checksums: OnceLock<Arc<dyn ObjectStore>>,
    /// Whether the settings are known to be right, so that a failure is worth waiting out.
    was_listed: AtomicBool,
}

impl Bucket {
    /// Calls nobody yet. Blocks.
    pub(super) fn open(name: &str, prefix: &str) -> Result<Bucket> {
        // This fails if the program has chosen a provider, which then serves.
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let builder = credentials::from_environment()?.with_bucket_name(name);
        let connect: Connect = Box::new(move |retries, sends_checksums| {
            let mut builder = builder.clone().with_retry(retries);
            if sends_checksums {
                builder = builder.with_checksum_algorithm(Checksum::SHA256);
            }
            Ok(Arc::new(builder.build().map_err(failed)?))
        });
        Bucket::new(connect, prefix)
    }

    fn new(connect: Connect, prefix: &str) -> Result<Bucket> {
        Ok(Bucket {
            client: connect(few_retries(), false)?,
            prefix: Path::parse(prefix)?,
            connect,
            with_checksums: OnceLock::new(),
            was_listed: false.into(),
        })
    }

    fn path(&self, name: &str) -> Result<Path> {
        let whole = format!("{}/{name}", self.prefix);
        Ok(Path::parse(whole.trim_matches('/'))?)
    }

    /// Returns the objects directly in a folder with their sizes, and its subfolders.
    pub(super) async fn children(&self, folder: &str) -> Result<(Vec<(String, u64)>, Vec<String>)> {
        let found = answer(self.client.list_with_delimiter(Some(&self.path(folder)?))).await?;
        self.was_listed.store(true, Ordering::Relaxed);

        let name = |path: &Path| path.filename().map(String::from);
        let files = found.objects.iter().filter_map(|it| Some((name(&it.location)?, it.size)));
        Ok((files.collect(), found.common_prefixes.iter().filter_map(name).collect()))
    }

    /// Returns the objects in a folder whose names follow `after`, until one is not wanted.
    pub(super) async fn files_after(
        &self,
        folder: &str,
        after: &str,
        mut is_wanted: impl FnMut(&str) -> bool + Send,
    ) -> Result<Vec<(String, u64)>> {
        let folder = self.path(folder)?;
        let mut objects = if after.is_empty() {
            self.client.list(Some(&folder))
        } else {
            self.client.list_with_offset(Some(&folder), &Path::parse(format!("{folder}/{after}"))?)
        };

        let was_listed = self.was_listed.load(Ordering::Relaxed);
        let limit = if was_listed { PAGE_TIMEOUT } else { ANSWER_TIMEOUT };
        let mut files = Vec::new();
        while let Some(object) = answer_within(limit, objects.try_next()).await? {
            let Some(parts) = object.location.prefix_match(&folder) else { continue };
            let name = String::from(Path::from_iter(parts));
            if !is_wanted(&name) {
                break;
            }
            files.push((name, object.size));
        }
        self.was_listed.store(true, Ordering::Relaxed);
        Ok(files)
    }

    /// The object appears only after `write` has succeeded.
    pub(super) async fn put<T: Send + 'static>(
        &self,
        name: &str,
        estimated_bytes: u64,
        write: impl FnOnce(&mut dyn Write) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let path = self.path(name)?;
        let (sender, mut blocks) = mpsc::channel(1);
        let writing = spawn_blocking(move || write(&mut Outgoing(sender)));
        let part_bytes = PART_BYTES.max(estimated_bytes / PARTS) as usize;
        let mut rest = Bytes::new();
        let part = next_part(&mut blocks, &mut rest, part_bytes).await;
        if part.content_length() < part_bytes {
            let written = writing.await??;
            if let Err(error) = self.put_whole(&path, part.clone()).await {
                self.turn_checksums_on(error)?;
                self.put_whole(&path, part).await?;
            }
            return Ok(written);
        }

        let mut upload = match self.begin_upload(&path, part.clone()).await {
            Ok(upload) => upload,
            Err(error) => {
                self.turn_checksums_on(error)?;
                self.begin_upload(&path, part.clone()).await?
            }
        };
        drop(part);
        let uploading = async {
            let mut part = next_part(&mut blocks, &mut rest, part_bytes).await;
            while part.content_length() > 0 {
                upload.put_part(part).await.map_err(failed)?;
                part = next_part(&mut blocks, &mut rest, part_bytes).await;
            }
            let written = writing.await??;
            upload.complete().await.map_err(failed)?;
            Ok(written)
        };
        let outcome = uploading.await;
        if outcome.is_err() {
            // Parts that remain take space, but are no object.
            let _ = answer(upload.abort()).await;
        }
        outcome
    }

    async fn put_whole(&self, path: &Path, content: PutPayload) -> Result<()> {
        let client = self.with_checksums.get().unwrap_or(&self.client);
        client.put(path, content).await.map(drop).map_err(failed)
    }

    async fn begin_upload(
        &self,
        path: &Path,
        first: PutPayload,
    ) -> Result<Box<dyn MultipartUpload>> {
        let client = (self.connect)(PART_RETRIES, self.with_checksums.get().is_some())?;
        let mut upload = answer(client.put_multipart(path)).await?;
        if let Err(error) = upload.put_part(first).await {
            let _ = answer(upload.abort()).await;
            return Err(failed(error));
        }
        Ok(upload)
    }

    /// Returns the error, unless it is the store's first demand for checksums.
    fn turn_checksums_on(&self, error: anyhow::Error) -> Result<()> {
        let said = error.to_string().to_lowercase();
        let is_demand = said.contains("checksum") || said.contains("md5");
        if !is_demand || self.with_checksums.set((self.connect)(few_retries(), true)?).is_err() {
            return Err(error);
        }
        Ok(())
    }

    /// If the keys lack the right, the error is of the kind `PermissionDenied`.
    pub(super) async fn delete(&self, names: &[String]) -> Result<()> {
        let mut paths = Vec::new();
        for name in names {
            paths.push(Ok(self.path(name)?));
        }

        let deletions = self.client.delete_stream(stream::iter(paths).boxed());
        match answer_within(PAGE_TIMEOUT, deletions.try_collect::<Vec<_>>()).await.map(drop) {
            Err(error) if error.to_string().contains("AccessDenied") => {
                Err(io::Error::new(io::ErrorKind::PermissionDenied, error).into())
            }
            other => other,
        }
    }

    /// Returns an object, to be read on a blocking thread. Without a name, it is that of the URL.
    pub(super) async fn get(&self, name: &str) -> Result<Box<dyn Read + Send>> {
        let client = Arc::clone(&self.client);
        if !name.is_empty() {
            let is_patient = self.was_listed.load(Ordering::Relaxed);
            return Ok(Box::new(Download::begin(client, self.path(name)?, is_patient).await?));
        }
        let advice = "failed to read this object; name one that `backups s3://BUCKET/PREFIX` lists";
        ensure!(!self.prefix.as_ref().is_empty(), advice);
        Ok(Box::new(Download::begin(client, self.prefix.clone(), false).await.context(advice)?))
    }
}

/// Lets a wrong setting fail within a second or two.
fn few_retries() -> RetryConfig {
    RetryConfig { max_retries: 4, ..RetryConfig::default() }
}

/// Returns exactly `length` bytes, as some stores demand, or fewer at the end.
async fn next_part(
    blocks: &mut mpsc::Receiver<Bytes>,
    rest: &mut Bytes,
    length: usize,
) -> PutPayload {
    let mut part = PutPayloadMut::new();
    while part.content_length() < length {
        if rest.is_empty() {
            let Some(block) = blocks.recv().await else { break };
            *rest = block;
        }
        part.push(rest.split_to(rest.len().min(length - part.content_length())));
    }
    part.freeze()
}

struct Outgoing(mpsc::Sender<Bytes>);

impl Write for Outgoing {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let block = &bytes[..bytes.len().min(BLOCK_BYTES)];
        self.0
            .blocking_send(Bytes::copy_from_slice(block))
            .map_err(|_| io::ErrorKind::BrokenPipe)?;
        Ok(block.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use object_store::memory::InMemory;
    use object_store::throttle::{ThrottleConfig, ThrottledStore};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_store_may_take_over_a_minute_to_delete_a_page_of_names() {
        let wait_delete_per_call = Duration::from_millis(80);
        let slow = ThrottleConfig { wait_delete_per_call, ..ThrottleConfig::default() };
        let store = Arc::new(ThrottledStore::new(InMemory::new(), slow));
        let bucket = Bucket::new(Box::new(move |_, _| Ok(store.clone())), "a").unwrap();
        let names = Vec::from_iter((0..1000).map(|number| format!("log/{number}")));
        for name in &names {
            bucket.client.put(&bucket.path(name).unwrap(), PutPayload::new()).await.unwrap();
        }

        bucket.delete(&names).await.unwrap();
        assert!(bucket.files_after("", "", |_| true).await.unwrap().is_empty());
    }

    #[tokio::test]
    async fn only_a_backup_that_was_written_to_its_end_becomes_an_object() {
        let memory = Arc::new(InMemory::new());
        let bucket = Bucket::new(Box::new(move |_, _| Ok(memory.clone())), "a").unwrap();
        bucket.client.put(&"ab/other".into(), PutPayload::new()).await.unwrap();
        for length in [0, 9, PART_BYTES, 2 * PART_BYTES + 1] {
            for is_whole in [false, true] {
                let stored = bucket.put("b/c", 0, move |to| {
                    to.write_all(&vec![7; length as usize])?;
                    is_whole.then_some(()).context("the log has changed")
                });
                assert_eq!(stored.await.is_ok(), is_whole);
                let expected = Vec::from_iter(is_whole.then(|| ("b/c".to_owned(), length)));
                assert_eq!(bucket.files_after("", "", |_| true).await.unwrap(), expected);
            }
            bucket.delete(&["b/c".into()]).await.unwrap();
        }
    }
}
