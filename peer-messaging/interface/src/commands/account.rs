//! Commands about the account, and others that the managers answer.

use clap::Args;
use peer_messaging::RecoveryCode;
use telegraph_proto::account::Username;
use telegraph_proto::rest::{self, Secret};
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::password::Password;

use crate::commands::entry::{Queue, entries};
use crate::output::list;
use crate::response::row::{DeviceRow, PeerRow, SessionRow};
use crate::text::escape::{for_terminal, on_one_line};
use crate::text::language::{Phrase, phrase, t};
use crate::text::time::date_and_clock;

entries!(
    /// Sets the name that your contacts see beside your username.
    #[derive(Args)]
    async fn Name(
        client: &Client,
        /// Display name, as one argument; empty for none.
        display_name: String,
    ) -> OneOf<Phrase> {
        client.messenger().await?.set_display_name(display_name).await?;
        Ok(phrase!("named").into())
    }

    /// Lists the users who are online.
    #[derive(Args)]
    #[traits(queue = Queue::Managers)]
    async fn Peers(client: &Client) -> OneOf<PeerList> {
        let own = client.whoami().await?.account_id;
        let row = |peer| PeerRow::from_peer(own.as_deref(), peer);
        Ok(PeerList { peers: client.peers().await?.into_iter().map(row).collect() }.into())
    }

    fn PeerList(peers: Vec<PeerRow>) -> String {
        list(peers, peer, t!("no-peers"))
    }

    /// Shows whether a user is online, or when they last were.
    #[derive(Args)]
    #[user(username)]
    #[traits(queue = Queue::Managers)]
    async fn Seen(
        client: &Client,
        /// Username.
        username: String,
    ) -> OneOf<Phrase> {
        let who: &Username = &username.parse()?;
        let user = client.managers().user(who).await?;
        let phrase = match (user.status, user.last_seen) {
            (rest::Status::Online, _) => phrase!("seen-now", who),
            (_, Some(when)) => phrase!("seen-at", who, when = on_one_line(&when)),
            (_, None) => phrase!("seen-never", who),
        };
        Ok(phrase.into())
    }

    /// Lists the devices that have logged in to your account.
    #[derive(Args)]
    #[traits(queue = Queue::Managers)]
    async fn Devices(client: &Client) -> OneOf<DeviceList> {
        let own = client.whoami().await?.device_id;
        let row = |rest::Device { device_id, name, added_unix_ms }| DeviceRow {
            current: device_id == own,
            device_id,
            name,
            added_unix_ms,
        };
        let devices = client.managers().account().await?.devices.into_iter().map(row).collect();
        Ok(DeviceList { devices }.into())
    }

    fn DeviceList(devices: Vec<DeviceRow>) -> String {
        list(devices, device, String::new())
    }

    /// Lists the sessions of the account.
    async fn Sessions(client: &Client) -> OneOf<SessionList> {
        let sessions = client.sessions().await?.into_iter().map(SessionRow::from).collect();
        Ok(SessionList { sessions }.into())
    }

    fn SessionList(sessions: Vec<SessionRow>) -> String {
        list(sessions, session, String::new())
    }

    /// Ends a session.
    async fn Revoke(client: &Client, session_id: String) -> OneOf<Phrase> {
        client.revoke(&session_id).await.map(|()| phrase!("revoked").into())
    }

    /// Ends all other sessions.
    async fn RevokeOthers(client: &Client) -> OneOf<Phrase> {
        client.managers().revoke_others().await?;
        Ok(phrase!("others-revoked").into())
    }

    /// Ends the session. Account and messages stay in the profile.
    #[derive(Args)]
    #[traits(queue = Queue::Managers)]
    async fn Logout(client: &Client) -> OneOf<Phrase> {
        client.logout().await.map(|()| phrase!("logged-out").into())
    }

    /// Changes the password. Fails with `error-key-shared` if another device may have the key.
    async fn Passwd(
        client: &Client,
        #[schemars(with = "String")] old: Secret,
        #[schemars(with = "String")] new: Secret,
        /// Whether to change the password even then, and leave the key on that device.
        #[serde(default)]
        keep_key: bool,
    ) -> OneOf<Phrase> {
        let old = Password::new(&old.0)?;
        let new = Password::new(&new.0)?;
        match keep_key {
            true => client.change_password_keeping_key(&old, &new).await?,
            false => client.change_password(&old, &new).await?,
        }
        Ok(phrase!("password-changed").into())
    }

    /// Deletes the account.
    async fn DeleteAccount(
        client: &Client,
        #[schemars(with = "String")] password: Secret,
        /// Recovery code, which makes the deletion final at once; empty for none.
        #[schemars(with = "Option<String>")]
        #[serde(skip_serializing_if = "Option::is_none")]
        code: Option<Secret>,
    ) -> OneOf<Phrase> {
        let (password, code) = (Password::new(&password.0)?, code.filter(|it| !it.0.is_empty()));
        let recoverable = code.is_none() && client.has_key_log().await?;
        match code {
            Some(code) => client.erase_account(&password, &RecoveryCode::parse(&code.0)?).await?,
            None => client.delete_account(&password).await?,
        }
        Ok(phrase!("account-deleted", recoverable).into())
    }

    fn Enrolled(
        username: String,
        account_id: Option<String>,
        recovery_code: String,
        /// Command with which a new profile recovers the account. Keep it with the code.
        recovery_command: String,
    ) -> String {
        with_code(&t!("enrolled", username), recovery_code, recovery_command)
    }

    fn Recovered(
        recovery_code: String,
        new_key: bool,
        /// Command with which a new profile recovers the account. Keep it with the code.
        recovery_command: String,
    ) -> String {
        let key = if *new_key { t!("recovered-new-key") } else { t!("recovered-same-key") };
        with_code(&t!("recovered", key), recovery_code, recovery_command)
    }
);

fn with_code(news: &str, code: &str, command: &str) -> String {
    format!("{news}\n\n    {code}\n\n{}\n\n{command}\n", t!("keep-with-code"))
}

fn peer(peer: &PeerRow) -> String {
    let address = peer.address.clone().unwrap_or_else(|| t!("not-reachable"));
    let account = peer.account_id.get(..8).unwrap_or_default();
    let mark =
        if peer.you { format!(" ({})", t!("standing", standing = "you")) } else { String::new() };
    for_terminal(&format!("{:<32} {account:<8} {address}{mark}", peer.username), " ")
}

fn session(session: &SessionRow) -> String {
    let mark = if session.current { t!("this-session") } else { String::new() };
    let name = if session.device_name.is_empty() { &t!("unnamed") } else { &session.device_name };
    let since = date_and_clock(session.created_unix_ms);
    let until = date_and_clock(session.expires_unix_ms);
    let row = format!("{} {name:<20} {} {mark}", session.session_id, t!("period", since, until));
    for_terminal(row.trim_end(), " ")
}

fn device(device: &DeviceRow) -> String {
    let mark = if device.current { t!("this-device") } else { t!("other-device") };
    let name = if device.name.is_empty() { &t!("unnamed") } else { &device.name };
    for_terminal(
        &format!("{} {name:<20} {} {mark}", device.device_id, date_and_clock(device.added_unix_ms)),
        " ",
    )
}
