//! Reads an object, and asks again from where it was for as long as that makes progress.

use std::io::{self, Read};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use bytes::{Buf as _, Bytes};
use futures_util::stream::BoxStream;
use futures_util::{FutureExt as _, TryStreamExt as _};
use object_store::path::Path;
use object_store::{Error, GetOptions, GetRange, GetResult, ObjectMeta, ObjectStore};
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep};

use crate::backup::store::s3::answer::{answer, failed};

/// Time without a byte after which a download is given up. It outlasts the restart of a store.
const PATIENCE: Duration = Duration::from_mins(2);

const RETRY_PAUSE: Duration = Duration::from_secs(1);

pub(super) struct Download {
    client: Arc<dyn ObjectStore>,
    object: ObjectMeta,
    blocks: BoxStream<'static, object_store::Result<Bytes>>,
    received_bytes: u64,
    unread: Bytes,
}

impl Download {
    pub(super) async fn begin(
        client: Arc<dyn ObjectStore>,
        path: Path,
        is_patient: bool,
    ) -> Result<Download> {
        let deadline = Instant::now() + if is_patient { PATIENCE } else { Duration::ZERO };
        let found = request(&*client, &path, None, deadline).await?;
        let object = found.meta.clone();
        Ok(Download {
            client,
            object,
            blocks: found.into_stream(),
            received_bytes: 0,
            unread: Bytes::new(),
        })
    }

    async fn next_block(&mut self) -> Result<Bytes> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let next = answer(self.blocks.try_next()).await;
            let next = next.and_then(|block| block.context("the store has ended the download"));
            if next.is_ok() || Instant::now() >= deadline {
                return next;
            }

            sleep(RETRY_PAUSE).await;
            let range = Some(GetRange::Offset(self.received_bytes));
            let rest = request(&*self.client, &self.object.location, range, deadline).await?;
            ensure!(rest.meta.e_tag == self.object.e_tag, "it was replaced during the download");
            self.blocks = rest.into_stream();
        }
    }
}

async fn request(
    client: &dyn ObjectStore,
    path: &Path,
    range: Option<GetRange>,
    deadline: Instant,
) -> Result<GetResult> {
    loop {
        let options = GetOptions { range: range.clone(), ..GetOptions::default() };
        let error = match answer(client.get_opts(path, options).map(Ok)).await {
            Ok(Ok(found)) => return Ok(found),
            Ok(Err(error @ Error::Generic { .. })) => failed(error),
            // A missing object or right does not come back by itself.
            Ok(Err(refusal)) => return Err(failed(refusal)),
            Err(silence) => silence,
        };
        if Instant::now() >= deadline {
            return Err(error);
        }
        sleep(RETRY_PAUSE).await;
    }
}

impl Read for Download {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        while self.unread.is_empty() && self.received_bytes < self.object.size {
            self.unread =
                Handle::current().block_on(self.next_block()).map_err(io::Error::other)?;
            self.received_bytes += self.unread.len() as u64;
        }
        (&mut self.unread).reader().read(to)
    }
}
