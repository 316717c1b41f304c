//! A host's line to its only manager, as an HTTP proxy that can fail at a chosen answer.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicI64};
use std::{io, thread};

pub(super) struct Line {
    pub(super) address: SocketAddr,
    /// Number of answers that still pass. The line is cut while this is negative.
    answers: Arc<AtomicI64>,
}

impl Line {
    pub(super) fn to(manager: SocketAddr) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let answers = Arc::new(AtomicI64::new(i64::MAX));
        let line = Self { address: listener.local_addr().unwrap(), answers: answers.clone() };
        thread::spawn(move || {
            for host in listener.incoming().flatten() {
                let answers = answers.clone();
                thread::spawn(move || tunnel(&host, manager, &answers));
            }
        });
        line
    }

    /// Loses the answer after these, although the manager has acted on its request.
    pub(super) fn cut_after(&self, answers: i64) {
        self.answers.store(answers, SeqCst);
    }

    pub(super) fn is_cut(&self) -> bool {
        self.answers.load(SeqCst) < 0
    }

    pub(super) fn mend(&self) {
        self.cut_after(i64::MAX);
    }
}

/// TLS hides the requests, so an answer is whatever the manager sends after the host has spoken.
fn tunnel(mut host: &TcpStream, manager: SocketAddr, answers: &AtomicI64) -> io::Result<()> {
    BufReader::new(host).lines().map_while(Result::ok).find(String::is_empty);
    let manager = TcpStream::connect(manager)?;
    host.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;

    let has_asked = AtomicBool::new(false);
    let copy = |mut from: &TcpStream, mut to: &TcpStream, is_request: bool| {
        let mut bytes = vec![0; 1 << 16];
        let _ = to.set_nodelay(true);
        while let Ok(length @ 1..) = from.read(&mut bytes) {
            if has_asked.swap(is_request, SeqCst) && !is_request {
                answers.fetch_sub(1, SeqCst);
            }
            if answers.load(SeqCst) < 0 || to.write_all(&bytes[..length]).is_err() {
                break;
            }
        }
        let _ = to.shutdown(Shutdown::Both);
    };
    thread::scope(|scope| {
        scope.spawn(|| copy(host, &manager, true));
        copy(&manager, host, false);
    });
    Ok(())
}
