//! Unregistered senders who know a user's address and send messages.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use peer_messaging::{AccountKey, Contact, Messenger, MessengerConfig, Store};
use telegraph_benches::Town;
use telegraph_proto::account::{AccountId, DeviceId, Username};
use tokio::io::copy_bidirectional;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::https::dial;
use crate::person::Whereabouts;

/// Number of prepared messages per stranger: enough to send without a break, and little to store.
const READY: u64 = 500;
/// Length of a text: three of them fill the quota of a stranger.
const TEXT_BYTES: usize = 5000;
/// Pause before the next attempt if the queue is full.
const PAUSE: Duration = Duration::from_millis(20);

/// A sender with an unregistered key and a separate store.
pub(crate) struct Stranger {
    messenger: Messenger,
    to: Username,
    /// Relay that gives the stranger a separate address.
    _relay: JoinSet<()>,
}

impl Stranger {
    pub(crate) async fn appear(
        from: Ipv4Addr,
        to: &Whereabouts,
        cluster_id: [u8; 16],
        files: &Path,
    ) -> anyhow::Result<Stranger> {
        let mut relays = JoinSet::new();
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let relay_address = listener.local_addr()?;
        relays.spawn(relay(listener, from, to.address));
        let directory = Town::default();
        directory.add(Contact {
            account_id: AccountId::of(&to.public_key),
            username: to.name.clone(),
            public_key: to.public_key,
            addresses: vec![relay_address],
            // The highest number takes precedence over the address in the recipient's own replies,
            // so that the connection keeps going through the relay.
            address_sequence: u64::MAX,
            is_online: true,
        });
        let config = MessengerConfig {
            listen: (Ipv4Addr::LOCALHOST, 0).into(),
            outbox_per_recipient: READY,
            ..MessengerConfig::default()
        };
        let store = Store::open(files, [5; 32])?;
        let (key, device) = (AccountKey::generate()?, DeviceId::new([4; 16]));
        let bound = Messenger::bind(config, store, key, device, Arc::new(directory), cluster_id);
        Ok(Stranger { messenger: bound.await?, to: to.name.clone(), _relay: relays })
    }

    /// Sends long messages as fast as they are accepted, without end.
    pub(crate) async fn write(&self) {
        loop {
            if self.messenger.compose(&self.to, "x".repeat(TEXT_BYTES).into()).await.is_err() {
                sleep(PAUSE).await;
            }
        }
    }

    pub(crate) async fn leave(&self) {
        self.messenger.halt().await;
    }
}

/// Forwards every connection from another local address.
async fn relay(listener: TcpListener, from: Ipv4Addr, to: SocketAddr) {
    let mut open = JoinSet::new();
    while let Ok((mut near, _)) = listener.accept().await {
        while open.try_join_next().is_some() {}
        open.spawn(async move {
            let Ok(mut far) = dial(from, to).await else { return };
            let _ = copy_bidirectional(&mut near, &mut far).await;
        });
    }
}
