//! One direction of a connection, with its data in transit.

use std::collections::VecDeque;
use std::io;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

use bytes::{Buf as _, Bytes};
use tokio::io::ReadBuf;
use tokio::time::Instant;

use crate::testing::network::rules::{Flow, HostId, Rules};

/// Maximum amount of data in transit, in bytes, as in the buffers of two systems. Writers wait for
/// room.
const WINDOW_BYTES: usize = 256 << 10;

/// Maximum size of a packet, in bytes, which is delayed or lost as a whole. Large, so that few are
/// needed.
const SEGMENT_BYTES: usize = 16 << 10;

/// Data in transit from one host to another.
///
/// Invariants:
/// - packets arrive in the order in which they were sent, regardless of their delays;
/// - nothing arrives while the link is cut, not even the end of the stream.
pub(super) struct Pipe {
    from: HostId,
    to: HostId,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Packets with their times of arrival. An empty packet is the end of the stream.
    packets: VecDeque<(Instant, Bytes)>,
    bytes: usize,
    ended: bool,
    unread: bool,
    broken: bool,
    reader: Option<Waker>,
    writer: Option<Waker>,
}

/// Result of a read.
pub(super) enum Read {
    /// Data was read, or the stream has ended.
    Done,
    /// The next data arrives at this time.
    Later(Instant),
    /// The reader will be woken.
    Woken,
}

impl Pipe {
    /// Creates an empty pipe.
    pub(super) fn new(from: HostId, to: HostId) -> Pipe {
        Pipe { from, to, state: Mutex::default() }
    }

    /// Reads the data that has arrived.
    pub(super) fn read(
        &self,
        rules: &Rules,
        context: &Context<'_>,
        to: &mut ReadBuf<'_>,
    ) -> io::Result<Read> {
        let mut state = self.lock();
        if state.broken {
            return Err(io::ErrorKind::ConnectionReset.into());
        }
        // Registered before the rules are checked, so that no change of them is missed.
        state.reader = Some(context.waker().clone());
        if !rules.passes(self.from, self.to) {
            return Ok(Read::Woken);
        }
        let now = Instant::now();
        let before = to.filled().len();
        while to.remaining() > 0 {
            let Some((due, packet)) = state.packets.front_mut() else { break };
            if *due > now {
                let due = *due;
                return Ok(if to.filled().len() > before { Read::Done } else { Read::Later(due) });
            }
            if packet.is_empty() {
                // The end stays in the queue, so that later reads find it again.
                return Ok(Read::Done);
            }
            let taken = packet.len().min(to.remaining());
            to.put_slice(&packet[..taken]);
            packet.advance(taken);
            if packet.is_empty() {
                state.packets.pop_front();
            }
            state.bytes -= taken;
            wake(&mut state.writer);
        }
        let read = to.filled().len() > before || to.capacity() == before;
        Ok(if read { Read::Done } else { Read::Woken })
    }

    /// Sends as much as there is room for.
    pub(super) fn write(
        &self,
        rules: &Rules,
        context: &Context<'_>,
        from: &[u8],
    ) -> Poll<io::Result<usize>> {
        let mut state = self.lock();
        if state.broken {
            return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
        }
        let refused = state.unread && rules.passes(self.to, self.from);
        if state.ended || refused {
            return Poll::Ready(Err(io::ErrorKind::BrokenPipe.into()));
        }
        let room = WINDOW_BYTES.saturating_sub(state.bytes).min(SEGMENT_BYTES).min(from.len());
        if room == 0 && !from.is_empty() {
            state.writer = Some(context.waker().clone());
            return Poll::Pending;
        }
        if room > 0 {
            state.send(
                rules.arrival(self.from, self.to, room),
                Bytes::copy_from_slice(&from[..room]),
            );
        }
        Poll::Ready(Ok(room))
    }

    /// Sends the end of the stream.
    pub(super) fn end(&self, rules: &Rules) {
        let mut state = self.lock();
        if !state.ended {
            state.ended = true;
            state.send(rules.arrival(self.from, self.to, 0), Bytes::new());
        }
    }

    /// Marks the pipe as no longer read.
    pub(super) fn abandon(&self) {
        let mut state = self.lock();
        state.unread = true;
        wake(&mut state.writer);
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Flow for Pipe {
    fn ends(&self) -> (HostId, HostId) {
        (self.from, self.to)
    }

    fn wake(&self) {
        let mut state = self.lock();
        wake(&mut state.reader);
        wake(&mut state.writer);
    }

    fn reset(&self) {
        self.lock().broken = true;
        self.wake();
    }
}

impl State {
    fn send(&mut self, arrival: Instant, packet: Bytes) {
        let last = self.packets.back().map(|(due, _)| *due);
        let due = last.map_or(arrival, |last| last.max(arrival));
        assert!(last.is_none_or(|last| last <= due), "packets arrive in order");
        self.bytes += packet.len();
        self.packets.push_back((due, packet));
        wake(&mut self.reader);
    }
}

fn wake(waker: &mut Option<Waker>) {
    if let Some(waker) = waker.take() {
        waker.wake();
    }
}
