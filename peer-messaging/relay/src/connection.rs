//! One connection, from its handshake to its purpose.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use raft_core_net::Admitted;
use telegraph_circuit::{Pass, frame};
use telegraph_proto::account::PublicKey;
use telegraph_proto::relay::hello::Purpose;
use telegraph_proto::relay::{Hello, Verdict};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;

use crate::accounts::Login;
use crate::metrics::Refusal;
use crate::rings::Stream;
use crate::state::State;
use crate::{circuit, line};

/// Time for a stranger to show a pass: two round trips of 2 s.
const HELLO_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) async fn serve(
    state: Arc<State>,
    tls: TlsAcceptor,
    stream: Admitted<TcpStream>,
    from: IpAddr,
) {
    // Boxed, like a call below, so that an idle line does not keep its memory.
    let greeted = timeout(HELLO_TIMEOUT, Box::pin(greet(tls, stream))).await;
    let Ok(Some((mut stream, key, hello))) = greeted else {
        return state.metrics.refused.one(Refusal::NO_HELLO.0);
    };
    let (login, valid_for) = match check_pass(&state, &key, &hello.pass) {
        Ok(checked) => checked,
        Err(refusal) => return refuse(&state, stream, refusal).await,
    };
    let account = &login.account;
    let serving = async {
        let served = match hello.purpose {
            Some(Purpose::Line(_)) => line::serve(&state, &mut stream, account, from).await,
            Some(Purpose::Call(callee)) => {
                Box::pin(circuit::call(&state, &mut stream, account, &key, from, &callee)).await
            }
            Some(Purpose::Answer(ticket)) => {
                let Err(unwanted) = account.rings().answer(ticket, stream) else { return };
                stream = unwanted;
                Err(Refusal::AWAY)
            }
            None => Err(Refusal::UNSUPPORTED),
        };
        if let Err(refusal) = served {
            refuse(&state, stream, refusal).await;
        }
    };
    // A client whose pass has ended learns the reason when it connects again.
    login.replaced.run_until_cancelled(timeout(valid_for, Box::pin(serving))).await;
    account.rings().tidy();
}

async fn greet(
    tls: TlsAcceptor,
    stream: Admitted<TcpStream>,
) -> Option<(Stream, PublicKey, Hello)> {
    let mut stream = Box::new(tls.accept(stream).await.ok()?);
    let key = telegraph_circuit::tls::caller(stream.get_ref().1)?;
    let hello = frame::read(&mut stream).await.ok()?;
    Some((stream, key, hello))
}

/// Returns the login of a valid pass, and the time until it expires.
fn check_pass(state: &State, key: &PublicKey, pass: &[u8]) -> Result<(Login, Duration), Refusal> {
    let pass = Pass::verify(pass, &state.key.public_key()).ok();
    let pass = pass.filter(|pass| pass.account_id == key.account_id()).ok_or(Refusal::BAD_PASS)?;
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let left = Duration::from_millis(pass.expires_unix_ms).checked_sub(now);
    let left = left.ok_or(Refusal::EXPIRED)?;
    Ok((state.accounts().enter(&pass, &state.config)?, left))
}

async fn refuse(state: &State, mut stream: Stream, Refusal(reason, outcome): Refusal) {
    state.metrics.refused.one(reason);
    // The connection is closed either way.
    let _ = frame::write(&mut stream, &Verdict { outcome: outcome.into() }).await;
}
