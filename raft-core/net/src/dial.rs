//! Connections to host names with several addresses.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use tokio::net::TcpStream;
use tokio::time::sleep;

use crate::resolve::resolve;

/// Delay before the next address is tried in parallel (RFC 8305, section 5).
const STAGGER: Duration = Duration::from_millis(250);

/// Connects to `host:port`, at the addresses that [`resolve`] returns.
///
/// All addresses are tried, alternating between IPv6 and IPv4. Each starts 250 ms after the
/// previous one, or as soon as an attempt fails; the first connection wins. There is no overall
/// timeout: the caller sets one and drops the future when it expires. The connection has
/// `TCP_NODELAY` set.
pub async fn dial(address: &str) -> io::Result<TcpStream> {
    let found = resolve(address).await?;
    let stream = first(in_turns(found), TcpStream::connect).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// Alternates between the two address families, starting with that of the first address.
fn in_turns(found: Vec<SocketAddr>) -> Vec<SocketAddr> {
    let first_is_v6 = found.first().is_some_and(SocketAddr::is_ipv6);
    let (mut same, mut other): (Vec<_>, Vec<_>) =
        found.into_iter().partition(|address| address.is_ipv6() == first_is_v6);
    same.reverse();
    other.reverse();
    let mut turns = Vec::with_capacity(same.len() + other.len());
    while !(same.is_empty() && other.is_empty()) {
        turns.extend(same.pop());
        turns.extend(other.pop());
    }
    turns
}

/// Tries the addresses with a delay of [`STAGGER`] between them. Returns the first connection.
async fn first<T, F>(addresses: Vec<SocketAddr>, connect: impl Fn(SocketAddr) -> F) -> io::Result<T>
where
    F: Future<Output = io::Result<T>>,
{
    let mut addresses = addresses.into_iter();
    let mut tries = FuturesUnordered::new();
    let mut last = io::Error::new(io::ErrorKind::NotFound, "the name has no address");
    loop {
        match addresses.next() {
            Some(next) => tries.push(connect(next)),
            None if tries.is_empty() => return Err(last),
            None => {}
        }
        tokio::select! {
            biased;
            Some(outcome) = tries.next() => match outcome {
                Ok(stream) => return Ok(stream),
                Err(error) => last = error,
            },
            () = sleep(STAGGER), if addresses.len() > 0 => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    fn addresses(texts: &[&str]) -> Vec<SocketAddr> {
        texts.iter().map(|text| text.parse().unwrap()).collect()
    }

    #[test]
    fn both_kinds_come_in_turns() {
        let found = addresses(&["[::1]:1", "[::2]:1", "[::3]:1", "127.0.0.1:1"]);
        let turns = addresses(&["[::1]:1", "127.0.0.1:1", "[::2]:1", "[::3]:1"]);
        assert_eq!(in_turns(found), turns);
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_address_does_not_hold_up_the_others() {
        let begun = Instant::now();
        let all = addresses(&["192.0.2.1:1", "192.0.2.2:1", "192.0.2.3:1"]);
        let connect = async |address: SocketAddr| match address.ip().to_string().as_str() {
            "192.0.2.1" => std::future::pending().await,
            "192.0.2.2" => Err(io::ErrorKind::ConnectionRefused.into()),
            _ => Ok(address),
        };
        assert_eq!(first(all.clone(), connect).await.unwrap(), all[2]);
        assert_eq!(begun.elapsed(), STAGGER, "one that refuses is not waited for");
        let refused = first(all[1..2].to_vec(), connect).await.unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::ConnectionRefused);
        assert!(first(Vec::new(), connect).await.is_err());
    }
}
