//! A hand-written HTTP/2 client that sends requests and never reads the replies.

use std::net::SocketAddr;
use std::time::Duration;

use telegraph_service::certs::SERVER_NAME;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::https::Caller;

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// Types and flags of frames (RFC 9113, section 6).
const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
const PING: u8 = 6;
const ACK: u8 = 1;
const END_STREAM_AND_HEADERS: u8 = 5;

/// Keeps a connection from each caller open, without end, with `answers` unread replies on each. A
/// connection that the other side closes is replaced.
pub(crate) async fn hold(callers: Vec<Caller>, to: SocketAddr, path: &'static str, answers: u32) {
    let mut open = JoinSet::new();
    for caller in callers {
        open.spawn(async move {
            loop {
                // Errors are ignored, because the next connection follows anyway.
                let _ = once(&caller, to, path, answers).await;
                sleep(Duration::from_secs(1)).await;
            }
        });
    }
    while open.join_next().await.is_some() {}
}

async fn once(caller: &Caller, to: SocketAddr, path: &str, answers: u32) -> anyhow::Result<()> {
    let mut stream = caller.shake_hands(to).await?;
    let mut bytes = PREFACE.to_vec();
    // Sets the initial window of every stream (setting 4) to 0 bytes.
    bytes.extend(frame(SETTINGS, 0, 0, &[0, 4, 0, 0, 0, 0]));
    for number in 0..answers {
        bytes.extend(frame(HEADERS, END_STREAM_AND_HEADERS, 2 * number + 1, &request(path)));
    }
    stream.write_all(&bytes).await?;
    loop {
        let mut head = [0; 9];
        stream.read_exact(&mut head).await?;
        let [a, b, c, kind, flags, ..] = head;
        let mut payload = vec![0; u32::from_be_bytes([0, a, b, c]) as usize];
        stream.read_exact(&mut payload).await?;
        // Replies to control frames like a client that is alive but slow.
        match (kind, flags & ACK) {
            (SETTINGS, 0) => stream.write_all(&frame(SETTINGS, ACK, 0, &[])).await?,
            (PING, 0) => stream.write_all(&frame(PING, ACK, 0, &payload)).await?,
            _ => {}
        }
    }
}

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap_or_default().to_be_bytes();
    let mut frame = vec![length[1], length[2], length[3], kind, flags];
    frame.extend(stream.to_be_bytes());
    frame.extend(payload);
    frame
}

/// Encodes a `GET` request with HPACK (RFC 7541, appendix A): method and scheme from the static
/// table, then path and authority as text of at most 126 bytes each.
fn request(path: &str) -> Vec<u8> {
    let mut fields = vec![0x82, 0x87];
    for (name, value) in [(4, path), (1, SERVER_NAME)] {
        fields.extend([name, u8::try_from(value.len()).unwrap_or_default()]);
        fields.extend(value.as_bytes());
    }
    fields
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_have_their_length_in_three_bytes() {
        let headers = frame(HEADERS, END_STREAM_AND_HEADERS, 3, &request("/a"));
        assert_eq!(headers[..9], [0, 0, 25, 1, 5, 0, 0, 0, 3]);
        assert_eq!(headers[9..15], [0x82, 0x87, 4, 2, b'/', b'a']);
        assert_eq!(headers.len(), 9 + 25);
    }
}
