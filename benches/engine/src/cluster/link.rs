//! A proxy that makes a port on this machine look distant.
//!
//! It has threads of its own, because tokio's timers are too coarse for a millisecond. It loses
//! nothing, and TCP's handshake and congestion control do not see the delay.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

/// Round trips at which the benches measure.
pub const ROUND_TRIPS: [Duration; 3] =
    [Duration::from_millis(2), Duration::from_millis(20), Duration::from_millis(100)];

/// Time that a byte occupies a direction of a connection: a gigabit a second.
const BYTE_TIME: Duration = Duration::from_nanos(8);

/// Backlog at which the proxy stops reading.
const BACKLOG: Duration = Duration::from_millis(20);

/// Proxy in front of one address. Dropping it stops new connections.
#[derive(Debug)]
pub struct Link {
    address: SocketAddr,
    alive: Option<Arc<()>>,
}

impl Link {
    /// Listens on a free port. Each byte arrives after half of `round_trip`, in both directions.
    pub fn to(target: SocketAddr, round_trip: Duration) -> io::Result<Link> {
        Link::at(SocketAddr::from(([127, 0, 0, 1], 0)), target, round_trip)
    }

    /// Works like [`Link::to`], and listens at this address.
    pub fn at(address: SocketAddr, target: SocketAddr, round_trip: Duration) -> io::Result<Link> {
        let (listener, alive) = (TcpListener::bind(address)?, Arc::new(()));
        let (address, link) = (listener.local_addr()?, Arc::downgrade(&alive));
        let join = move |near: TcpStream| {
            let far = TcpStream::connect(target)?;
            carry(near.try_clone()?, far.try_clone()?, round_trip / 2)?;
            carry(far, near, round_trip / 2)
        };
        thread::spawn(move || {
            for near in listener.incoming().take_while(|_| link.strong_count() > 0) {
                // The caller sees a closed connection.
                let _ = near.and_then(join);
            }
        });
        Ok(Link { address, alive: Some(alive) })
    }

    /// Returns the address to connect to.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Sends bytes over a new link by bare TCP, and returns the time until they are acknowledged.
    pub fn copy(round_trip: Duration, bytes: u64) -> io::Result<Duration> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let link = Link::to(listener.local_addr()?, round_trip)?;
        let mut near = TcpStream::connect(link.address)?;
        let (mut far, _) = listener.accept()?;
        thread::spawn(move || {
            [1, bytes].into_iter().try_for_each(|bytes| {
                io::copy(&mut (&far).take(bytes), &mut io::sink())?;
                far.write_all(&[1])
            })
        });
        let mut exchange = |bytes| {
            let began = Instant::now();
            io::copy(&mut io::repeat(7).take(bytes), &mut near)?;
            near.read_exact(&mut [0]).map(|()| began.elapsed())
        };
        // The first one includes the start of the threads.
        exchange(1).and_then(|_| exchange(bytes))
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.alive.take();
        // Wakes the thread that accepts.
        let _ = TcpStream::connect(self.address);
    }
}

fn carry(mut from: TcpStream, mut to: TcpStream, one_way: Duration) -> io::Result<()> {
    to.set_nodelay(true)?;
    let (sent, arriving) = mpsc::sync_channel::<(Instant, Vec<u8>)>(4096);
    thread::spawn(move || {
        let (mut buffer, mut free_at) = (vec![0; 128 << 10], Instant::now());
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            free_at = free_at.max(Instant::now()) + BYTE_TIME * length as u32;
            if sent.send((free_at + one_way, buffer[..length].to_vec())).is_err() {
                return;
            }
            thread::sleep(free_at.saturating_duration_since(Instant::now() + BACKLOG));
        }
    });
    thread::spawn(move || {
        let _ = arriving.into_iter().try_for_each(|(due, bytes)| {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            to.write_all(&bytes)
        });
        to.shutdown(Shutdown::Write)
    });
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_takes_at_least_a_round_trip_and_the_time_of_its_bytes() {
        let took = Link::copy(Duration::from_millis(100), 12_500_000).unwrap();
        assert!(took >= Duration::from_millis(200), "{took:?}");
    }
}
