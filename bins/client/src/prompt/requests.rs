//! Requests that are to be reported. Any number of strangers gets one line in each interval.

use std::collections::{BTreeMap, HashSet};
use std::time::Duration;

use peer_messaging::conversation::Conversation;
use telegraph_interface::response::row::is_request;
use telegraph_proto::account::AccountId;
use tokio::time::Instant;

/// Minimum time between two reports.
const INTERVAL: Duration = Duration::from_secs(10);
/// Time for which a report waits for the name of a stranger, which only a manager can provide.
/// After that, it shows the account id.
const NAME_TIMEOUT: Duration = Duration::from_secs(5);

/// Strangers who wait for a decision. The quota of the store bounds their number.
#[derive(Debug, Default)]
pub(super) struct Requests {
    /// Whether strangers are accepted as soon as they have a name.
    accepts_all: bool,
    /// Time from which each can be reported, and their name or short id.
    unreported: BTreeMap<AccountId, (Instant, String)>,
    reported: HashSet<AccountId>,
    quiet_until: Option<Instant>,
}

impl Requests {
    pub(super) fn new(accepts_all: bool) -> Self {
        Self { accepts_all, ..Self::default() }
    }

    pub(super) fn update(&mut self, conversation: &Conversation) {
        let with = &conversation.with;
        if !is_request(conversation) {
            self.unreported.remove(&with.account_id);
        } else if !self.reported.contains(&with.account_id) {
            let is_ready = with.username.is_some() && !self.accepts_all;
            let due = Instant::now() + if is_ready { Duration::ZERO } else { NAME_TIMEOUT };
            self.unreported.insert(with.account_id, (due, with.to_string()));
        }
    }

    /// Returns the time of the next report.
    pub(super) fn due(&self) -> Option<Instant> {
        Some(self.unreported.values().map(|(due, _)| *due).min()?).max(self.quiet_until)
    }

    /// Returns the strangers to report now.
    pub(super) fn take(&mut self) -> Vec<String> {
        self.quiet_until = Some(Instant::now() + INTERVAL);
        self.reported.extend(self.unreported.keys());
        std::mem::take(&mut self.unreported).into_values().map(|(_, name)| name).collect()
    }
}
