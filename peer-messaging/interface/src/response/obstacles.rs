//! Warnings about this machine's clock and network, the session, and the managers' service.

use peer_messaging::Messenger;
use peer_messaging::reach::Proxy;
use telegraph_sdk::client::Client;
use telegraph_sdk::session::SessionState;

use crate::response::reach::proxy_note;
use crate::text::ending::with_reason;
use crate::text::event_text::describe;
use crate::text::language::{Phrase, phrase};

const DAY_MS: u64 = 86_400_000;

/// Returns the warnings about a doubted clock, and about a proxy that may be in the way.
pub fn of_machine(messenger: &Messenger) -> Vec<Phrase> {
    let is_relay_down = messenger.homes().iter().any(|it| it.problem.is_some());
    let proxy = proxy_note().filter(|_| is_relay_down).map(|proxy| phrase!("relay-proxy", proxy));
    let proxy = Proxy::check_password().err().map(|_| phrase!("error-proxy-password")).or(proxy);
    messenger.clock_jump_ms().map(of_clock).into_iter().chain(proxy).collect()
}

/// Returns the warning while a running client is not online for others.
pub(crate) async fn of_presence(client: &Client) -> Option<Phrase> {
    client.internal().presence_problem().await.map(|it| describe(&it).1)
}

pub(crate) fn of_clock(jump_ms: i64) -> Phrase {
    let count = (jump_ms.unsigned_abs() + DAY_MS / 2) / DAY_MS;
    phrase!("clock-jump", count, ahead = jump_ms > 0)
}

pub(crate) fn of_session(state: &SessionState) -> Option<Phrase> {
    match state {
        SessionState::None => Some(phrase!("session-missing")),
        SessionState::Over { why, reason } => {
            Some(with_reason(phrase!("session-over", why), *reason))
        }
        SessionState::Live { .. } | SessionState::Unconfirmed { .. } => None,
    }
}
