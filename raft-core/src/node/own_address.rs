//! Check whether this node is reachable at its configured address.
//!
//! A member list may name an IPv6 address for a node that listens on IPv4 only, a wrong port, or a
//! name that resolves to another host. Such a list looks valid; the other members only notice that
//! the node does not answer.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use crate::transport::Transport;

/// Interval between attempts, and timeout of each. A name may take a moment to resolve after a
/// start. The node calls its own host, and only a warning depends on the result.
const INTERVAL: Duration = Duration::from_secs(1);

/// Failed attempts before the warning.
const TRIES: u32 = 5;

/// Connects to this node's own address until it succeeds once, and warns if it keeps failing.
pub(crate) async fn try_own_address(
    transport: Arc<dyn Transport>,
    address: String,
    listening_at: SocketAddr,
) {
    let warn = |why: &str| {
        tracing::warn!(
            address,
            %listening_at,
            why,
            "this node cannot reach itself at its advertised address; check the member list and \
             the firewall"
        );
    };
    try_until_reached(&*transport, &address, warn).await;
}

async fn try_until_reached(transport: &dyn Transport, address: &str, warn: impl Fn(&str)) {
    let mut tries = 0_u32;
    loop {
        let why = match timeout(INTERVAL, transport.connect(address)).await {
            Ok(Ok(_)) => return,
            Ok(Err(error)) => error.to_string(),
            Err(_) => "no answer".to_owned(),
        };
        tries = tries.saturating_add(1);
        if tries == TRIES {
            warn(&why);
        }
        sleep(INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use tokio::net::TcpListener;

    use super::*;
    use crate::transport::Tcp;

    #[tokio::test]
    async fn an_address_at_which_nobody_listens_is_told_and_a_right_one_is_not() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        try_until_reached(&Tcp, &address, |why| panic!("{why}")).await;
        drop(listener);
        // From here on only the attempts take time.
        tokio::time::pause();
        let told = Mutex::new(Vec::new());
        let tries = try_until_reached(&Tcp, &address, |why| told.lock().unwrap().push(why.into()));
        let _ = timeout(INTERVAL * TRIES * 3, tries).await;
        let told: Vec<String> = told.into_inner().unwrap();
        assert_eq!(told.len(), 1, "{told:?}");
    }
}
