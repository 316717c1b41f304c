//! The relays of a running manager.

use crate::config::relays::Relays;
use crate::server::Manager;

impl Manager {
    /// Names these relays to clients from now on, in place of any others. This is neither stored
    /// nor replicated: call it on every manager, right after each start.
    pub fn set_relays(&self, relays: Relays) {
        self.edge.api.relays.send_replace(Some(relays));
    }
}
