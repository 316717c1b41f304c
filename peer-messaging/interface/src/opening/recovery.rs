//! Steps around a recovery, for commands that do not stay online.

use std::time::{Duration, Instant};

use peer_messaging::conversation::ContactStanding;
use telegraph_proto::account::Username;
use telegraph_proto::verifier;
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::profile::Profile;

use crate::response::reach;

/// Time for which contacts are called, and the interval at which their answers are checked.
const CALLING_TIME: Duration = Duration::from_secs(3);
const INTERVAL: Duration = Duration::from_millis(50);

/// Returns `true` if the managers take any recovery code for this account. Unlike
/// [`Client::key_status`], this starts no delivery.
pub async fn has_weak_code(client: &Client) -> bool {
    let own = client.managers().account().await;
    own.is_ok_and(|it| verifier::admits(&it.sealed_by_recovery_code.0, it.credential_version, ""))
}

/// Returns the command that recovers an account in an empty profile. While the managers trust
/// several authorities, there is a line for each.
pub async fn recovery_command(client: &Client, username: Option<&Username>) -> String {
    let own = username.cloned().or_else(|| Profile::settings_of(client.directory())?.username);
    let name = own.map(|it| it.to_string()).unwrap_or_default();
    let (managers, fingerprints) = client.internal().way_back().await;
    let line = |it| {
        format!("telegraph recover {name} --new-key --manager '{managers}' --ca-fingerprint {it}")
    };
    Vec::from_iter(fingerprints.iter().map(line)).join("\n")
}

/// Goes online for a moment. A contact that an unknown key calls reads the key log at once.
pub async fn announce_new_key(client: &Client) -> Result<(), ClientError> {
    if client.options().hidden {
        return Ok(());
    }
    client.go_online(raft_core_net::everywhere(0), None).await?;
    let messenger = client.messenger().await?;
    let mut left = messenger.contacts().await.unwrap_or_default();
    left.retain(|it| it.standing == ContactStanding::Known && !it.is_self);
    let deadline = Instant::now() + client.managers().internal().distance().extend(CALLING_TIME);
    while !left.is_empty() && Instant::now() < deadline {
        tokio::time::sleep(INTERVAL).await;
        left.retain(|it| reach::path(&messenger, &it.with).is_none());
    }
    client.go_offline().await
}
