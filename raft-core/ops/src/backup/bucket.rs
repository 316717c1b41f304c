//! The objects below a prefix of an S3 bucket.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, ensure};
use bytes::{Buf as _, Bytes};
use futures_util::TryStreamExt as _;
use futures_util::stream::BoxStream;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _, PutPayload, PutPayloadMut, RetryConfig};
use telegraph_proto::diagnosis::with_causes;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::backup::credentials;
use crate::backup::output::BLOCK_BYTES;

/// Smallest part of an upload. One part is in memory at a time.
const PART_BYTES: u64 = 8 << 20;

/// Number of parts to aim for at most. S3 takes 10,000, and the size is only an estimate.
const PARTS: u64 = 4000;

/// Time for any answer but that to a part.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) struct Bucket {
    client: Arc<dyn ObjectStore>,
    prefix: Path,
}

impl Bucket {
    /// Calls nobody yet. Blocks.
    pub(super) fn open(name: &str, prefix: &str) -> Result<Bucket> {
        // This fails if the program has chosen a provider, which then serves.
        let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
        let retry = RetryConfig { max_retries: 4, ..RetryConfig::default() };
        let client = credentials::from_environment()?.with_bucket_name(name).with_retry(retry);
        Ok(Bucket {
            client: Arc::new(client.build().map_err(failed)?),
            prefix: Path::parse(prefix)?,
        })
    }

    fn path(&self, name: &str) -> Result<Path> {
        Ok(Path::parse(format!("{}/{name}", self.prefix))?)
    }

    pub(super) async fn list(&self) -> Result<BTreeMap<String, u64>> {
        let mut objects = self.client.list(Some(&self.prefix));
        let mut sizes = BTreeMap::new();
        while let Some(object) = answer(objects.try_next()).await? {
            if let Some(parts) = object.location.prefix_match(&self.prefix) {
                sizes.insert(Path::from_iter(parts).into(), object.size);
            }
        }
        Ok(sizes)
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
        let mut part = next_part(&mut blocks, &mut rest, part_bytes).await;
        if part.content_length() < part_bytes {
            let written = writing.await??;
            self.client.put(&path, part).await.map_err(failed)?;
            return Ok(written);
        }
        let mut upload = answer(self.client.put_multipart(&path)).await?;
        let uploading = async {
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

    pub(super) async fn delete(&self, name: &str) -> Result<()> {
        answer(self.client.delete(&self.path(name)?)).await
    }

    /// Returns the object that the URL itself names, to be read on a blocking thread.
    pub(super) async fn get(&self) -> Result<Box<dyn Read + Send>> {
        let advice = "failed to read this object; name one that `backups s3://BUCKET/PREFIX` lists";
        ensure!(!self.prefix.as_ref().is_empty(), advice);
        let blocks = answer(self.client.get(&self.prefix)).await.context(advice)?.into_stream();
        Ok(Box::new(Incoming { blocks, unread: Bytes::new() }))
    }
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

async fn answer<T>(call: impl Future<Output = object_store::Result<T>>) -> Result<T> {
    let answered = timeout(ANSWER_TIMEOUT, call).await;
    answered
        .map_err(|_| anyhow!("the store has not answered in {ANSWER_TIMEOUT:?}"))?
        .map_err(failed)
}

/// Reduces an error to one line of bounded length, because `status` shows what the store has said.
fn failed(error: object_store::Error) -> anyhow::Error {
    let whole = with_causes(&error);
    let element = |name: &str| Some(whole.split_once(name)?.1.split_once('<')?.0);
    let text = match element("<Code>") {
        Some(code) => format!("the store answers {code}: {}", element("<Message>").unwrap_or("")),
        None => anyhow::Error::new(error).root_cause().to_string(),
    };
    anyhow!("{:.400}", text.replace(char::is_control, " "))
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

struct Incoming {
    blocks: BoxStream<'static, object_store::Result<Bytes>>,
    unread: Bytes,
}

impl Read for Incoming {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        while self.unread.is_empty() {
            let next = Handle::current().block_on(answer(self.blocks.try_next()));
            let Some(block) = next.map_err(io::Error::other)? else { break };
            self.unread = block;
        }
        (&mut self.unread).reader().read(to)
    }
}

#[cfg(test)]
mod tests {
    use object_store::memory::InMemory;

    use super::*;

    #[tokio::test]
    async fn only_a_backup_that_was_written_to_its_end_becomes_an_object() {
        let bucket = Bucket { client: Arc::new(InMemory::new()), prefix: "a".into() };
        bucket.client.put(&"ab/other".into(), PutPayload::new()).await.unwrap();
        for length in [0, 9, PART_BYTES, 2 * PART_BYTES + 1] {
            for is_whole in [false, true] {
                let stored = bucket.put("b/c", 0, move |to| {
                    to.write_all(&vec![7; length as usize])?;
                    is_whole.then_some(()).context("the log has changed")
                });
                assert_eq!(stored.await.is_ok(), is_whole);
                let expected = BTreeMap::from_iter(is_whole.then(|| ("b/c".to_owned(), length)));
                assert_eq!(bucket.list().await.unwrap(), expected);
            }
            bucket.delete("b/c").await.unwrap();
        }
    }
}
