//! Ways into the page: unlocking, registration, login and recovery.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use peer_messaging::RecoveryCode;
use serde::Deserialize;
use telegraph_interface::commands::invitation::{explain, is_link, parse};
use telegraph_interface::opening::open_profile;
use telegraph_interface::text::ending::taken_back;
use telegraph_interface::text::language::phrase;
use telegraph_proto::rest::Secret;
use telegraph_sdk::client::Client;
use telegraph_sdk::client::invitation::ClusterLink;
use telegraph_sdk::client::recovery::KeyChoice;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::exit_code::AUTHENTICATION;
use telegraph_sdk::internal::profile::Profile;
use telegraph_sdk::managers::error::ManagerError;
use telegraph_sdk::options::Options;
use telegraph_sdk::password::Password;
use telegraph_sdk::trust::Trust;

use crate::app::{App, Open};
use crate::failure::{Failure, Outcome};

/// Pause before a stored password is tried again. It keeps below the managers' limit on logins.
const RETRY: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Way {
    Unlock,
    Register,
    Login,
    Recover,
}

/// Form of any way. A profile that knows no managers also needs their address and fingerprint.
#[derive(Deserialize)]
pub(super) struct Form {
    way: Way,
    #[serde(default)]
    username: String,
    password: Secret,
    code: Option<Secret>,
    #[serde(default)]
    new_key: bool,
    #[serde(default)]
    keep_key: bool,
    invitation: Option<Secret>,
    manager: Option<String>,
    fingerprint: Option<String>,
    /// Whether a remote browser has sent it, for which the local page must not open.
    #[serde(skip)]
    is_remote: bool,
    /// Name of that browser, if it is to stay paired after a change of key.
    #[serde(skip)]
    browser: Option<String>,
}

/// Last group of the recovery code.
#[derive(Deserialize)]
pub(super) struct Confirmation {
    group: String,
}

pub(super) async fn enter(State(app): State<Arc<App>>, Json(form): Json<Form>) -> Outcome {
    if app.is_hosted && (form.way != Way::Unlock || app.current().online.is_none()) {
        return Err(Failure::of(phrase!("error-running")));
    }
    let has_account = async || Profile::has_account(&app.options.lock().await.profile);
    let had_account = has_account().await;
    let link = match form.invitation.as_ref().filter(|it| is_link(&it.0)) {
        Some(text) => Some(parse(&text.0).map_err(Failure)?),
        None => app.invitation().filter(|_| !had_account || form.way == Way::Register),
    };
    let outcome = Box::pin(take_way(&app, form, link.as_ref())).await;
    // The name of an unfinished registration may have been taken meanwhile.
    if had_account && !has_account().await {
        app.reload();
    }
    outcome.map_err(|error| match &link {
        Some(link) => Failure(explain(link, &error)),
        None => error.into(),
    })
}

/// Creates the account for a remote browser, and goes online.
pub(super) async fn register_remotely(
    app: &App,
    username: String,
    password: Secret,
    link: &ClusterLink,
) -> Result<(), ClientError> {
    let form = Form { is_remote: true, ..Form::new(Way::Register, username, password) };
    app.set_invitation(Some(link.clone()));
    Box::pin(take_way(app, form, Some(link))).await
}

/// Sets a new password with a new key, and goes online with them. `browser` is the name of the
/// remote browser that asks.
pub(super) async fn replace_key(
    app: &App,
    username: String,
    password: Secret,
    code: Secret,
    browser: Option<String>,
) -> Result<(), ClientError> {
    let form = Form {
        code: Some(code),
        new_key: true,
        is_remote: browser.is_some(),
        browser,
        ..Form::new(Way::Recover, username, password)
    };
    Box::pin(take_way(app, form, None)).await
}

async fn take_way(app: &App, form: Form, link: Option<&ClusterLink>) -> Result<(), ClientError> {
    let password = Password::new(&form.password.0)?;
    if form.way == Way::Unlock {
        return Box::pin(unlock(app, &password)).await;
    }
    let (username, options) =
        (raft_core_base::input::name(&form.username).parse()?, app.options.lock().await);
    let is_new_device = form.way != Way::Register && !Profile::has_account(&options.profile);
    // Behind a lock, the client goes on until the code has proved right.
    let running = app.current().online.map(|it| it.client.clone());
    let client = match running {
        Some(client) if form.way == Way::Recover => client,
        _ if let Some(link) = link => open_profile(link.locate(options.clone()).await?).await?,
        _ => open_profile(form.complete(options.clone())?).await?,
    };
    client.set_relay(app.uses_relay.load(Ordering::SeqCst));
    let mut recovered = None;
    if form.way == Way::Register
        || (form.way == Way::Login
            && client.internal().profile().vault()?.is_some_and(|it| it.is_unconfirmed()))
    {
        let invitation = form.invitation.clone().filter(|code| !code.0.is_empty());
        client.internal().keep_code_of_registration().await;
        match link {
            Some(link) => client.register_at(&username, &password, link).await?,
            None => client.register_invited(&username, &password, invitation).await?,
        };
    } else if form.way == Way::Recover {
        let code = RecoveryCode::parse(form.code.as_ref().map_or("", |it| &it.0))?;
        let choice = KeyChoice::of(form.new_key, form.keep_key);
        recovered = Some(client.recover_with(Some(&username), &code, &password, choice).await?);
    }
    let is_key_replaced = recovered.as_ref().is_some_and(|it| it.is_key_replaced);
    if is_key_replaced {
        let spared = form.browser.clone();
        app.revoke(move |all| all.revoke_for_new_key(spared.as_deref())).await;
    }
    let login = client.login(Some(&username), &password).await;
    if login.is_err() && form.way == Way::Register {
        // The account exists: its password leads on.
        app.reload();
    }
    login?;
    if let Some(new) = recovered {
        client.internal().keep_recovery_code(&new).await?;
    }
    // Otherwise a banner offers the contact, and its button shows the obstacle.
    if let Some(link) = link.filter(|_| form.way == Way::Register).and_then(ClusterLink::invitation)
        && client.add_inviter(&link).await.is_ok()
    {
        app.set_invitation(None);
    }

    app.leave().await?;
    app.start(client, form.is_remote).await?;
    app.notify(is_key_replaced.then(|| phrase!("recovered-new-key")));
    app.notify(is_new_device.then(|| match form.way {
        Way::Recover => phrase!("recovered-empty"),
        _ => phrase!("new-device"),
    }));
    Ok(())
}

