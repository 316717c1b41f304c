//! Requests to a running relay's port for operators.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// Time for a local answer, even on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum size of an answer in bytes: twenty times the metrics.
const MAX_BYTES: u64 = 64 << 10;

#[derive(Debug, thiserror::Error)]
#[error(
    "no relay answers at {0} ({1}): start the relay, or pass the --operations-listen address that \
     it uses"
)]
pub(crate) struct NoAnswer(SocketAddr, io::Error);

/// Returns the body of a page.
pub(crate) async fn get(mut address: SocketAddr, path: &str) -> Result<Vec<u8>, NoAnswer> {
    if address.ip().is_unspecified() {
        address.set_ip(Ipv4Addr::LOCALHOST.into());
    }
    let asking = async {
        let (mut stream, mut answer) = (TcpStream::connect(address).await?, String::new());
        // In HTTP/1.0, the body is all that follows the head.
        stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes()).await?;
        stream.take(MAX_BYTES).read_to_string(&mut answer).await?;
        let (head, body) = answer.split_once("\r\n\r\n").unwrap_or_default();
        match head.split(' ').nth(1) == Some("200") && body.contains("relay") {
            true => Ok(body.into()),
            false => Err(io::Error::other("this port serves something else")),
        }
    };
    let answer = tokio::time::timeout(TIMEOUT, asking).await;
    answer.unwrap_or_else(|late| Err(late.into())).map_err(|error| NoAnswer(address, error))
}
