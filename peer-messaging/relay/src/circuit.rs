//! A call, and the circuit that it becomes.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use telegraph_circuit::frame::{self, RING_TIMEOUT};
use telegraph_proto::account::{AccountId, PublicKey};
use telegraph_proto::relay::{Outcome, Ring, Verdict};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, split};
use tokio::sync::Notify;
use tokio::time::timeout;

use crate::accounts::Account;
use crate::metrics::Refusal;
use crate::rings::Stream;
use crate::state::State;

/// Silence after which a circuit is closed: four missed pings of the messengers within it.
const SILENCE: Duration = Duration::from_secs(90);
/// Bytes that are copied in one turn: one record of TLS.
const TURN_BYTES: usize = 16 << 10;

/// Rings the callee, and serves the circuit to its end. It counts only for the caller, so that
/// being called uses up no share of circuits.
pub(crate) async fn call(
    state: &State,
    stream: &mut Stream,
    caller: &Account,
    caller_key: &PublicKey,
    from: IpAddr,
    callee_id: &[u8],
) -> Result<(), Refusal> {
    let callee_id = AccountId::from_slice(callee_id).map_err(|_| Refusal::UNSUPPORTED)?;
    let _share = caller.circuits.try_acquire().map_err(|_| Refusal::ACCOUNT_CIRCUITS)?;
    let callee = state.accounts().get(&callee_id).ok_or(Refusal::AWAY)?;
    let admit = || match caller.calls.try_take() {
        true => state.circuits.admit(from).map(Arc::new).map_err(|_| Refusal::FULL),
        false => Err(Refusal::ACCOUNT_CALLS),
    };
    let from = state.circuits.limits().caller(from);
    let ring = Ring {
        ticket: getrandom::u64().map_err(|_| Refusal::FULL)?,
        caller_key: caller_key.as_bytes().to_vec(),
        network: state.key.pseudonym(&callee_id, &from.network.to_string()),
    };
    // A caller who hangs up keeps the ring, and so cannot ring faster than the callee answers.
    let (answered, slot) =
        callee.account.rings().ring(ring, from, state.config.max_rings, admit)?;
    stream.get_mut().0.move_to(Arc::clone(&slot));
    let Ok(Ok(mut answer)) = timeout(RING_TIMEOUT, answered).await else {
        return Err(Refusal::AWAY);
    };
    answer.get_mut().0.move_to(slot);
    state.metrics.circuits.one();
    let ((from_caller, to_caller), (from_callee, to_callee)) = (split(stream), split(answer));
    let moved = Notify::new();
    let forth = copy(state, caller, from_caller, to_callee, &moved);
    let back = copy(state, &callee.account, from_callee, to_caller, &moved);
    let silence = async { while timeout(SILENCE, moved.notified()).await.is_ok() {} };
    tokio::select! {
        // A callee who never closes must not keep the caller's share.
        _ = forth => {}
        Err(_) = back => {}
        () = callee.replaced.cancelled() => {}
        () = silence => state.metrics.silent.one("circuit"),
    }
    Ok(())
}

/// Opens one direction, and copies it at its sender's pace.
async fn copy(
    state: &State,
    sender: &Account,
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    moved: &Notify,
) -> io::Result<()> {
    frame::write(&mut to, &Verdict { outcome: Outcome::Accepted.into() }).await?;
    let mut bytes = Vec::with_capacity(TURN_BYTES);
    while from.read_buf(&mut bytes).await? > 0 {
        moved.notify_one();
        #[cfg(feature = "testing")]
        if state.interceptor().as_mut().is_some_and(|passes| !passes(&mut bytes)) {
            return Err(io::ErrorKind::ConnectionAborted.into());
        }
        let (by_account, by_total) = sender.pace.take(&state.pace, bytes.len()).await;
        state.metrics.delayed.add("account", by_account.into());
        state.metrics.delayed.add("total", by_total.into());
        state.metrics.bytes.add(bytes.len() as u64);
        to.write_all(&bytes).await?;
        to.flush().await?;
        bytes.clear();
    }
    to.shutdown().await
}
