//! The only way in which a remote browser can try a password. Each attempt is counted.
//!
//! The profile knows only the password with which it has last logged in. Another device may have
//! set a new one since, so only the managers can tell that a password is wrong.

use std::sync::Arc;

use telegraph_interface::CommandError;
use telegraph_interface::opening::open_profile;
use telegraph_interface::text::language::phrase;
use telegraph_interface::view::online::Online;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::profile::vault::Vault;
use telegraph_sdk::managers::error::{LOST_BY_RESTORE, ManagerError};
use telegraph_sdk::password::Password;
use telegraph_sdk::session::SessionState;

use crate::app::App;
use crate::browsers::Browsers;
use crate::entry;
use crate::failure::{Failure, Outcome};
use crate::visitor::Visitor;

/// What the right password leads to.
pub(super) struct Access {
    pub(super) online: Arc<Online>,
    /// Vault from before the check, so that a password that is changed meanwhile ends the access.
    pub(super) vault: Vault,
}

/// Failure of an attempt, by how it counts.
pub(super) enum Refusal {
    /// The password is not the account's. Enough of these revoke the browser.
    Wrong,
    /// The password may be right. Later attempts have to wait as after a wrong one.
    Unchecked(CommandError),
    /// The password was not used at all.
    Unused(CommandError),
}

impl From<ClientError> for Refusal {
    fn from(error: ClientError) -> Self {
        match &error {
            ClientError::WrongPassword => Self::Wrong,
            // A password that a restore has lost is no mistake of its owner.
            ClientError::Managers(ManagerError::WrongCredentials(why))
                if why != LOST_BY_RESTORE =>
            {
                Self::Wrong
            }
            ClientError::Managers(cause) if cause.is_proxy_refusal() => Self::Unchecked(
                CommandError::new(error.exit_code(), phrase!("error-proxy-password")),
            ),
            ClientError::Managers(ManagerError::Unavailable(_) | ManagerError::OutcomeUnknown) => {
                Self::Unchecked(CommandError::new(error.exit_code(), phrase!("error-unchecked")))
            }
            _ => Self::Unchecked(error.into()),
        }
    }
}

/// Runs `check` if the browser may try now. For a link, also returns the new browser's key.
pub(super) async fn count(
    app: &App,
    visitor: &Visitor,
    check: impl Future<Output = Result<Access, Refusal>>,
) -> Outcome<(Access, Option<String>)> {
    let browsers = &visitor.all.browsers;
    let id = &visitor.id;
    let busy = |_| Failure::of(phrase!("error-browser-wait", seconds = 1));
    let _turn = visitor.shared.attempt.try_acquire().map_err(busy)?;
    browsers.run(id, Browsers::begin_attempt).await.map_err(Failure)?;
    let settled = match check.await {
        Ok(access) => {
            return Ok((
                access,
                browsers.run(id, Browsers::accept_attempt).await.map_err(Failure)?,
            ));
        }
        Err(Refusal::Wrong) => browsers.run(id, Browsers::revoke_if_exhausted).await.map(|count| {
            let url = app.settings.remote.as_ref().map(|it| it.url.to_string()).unwrap_or_default();
            CommandError::usage(phrase!("error-wrong-password", count, url))
        }),
        Err(Refusal::Unchecked(why)) => {
            browsers.run(id, Browsers::excuse_attempt).await.map(|()| why)
        }
        Err(Refusal::Unused(why)) => browsers.run(id, Browsers::refund_attempt).await.map(|()| why),
    };
    Err(Failure(settled.map_err(Failure)?))
}

/// Checks the password, and goes online with it if necessary. This never opens the local page.
pub(super) async fn check(
    app: &App,
    visitor: &Visitor,
    password: &Password,
) -> Result<Access, Refusal> {
    if let Some(online) = app.current().online
        && let Some(access) = check_running(online, password).await?
    {
        return Ok(access);
    }
    let options = app.options.lock().await;
    if app.current().online.is_some_and(|it| it.ended.is_cancelled()) {
        app.leave().await?;
    }
    if app.current().online.is_none() {
        let client =
            open_profile(options.clone()).await.map_err(|it| Refusal::Unused(it.into()))?;
        let is_newer = match client.unlock(password).await {
            Err(ClientError::WrongPassword) => client.login(None, password).await.map(|()| true)?,
            unlocked => unlocked.map(|()| false)?,
        };
        // Going online with a new key would revoke this browser, too.
        app.follow_key(&client, Some(visitor.browser.name.clone())).await?;
        if is_newer {
            app.start(client, true).await?;
        } else {
            Box::pin(entry::start(app, client, password, true)).await?;
        }
    }
    let online = app.current().online.ok_or(ClientError::Stopped)?;
    Ok(check_running(online, password).await?.ok_or(ClientError::NotLoggedIn)?)
}

/// Checks the password of a client that is online. Returns `None` if its session turns out to be
/// over, and then locks every browser.
pub(super) async fn check_running(
    online: Arc<Online>,
    password: &Password,
) -> Result<Option<Access>, ClientError> {
    if online.ended.is_cancelled() {
        return Ok(None);
    }
    online.client.internal().settle_password().await?;
    let why = match check_profile(online.clone(), password).await {
        // This waits only briefly, because people must get to their messages during an outage.
        Ok(access) => match online.client.whoami_confirmed().await?.session {
            SessionState::Over { why, .. } => why,
            // A new password ends every session but the one that has set it. That may be this
            // one, if the profile is a copy from before the change.
            SessionState::Live { .. } if online.client.internal().doubts_password().await? => {
                online.client.internal().confirm_password(password).await?;
                return check_profile(online, password).await.map(Some);
            }
            _ => return Ok(Some(access)),
        },
        Err(ClientError::WrongPassword) => {
            match online.client.internal().confirm_password(password).await {
                Ok(()) => return check_profile(online, password).await.map(Some),
                Err(ClientError::Managers(ManagerError::SessionEnded(why))) => why,
                Err(error) => return Err(error),
            }
        }
        Err(error) => return Err(error),
    };
    let saved = online.client.internal().save_session_end(&why).await;
    online.ended.cancel();
    saved.map(|()| None)
}

async fn check_profile(online: Arc<Online>, password: &Password) -> Result<Access, ClientError> {
    let vault = online.client.internal().profile().vault()?.ok_or(ClientError::NoAccount)?;
    online.client.check_password(password).await?;
    Ok(Access { online, vault })
}
