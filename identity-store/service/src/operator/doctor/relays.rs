//! Checks of the relays.

use futures_util::future::join_all;
use raft_core_ops::internal::doctor::finding::Finding::{self, Doubtful, Fine, Wrong};
use telegraph_circuit::{Access, Client, Error, Pass, RelayKey};
use telegraph_proto::account::DeviceId;

use crate::clock;
use crate::config::relays::Relays;

/// Lifetime of the doctor's own pass, in milliseconds: short enough to reveal a wrong date.
const LIFETIME_MS: u64 = 86_400_000;

/// Shows a pass to each relay, as a client would.
pub async fn examine(relays: &Relays) -> Vec<(String, Finding)> {
    let checks = relays.addresses.iter().map(|address| check(address, &relays.key));
    join_all(checks).await.into_iter().map(|finding| ("relay".to_owned(), finding)).collect()
}

async fn check(address: &str, key: &RelayKey) -> Finding {
    match call(address, key).await {
        Ok(()) | Err(Error::Away) => Fine(format!("{address} accepts this manager's passes")),
        Err(Error::WrongKey | Error::BadPass) => Wrong(format!(
            "{address} has another key: give all relays and managers the same relay.key"
        )),
        Err(Error::Expired) => {
            Wrong(format!("{address} is more than a day ahead of this machine: set the clocks"))
        }
        // Only people need to reach it.
        Err(Error::Unreachable(error)) => Doubtful(format!(
            "no relay answers at {address} from here ({error}): start `telegraph-relay serve` \
             there, and open its TCP port"
        )),
        Err(error) => Doubtful(format!("{address}: {error}")),
    }
}

/// Calls the account of the relays' own key, which has no line.
async fn call(address: &str, key: &RelayKey) -> Result<(), Error> {
    let own = key.public_key().account_id();
    let pass = Pass::new(own, DeviceId::new([0; 16]), 0, clock::unix_ms() + LIFETIME_MS);
    let access = Access::new(vec![address.into()], key.public_key().as_bytes(), key.issue(&pass))?;
    Client::new(&key.identity()?, access)?.call(&own).await.map(drop)
}
