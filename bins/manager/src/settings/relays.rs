//! The relays that the settings name.

use raft_core_ops::internal::exit::WrongSettings;
use telegraph_service::internal::operator::particulars::MANAGER;
use telegraph_service::relays::{RelayKey, Relays};

use crate::settings::Settings;

/// Name of the relays' key among the certificate files.
pub(crate) const KEY_FILE: &str = "relay.key";

impl Settings {
    /// Returns the relays with their key; `None` if none is named, also by an empty variable.
    pub(crate) fn read_relays(&self) -> Result<Option<Relays>, WrongSettings> {
        let mut addresses = self.relays.clone();
        addresses.retain(|address| !address.trim().is_empty());
        if addresses.is_empty() {
            return Ok(None);
        }
        let wrong = |flag: &str, error: std::io::Error| WrongSettings(format!("{flag}: {error}"));
        let beside = || self.node.files(MANAGER.program).key.with_file_name(KEY_FILE);
        let key = RelayKey::read(&self.relay_key.clone().unwrap_or_else(beside));
        let key = key.map_err(|error| wrong("relay-key", error))?;
        Ok(Some(Relays::new(addresses, key).map_err(|error| wrong("relay", error))?))
    }
}