/// Opens the page of a profile that has an account. Needs the managers only without a session.
pub(super) async fn unlock(app: &App, password: &Password) -> Result<(), ClientError> {
    let options = app.options.lock().await;
    if let Some(online) = app.current().online {
        online.client.internal().settle_password().await?;
        return online.client.check_password(password).await.map(|()| app.open(online));
    }
    start(app, open_profile(options.clone()).await?, password, false).await
}

/// Returns `true` if the managers have not said whether a password is right.
pub(super) fn is_unchecked(error: &ClientError) -> bool {
    matches!(error, ClientError::Managers(_)) && error.exit_code() != AUTHENTICATION
}

/// Tries a stored password until the managers decide, or a browser unlocks. Never returns.
pub(super) async fn keep_trying(app: &App, password: Option<Password>) {
    while let Some(password) = &password {
        tokio::time::sleep(RETRY).await;
        let is_waiting = app.current().online.is_none() && !app.current().has_ended;
        if !is_waiting || !unlock(app, password).await.is_err_and(|it| is_unchecked(&it)) {
            break;
        }
    }
    std::future::pending().await
}

/// Goes online, with the local page locked or open.
pub(super) async fn start(
    app: &App,
    client: Client,
    password: &Password,
    is_locked: bool,
) -> Result<(), ClientError> {
    match resume(app, &client, password, is_locked).await {
        Err(ClientError::Unconfirmed(name)) => {
            client.internal().keep_code_of_registration().await;
            client.register(&name.parse()?, password).await?;
        }
        // The end of the session may have come with a new password.
        Err(ClientError::WrongPassword) if !client.whoami().await?.logged_in => {}
        // The stored password of a host may have been updated while it was not running.
        Err(ClientError::WrongPassword) if app.settings.remote.is_some() => {
            client.login(None, password).await.map_err(|error| match error {
                ClientError::Managers(ManagerError::WrongCredentials(_)) => {
                    ClientError::WrongPassword
                }
                other => other,
            })?;
            return app.start(client, is_locked).await;
        }
        Err(ClientError::NotLoggedIn | ClientError::Managers(ManagerError::SessionEnded(_))) => {}
        outcome => return outcome,
    }
    client.login(None, password).await?;
    app.start(client, is_locked).await
}

/// Goes on with the session of a host that has ended. Never logs in: the host may have ended
/// because its user logged out, or went to another device.
pub(super) async fn succeed_host(app: &App, password: &Password) -> Result<(), ClientError> {
    let options = app.options.lock().await;
    let client = open_profile(options.clone()).await?;
    client.unlock(password).await?;
    app.start(client, true).await
}

async fn resume(
    app: &App,
    client: &Client,
    password: &Password,
    is_locked: bool,
) -> Result<(), ClientError> {
    client.unlock(password).await?;
    let resuming = async {
        let notice = client.internal().take_back(password).await?.map(taken_back);
        if client.managers().end_reason().is_some() {
            return Err(ClientError::NotLoggedIn);
        }
        app.start(client.clone(), is_locked).await.map(|()| app.notify(notice))
    };
    let outcome = resuming.await;
    if let Err(error) = &outcome {
        client.internal().save_session_end(&error.to_string()).await?;
    }
    outcome
}

pub(super) async fn confirm_code(
    State(app): State<Arc<App>>,
    Open(online): Open,
    Json(form): Json<Confirmation>,
) -> Outcome {
    // The code's checksum proves the group, in every spelling that a recovery takes.
    let group = form.group.rsplit('-').next().unwrap_or_default();
    let is_end_of = |code: &str| {
        let (start, _) = code.rsplit_once('-').unwrap_or_default();
        RecoveryCode::parse(&zeroize::Zeroizing::new(format!("{start}{group}"))).is_ok()
    };
    if online.client.internal().kept_recovery_code().await?.is_some_and(|it| !is_end_of(&it)) {
        return Err(Failure::of(phrase!("error-code-group")));
    }
    Ok(online.client.finish_recovery().map(|()| app.reload())?)
}

impl Form {
    fn new(way: Way, username: String, password: Secret) -> Self {
        Self {
            way,
            username,
            password,
            code: None,
            new_key: false,
            keep_key: false,
            invitation: None,
            manager: None,
            fingerprint: None,
            is_remote: false,
            browser: None,
        }
    }

    fn complete(&self, mut options: Options) -> Result<Options, ClientError> {
        if let Some(list) = &self.manager {
            options.managers = list.split(',').map(Into::into).collect();
        }
        if let Some(hex) = &self.fingerprint {
            options.trust =
                Some(Trust::parse_fingerprint(hex).map_err(|it| ClientError::Options(it.into()))?);
        }
        Ok(options)
    }
}
