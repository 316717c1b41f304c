//! The line of one account, and the calls that wait for its answer.

use raft_core_net::{Admitted, Caller};
use telegraph_proto::relay::Ring;
use tokio::net::TcpStream;
use tokio::sync::{mpsc, oneshot};
use tokio_rustls::server::TlsStream;

use crate::metrics::Refusal;

/// Connection of a client.
pub(crate) type Stream = Box<TlsStream<Admitted<TcpStream>>>;

#[derive(Debug, Default)]
pub(crate) struct Rings {
    line: Option<mpsc::Sender<Ring>>,
    /// Dropped to end the line, even while it waits for a client that does not read.
    keeps_line: Option<oneshot::Sender<()>>,
    waiting: Vec<Call>,
}

#[derive(Debug)]
struct Call {
    ring: Ring,
    from: Caller,
    /// Closed once the ring has lapsed.
    answer: oneshot::Sender<Stream>,
}

impl Rings {
    /// Ends the previous line. Returns the rings for a new one, and the signal for its own end.
    pub(crate) fn open_line(
        &mut self,
        max_rings: usize,
    ) -> (mpsc::Receiver<Ring>, oneshot::Receiver<()>) {
        let (line, rings) = mpsc::channel(max_rings);
        let (keeps_line, superseded) = oneshot::channel();
        (self.line, self.keeps_line) = (Some(line), Some(keeps_line));
        (rings, superseded)
    }

    /// Frees the memory of a line that has ended, unless another has taken its place.
    pub(crate) fn tidy(&mut self) {
        self.line.take_if(|line| line.is_closed());
    }

    /// Rings the line. The call counts until it is answered, or the result is dropped. `admit` runs
    /// only for a call that can ring, because it may displace a circuit.
    pub(crate) fn ring<T>(
        &mut self,
        ring: Ring,
        from: Caller,
        max_rings: usize,
        admit: impl FnOnce() -> Result<T, Refusal>,
    ) -> Result<(oneshot::Receiver<Stream>, T), Refusal> {
        self.tidy();
        let line = self.line.as_ref().ok_or(Refusal::AWAY)?;
        self.waiting.retain(|call| !call.answer.is_closed());
        let of_caller = self.waiting.iter().filter(|call| call.ring.caller_key == ring.caller_key);
        let of_network = self.waiting.iter().filter(|call| call.from.network == from.network);
        if self.waiting.len() >= max_rings
            || of_caller.count() >= max_rings.div_ceil(4)
            || (from.is_limited && of_network.count() >= max_rings.div_ceil(2))
        {
            return Err(Refusal::RINGS);
        }
        let room = line.try_reserve().map_err(|_| Refusal::RINGS)?;
        let admitted = admit()?;
        room.send(ring.clone());
        let (answer, answered) = oneshot::channel();
        self.waiting.push(Call { ring, from, answer });
        Ok((answered, admitted))
    }

    /// Hands a connection to the call with this ticket. Returns it if no such call waits.
    pub(crate) fn answer(&mut self, ticket: u64, stream: Stream) -> Result<(), Stream> {
        match self.waiting.iter().position(|call| call.ring.ticket == ticket) {
            Some(index) => self.waiting.swap_remove(index).answer.send(stream),
            None => Err(stream),
        }
    }
}

#[cfg(test)]
mod tests {
    use raft_core_net::Limits;

    use super::*;

    #[test]
    fn a_caller_gets_a_quarter_of_the_rings_and_a_network_half() {
        let (mut rings, mut calls) = (Rings::default(), Vec::new());
        let (mut line, _) = rings.open_line(16);
        let mut ring = |caller: u8, network: u8| {
            let from = Limits::of(1).caller([10, 0, network, caller].into());
            let call =
                rings.ring(Ring { caller_key: vec![caller], ..Ring::default() }, from, 16, || {
                    Ok(())
                });
            assert_eq!(line.try_recv().is_ok(), call.is_ok());
            call.ok()
        };
        for (caller, network, all) in
            [(1, 1, 4), (2, 1, 8), (3, 1, 8), (4, 2, 12), (5, 3, 16), (6, 4, 16)]
        {
            calls.extend((0..20).filter_map(|_| ring(caller, network)));
            assert_eq!(calls.len(), all, "caller {caller}");
        }
        calls.pop();
        assert!(ring(6, 4).is_some());
    }
}
