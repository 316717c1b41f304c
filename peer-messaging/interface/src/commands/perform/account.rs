//! Requests that the managers answer.

use telegraph_proto::account::Username;
use telegraph_proto::rest::{self, Secret};
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::password::Password;

use crate::response::Response;
use crate::response::row::{DeviceRow, PeerRow, SessionRow};
use crate::text::escape::on_one_line;
use crate::text::language::phrase;

pub(super) async fn peers(client: &Client) -> Result<Response, ClientError> {
    let own = client.whoami().await?.account_id;
    let peers = client.peers().await?.into_iter();
    Ok(Response::Peers {
        peers: peers.map(|peer| PeerRow::from_peer(own.as_deref(), peer)).collect(),
    })
}

pub(super) async fn seen(client: &Client, who: &Username) -> Result<Response, ClientError> {
    let user = client.managers().user(who).await?;
    Ok(Response::from(match (user.status, user.last_seen) {
        (rest::Status::Online, _) => phrase!("seen-now", who),
        (_, Some(when)) => phrase!("seen-at", who, when = on_one_line(&when)),
        (_, None) => phrase!("seen-never", who),
    }))
}

pub(super) async fn sessions(client: &Client) -> Result<Response, ClientError> {
    Ok(Response::Sessions {
        sessions: client.sessions().await?.into_iter().map(SessionRow::from).collect(),
    })
}

pub(super) async fn devices(client: &Client) -> Result<Response, ClientError> {
    let own = client.whoami().await?.device_id;
    let row = |rest::Device { device_id, name, added_unix_ms }| DeviceRow {
        current: device_id == own,
        device_id,
        name,
        added_unix_ms,
    };
    Ok(Response::Devices {
        devices: client.managers().account().await?.devices.into_iter().map(row).collect(),
    })
}

pub(super) async fn revoke_others(client: &Client) -> Result<Response, ClientError> {
    client.managers().revoke_others().await?;
    Ok(phrase!("others-revoked").into())
}

pub(super) async fn change_password(
    client: &Client,
    old: Secret,
    new: Secret,
) -> Result<Response, ClientError> {
    client.change_password(&Password::new(&old.0)?, &Password::new(&new.0)?).await?;
    Ok(phrase!("password-changed").into())
}

pub(super) async fn delete(client: &Client, password: Secret) -> Result<Response, ClientError> {
    client.delete_account(&Password::new(&password.0)?).await?;
    Ok(phrase!("account-deleted").into())
}
