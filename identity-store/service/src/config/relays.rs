//! Relays that a manager names to its clients. The manager itself carries no message.

use std::io;

pub use telegraph_circuit::RelayKey;
use telegraph_circuit::{DEFAULT_PORT, check_addresses};

/// Time for which a pass is valid, in milliseconds: relays work through a week without managers.
pub(crate) const PASS_LIFETIME_MS: u64 = 7 * 86_400_000;

/// Addresses and key of a cluster's relays. All managers need the same, in any order: clients find
/// each other by a hash of each address as it is written.
#[derive(Debug, Clone)]
pub struct Relays {
    pub(crate) addresses: Vec<String>,
    pub(crate) key: RelayKey,
}

impl Relays {
    /// Takes 1 to 64 addresses at which people reach the relays, with port 7443 unless another is
    /// given. Fails with [`io::ErrorKind::InvalidInput`] otherwise.
    pub fn new(mut addresses: Vec<String>, key: RelayKey) -> io::Result<Self> {
        let invalid = |why| io::Error::new(io::ErrorKind::InvalidInput, why);
        for address in &mut addresses {
            *address = raft_core_base::input::address(address, DEFAULT_PORT).to_ascii_lowercase();
            let checked = check_addresses(std::slice::from_ref(address));
            checked.map_err(|error| invalid(format!("{address:?}: {error}")))?;
        }
        addresses.sort_unstable();
        addresses.dedup();
        check_addresses(&addresses).map_err(|error| invalid(error.to_string()))?;
        Ok(Self { addresses, key })
    }
}
