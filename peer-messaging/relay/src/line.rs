//! A line: rings and pings to a client, and its replies to the pings.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use telegraph_circuit::frame::{self, PING_INTERVAL};
use telegraph_proto::relay::notice::Kind;
use telegraph_proto::relay::{Notice, Outcome, Ping, Ring, Verdict};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::mpsc;
use tokio::time::{Instant, interval_at, sleep, timeout};

use crate::accounts::Account;
use crate::metrics::Refusal;
use crate::rings::Stream;
use crate::state::State;

/// Silence after which a line is closed: two pings without a reply.
const SILENCE: Duration = Duration::from_secs(60);
/// Pause after each frame from a client, so that a flood of them costs nothing.
const READ_PAUSE: Duration = Duration::from_millis(500);

/// Serves a line until it fails, or the account opens another.
pub(crate) async fn serve(
    state: &State,
    stream: &mut Stream,
    account: &Account,
    from: IpAddr,
) -> Result<(), Refusal> {
    stream.get_mut().0.move_to(state.lines.admit(from).map_err(|_| Refusal::FULL)?);
    let (rings, superseded) = account.rings().open_line(state.config.max_rings);
    let (reader, writer) = tokio::io::split(stream);
    tokio::select! {
        _ = notify(writer, rings) => {}
        _ = hear(state, reader) => {}
        _ = superseded => {}
    }
    Ok(())
}

async fn notify(
    mut to: impl AsyncWrite + Unpin,
    mut rings: mpsc::Receiver<Ring>,
) -> io::Result<()> {
    let mut pings = interval_at(Instant::now() + PING_INTERVAL, PING_INTERVAL);
    frame::write(&mut to, &Verdict { outcome: Outcome::Accepted.into() }).await?;
    loop {
        let kind = tokio::select! {
            _ = pings.tick() => Kind::Ping(Ping {}),
            Some(ring) = rings.recv() => Kind::Ring(ring),
        };
        frame::write(&mut to, &Notice { kind: Some(kind) }).await?;
    }
}

async fn hear(state: &State, mut from: impl AsyncRead + Unpin) -> io::Result<()> {
    while let Ok(reply) = timeout(SILENCE, frame::read::<Ping>(&mut from)).await {
        reply?;
        sleep(READ_PAUSE).await;
    }
    state.metrics.silent.one("line");
    Ok(())
}
