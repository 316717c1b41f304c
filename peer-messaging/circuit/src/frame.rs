//! Frames of `relay.proto`, and the constants on which both ends agree.

use std::io::{self, ErrorKind};
use std::time::Duration;

use prost::Message;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

/// Application protocol in TLS.
pub const ALPN: &[u8] = b"telegraph-relay-1";
/// Interval between pings on a line: below the 30 s after which the hastiest gateways forget it.
pub const PING_INTERVAL: Duration = Duration::from_secs(25);
/// Time for a callee to answer: four round trips of more than a second.
pub const RING_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum size of a message in bytes: twenty times the longest, so that passes can grow.
const MAX_BYTES: usize = 4096;

/// Reads one frame, and no byte beyond it. Fails with [`ErrorKind::InvalidData`] if it is too long
/// or malformed. Dropping the future may lose a part of the frame.
pub async fn read<M: Message + Default>(from: &mut (impl AsyncRead + Unpin)) -> io::Result<M> {
    let mut bytes = vec![0; bounded(from.read_u16().await?.into())?];
    from.read_exact(&mut bytes).await?;
    M::decode(bytes.as_slice()).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))
}

/// Writes and flushes one frame. Fails with [`ErrorKind::InvalidData`] if it is too long.
pub async fn write(to: &mut (impl AsyncWrite + Unpin), message: &impl Message) -> io::Result<()> {
    let length = bounded(message.encoded_len())? as u16;
    to.write_all(&[length.to_be_bytes().as_slice(), &message.encode_to_vec()].concat()).await?;
    to.flush().await
}

fn bounded(length: usize) -> io::Result<usize> {
    match length {
        0..=MAX_BYTES => Ok(length),
        _ => Err(io::Error::new(ErrorKind::InvalidData, "the relay frame exceeds 4,096 bytes")),
    }
}
