//! Events that a client reports to the program that runs it, besides messages.

pub mod keys;

use std::net::SocketAddr;

use telegraph_proto::account::Username;
use telegraph_proto::rest::EndReason;
use tokio::sync::broadcast;

use crate::event::keys::KeyWarning;

/// Number of events kept for a slow listener. Events are rare; a listener that falls behind loses
/// the oldest.
const CAPACITY: usize = 64;

/// Event between this client and the managers.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum ClientEvent {
    /// The session is over. Messages to and from contacts with known addresses still work until the
    /// next login, unless the session was replaced.
    SessionEnded {
        /// Reason, as text for the user.
        why: String,
        /// The same as a value.
        reason: EndReason,
        /// True when the user logged in on another device. This client has then gone offline, so
        /// that messages go to that device.
        replaced: bool,
    },
    /// A user was looked up for the first time, and fewer managers than required could be asked for
    /// their key, or have signed it. Those that were asked agree.
    FewCompared {
        /// User that was looked up.
        username: Username,
        /// Number of managers that were asked.
        compared: usize,
        /// Number of managers that should have been asked.
        wanted: usize,
    },
    /// No manager can be reached, or none has a leader, so others see this user as offline.
    /// Messages to and from contacts with known addresses still work.
    ManagersAway {
        /// Reason, as text for the user.
        why: String,
    },
    /// A manager can be reached again.
    ManagersBack,
    /// The managers were restored from a backup since this profile last reached them.
    ManagersRestored,
    /// A restore has brought back a former password or recovery code. The user should repeat the
    /// change.
    SecretsRestored,
    /// Other users cannot learn this client's address: the managers refuse the announcement, or the
    /// profile cannot be written. The client tries again.
    NotAnnounced {
        /// Reason, as text for the user.
        why: String,
    },
    /// This machine has no address yet at which others could reach this client. The client keeps
    /// looking for one, and reports it with [`ClientEvent::AddressChanged`].
    NoAddress,
    /// This machine's address has changed, and the client now announces the new one.
    AddressChanged {
        /// Address at which others reach this client from now on.
        address: SocketAddr,
    },
    /// The managers had an address at which no client answers, left by another program with this
    /// profile. This client has announced its own address again.
    AddressRestored {
        /// Address at which others reach this client.
        address: SocketAddr,
        /// Abandoned address that the managers had named.
        abandoned: SocketAddr,
    },
    /// Another program runs with this profile: a copy of its directory, or a machine that was
    /// cloned or restored from a backup. Messages from others go to the program that started last.
    SecondProgram {
        /// Address of the other program, if known.
        address: Option<SocketAddr>,
        /// True when the other program started last.
        is_newer: bool,
    },
    /// A manager has named further authorities, which are trusted from now on. The operator should
    /// confirm them: the word of one manager is enough for this.
    #[non_exhaustive]
    AuthorityAdded {
        /// SHA-256 of each certificate, in hexadecimal.
        fingerprints: Vec<String>,
    },
    /// A finding about keys. [`crate::Client::key_status`] lists what still holds.
    KeyWarning(KeyWarning),
}

/// Sending side of the event channel.
#[derive(Debug, Clone)]
pub(crate) struct EventSender(broadcast::Sender<ClientEvent>);

impl EventSender {
    pub(crate) fn new() -> Self {
        Self(broadcast::Sender::new(CAPACITY))
    }

    /// Sends an event. An event without a listener is dropped, which is not an error.
    pub(crate) fn send(&self, event: ClientEvent) {
        let _ = self.0.send(event);
    }

    pub(crate) fn subscribe(&self) -> broadcast::Receiver<ClientEvent> {
        self.0.subscribe()
    }
}
