//! Configuration of a messenger.

pub(crate) mod clock;

use std::net::SocketAddr;
use std::time::Duration;

use crate::config::clock::Clock;
use crate::store::people::stranger::MessageQuota;

/// Settings of a messenger. The defaults suit a single person.
#[derive(Debug, Clone)]
pub struct MessengerConfig {
    /// Address to listen at. Port 0 selects any free port. `[::]` also accepts IPv4 callers.
    pub listen: SocketAddr,
    /// Upper bound of the first pause before the timer retries a recipient that was not reached.
    /// Each pause is random, between zero and a bound that doubles after every failure.
    pub first_retry: Duration,
    /// Highest upper bound of a pause.
    pub max_retry: Duration,
    /// Time limit for connecting to one address, including the handshake: two round trips.
    pub connect_timeout: Duration,
    /// Time limit for one call. On a narrow line, a call carries fewer messages.
    pub call_timeout: Duration,
    /// Time for which a connection stays open after its last use.
    pub keep_connection: Duration,
    /// Maximum number of known recipients that are contacted at the same time; others wait.
    /// Strangers have a separate quota of a quarter of this number, because their addresses may be
    /// unreachable.
    pub concurrent_recipients: usize,
    /// Maximum number of messages waiting for one recipient.
    pub outbox_per_recipient: u64,
    /// Maximum number of waiting messages in total.
    pub outbox: u64,
    /// Maximum number of messages from one known sender that are stored here and were not shown
    /// yet.
    pub unread_per_sender: u64,
    /// Quota for the messages of one stranger, shown or not, until they are answered or accepted.
    pub quota_per_stranger: MessageQuota,
    /// Quota for the messages of all strangers together. Strangers from one network can use a
    /// quarter of what other networks leave free.
    pub quota_of_strangers: MessageQuota,
    /// Maximum number of simultaneous incoming connections, capped at a quarter of the files that
    /// this process may open. Half of them are reserved for known callers. Of the other half, one
    /// IPv4 address can use a quarter and one network half. If no slot is free, the connection that
    /// was idle for longest is closed, among those from the network and address with the most
    /// connections.
    pub connections: usize,
    /// Time limit for a caller to prove a key. That takes one round trip, so the default of 5 s
    /// allows for 2 s.
    pub handshake_timeout: Duration,
    /// Whether to accept every stranger as soon as the directory confirms their account. For bots.
    pub accept_all: bool,
    /// Whether to listen nowhere and announce nothing. Messages then arrive only over connections
    /// that this messenger opens to the users it sends something to.
    pub hidden: bool,
    /// Whether read receipts are sent, and those of others are taken.
    pub read_receipts: bool,
    /// Whether typing is reported, and that of others is taken.
    pub typing: bool,
    /// Clock for displayed times and for disappearing messages.
    pub clock: Clock,
}

impl Default for MessengerConfig {
    fn default() -> Self {
        Self {
            listen: raft_core_net::everywhere(0),
            first_retry: Duration::from_millis(500),
            max_retry: Duration::from_secs(300),
            connect_timeout: Duration::from_secs(5),
            call_timeout: Duration::from_secs(15),
            keep_connection: Duration::from_secs(60),
            concurrent_recipients: 32,
            outbox_per_recipient: 10_000,
            outbox: 100_000,
            unread_per_sender: 100_000,
            quota_per_stranger: MessageQuota { messages: 3, bytes: 16 << 10 },
            quota_of_strangers: MessageQuota { messages: 1_000, bytes: 4 << 20 },
            connections: 256,
            handshake_timeout: Duration::from_secs(5),
            accept_all: false,
            hidden: false,
            read_receipts: true,
            typing: true,
            clock: Clock::default(),
        }
    }
}

impl MessengerConfig {
    /// Checks the settings. Fails with the name of the first invalid setting and the problem.
    pub fn validate(&self) -> Result<(), String> {
        let counts = [
            ("concurrent_recipients", self.concurrent_recipients),
            ("connections", self.connections),
        ];
        for (name, count) in counts {
            if count == 0 || count > 1 << 16 {
                return Err(format!("{name} is {count}, but must be 1 to 65,536"));
            }
        }
        let times = [
            ("first_retry", self.first_retry),
            ("connect_timeout", self.connect_timeout),
            ("call_timeout", self.call_timeout),
            ("handshake_timeout", self.handshake_timeout),
        ];
        if let Some((name, _)) = times.iter().find(|(_, time)| time.is_zero()) {
            return Err(format!("{name} must be greater than zero"));
        }
        if self.max_retry < self.first_retry {
            return Err("max_retry must not be shorter than first_retry".into());
        }
        Ok(())
    }
}
