//! Ports at which the programs of a test can listen.

use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};
use std::{io, mem};

use tokio::net::TcpSocket;

/// Binds a port without listening. While the socket exists, a server can listen there again and
/// again, and the system chooses the port for no other program.
pub fn reserve(ip: Ipv4Addr, port: u16) -> io::Result<TcpSocket> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind((ip, port).into())?;
    Ok(socket)
}

/// Returns a free port that no running process has got from here. It is below those that the system
/// gives to connections, so that it stays free while its server is down.
pub fn free_port() -> u16 {
    static LEFT: Mutex<Range<u16>> = Mutex::new(0..0);
    let mut left = LEFT.lock().expect("ports are left");
    loop {
        match left.find(|port| reserve(Ipv4Addr::LOCALHOST, *port).is_ok()) {
            Some(port) => return port,
            None => *left = claim_ports(),
        }
    }
}

/// Claims a hundred ports until this process ends, by a UDP socket on the first. Returns the rest.
fn claim_ports() -> Range<u16> {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let claim = |_| {
        let block = (std::process::id() + NEXT.fetch_add(1, Ordering::Relaxed)) % 200;
        let first = 10_000 + 100 * block as u16;
        mem::forget(UdpSocket::bind((Ipv4Addr::LOCALHOST, first)).ok()?);
        Some(first + 1..first + 100)
    };
    (0..200).find_map(claim).expect("a free port")
}

pub fn free_address() -> SocketAddr {
    (Ipv4Addr::LOCALHOST, free_port()).into()
}
