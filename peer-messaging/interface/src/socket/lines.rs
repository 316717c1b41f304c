//! Values as lines of JSON.

use std::io;

use futures_util::stream::{self, BoxStream, StreamExt};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use zeroize::Zeroizing;

/// Maximum number of bytes in a request. The longest message, escaped, fits several times.
pub(super) const MAX_REQUEST_BYTES: u64 = 256 << 10;
/// Maximum number of bytes in an answer: a thousand messages of maximum length.
pub(super) const MAX_RESPONSE_BYTES: u64 = 128 << 20;

pub(super) async fn write_line(
    stream: &mut (impl AsyncWrite + Unpin),
    value: &impl Serialize,
) -> io::Result<()> {
    let mut json = Zeroizing::new(serde_json::to_vec(value)?);
    json.push(b'\n');
    stream.write_all(&json).await
}

/// Returns the values until the end, or until a line is too long or not understood.
pub(super) fn read_lines<T: DeserializeOwned + 'static>(
    from: impl AsyncRead + Send + Unpin + 'static,
    max_bytes: u64,
) -> BoxStream<'static, T> {
    let values = stream::unfold(BufReader::new(from), move |mut from| async move {
        let mut line = Zeroizing::new(Vec::new());
        (&mut from).take(max_bytes).read_until(b'\n', &mut line).await.ok()?;
        Some((serde_json::from_slice(line.strip_suffix(b"\n")?).ok()?, from))
    });
    values.fuse().boxed()
}
