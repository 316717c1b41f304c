//! Client of one user as a library: everything that `telegraph` does.

mod account;
mod derived_keys;
pub mod enrol;
pub(crate) mod inbox;
pub mod invitation;
mod keys;
mod messages;
mod new_key;
mod passwords;
mod presence;
pub mod recovery;
mod registration;
mod rest_bodies;
mod shared_key;

use std::net::SocketAddr;
use std::ops::Deref;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use futures_util::future::BoxFuture;
use peer_messaging::Messenger;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use telegraph_proto::account::Username;
use telegraph_proto::rest;
use telegraph_proto::roster::Roster;
use tokio::sync::{Mutex, MutexGuard, broadcast};

use crate::account::Account;
use crate::account::session::SessionState;
use crate::directory::ManagerDirectory;
use crate::directory::managers::ManagerClient;
use crate::directory::managers::error::ManagerError;
use crate::error::ClientError;
use crate::event::{ClientEvent, EventSender};
use crate::log_target::LOG;
use crate::options::{self, Options};
use crate::presence::Presence;
pub use crate::presence::reachability::Reachability;
use crate::profile::settings::Settings;
use crate::profile::{Profile, RESTORING};

/// Time limit for asking managers what is not essential: whether a user exists, and whether the
/// session is live.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum number of users that [`Client::peers`] returns: a hundred pages.
const MAX_PEERS: usize = 10_000;

/// Client that holds a profile. It has an account once it is unlocked, and goes online on request.
///
/// - A clone is the same client. The profile is released when the last clone is dropped.
/// - Operations that change the account or the presence run one after the other.
#[derive(Debug, Clone)]
pub struct Client {
    inner: Arc<Inner>,
}

/// The calls of a client that only this project's programs make.
#[derive(Debug, Clone, Copy)]
pub struct ClientInternals<'a>(&'a Client);

#[derive(Debug)]
struct Inner {
    options: Options,
    profile: Arc<Profile>,
    managers: ManagerClient,
    events: EventSender,
    state: Mutex<State>,
    uses_relay: AtomicBool,
}

/// Part of a client that changes.
#[derive(Debug)]
struct State {
    settings: Settings,
    account: Option<Arc<Account>>,
    messenger: Option<Messenger>,
    /// Directory of the latest messenger.
    directory: Option<ManagerDirectory>,
    presence: Option<Presence>,
    /// Whether a registration keeps its recovery code until the user has confirmed it.
    keeps_code: bool,
}

/// Account, session and presence of a client.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct WhoAmI {
    /// Username; `None` in a profile without an account.
    pub username: Option<String>,
    /// Id of the account, as 64 hexadecimal digits; `None` while locked.
    pub account_id: Option<String>,
    /// Id of the device, as 32 hexadecimal digits.
    pub device_id: String,
    /// Id of the cluster, as 32 hexadecimal digits; `None` before the first contact with a manager.
    pub cluster_id: Option<String>,
    /// True unless it is certain that there is no session.
    pub logged_in: bool,
    /// State of the session, as far as it is known.
    pub session: SessionState,
    /// Address at which others reach this client; `None` when it is not online.
    pub address: Option<String>,
    /// Number of messages not yet delivered; `None` while locked.
    pub pending: Option<u64>,
    /// Assumed addresses of the managers.
    pub managers: Vec<String>,
}

impl Client {
    /// Opens the profile without sending anything. Fails if another process holds the profile, and
    /// if no setting says where managers are or how to verify them.
    pub fn open(options: Options) -> Result<Self, ClientError> {
        let profile = Arc::new(Profile::open(&options.profile)?);
        let mut settings = profile.settings()?;
        if settings.username.is_none() && profile.directory().join(RESTORING).exists() {
            return Err(ClientError::Restoring);
        }
        options.apply_to(&mut settings);
        let trust = options.trust(&settings, &profile)?;
        let find = options::discovery(&settings, profile.managers_file())?;
        // Requests that are under way when this client ends must not keep its profile locked.
        let (kept, given) = (Arc::downgrade(&profile), options.trust.clone());
        let keep_authority = move |pem: &[u8]| {
            let Some(kept) = kept.upgrade() else { return };
            // Authorities of other managers replace the saved ones only after a login there.
            if given.is_some()
                && !matches!(kept.authority(given.as_ref()), Ok(Some(_)))
                && !continues_saved(&kept, pem)
            {
                return;
            }
            if let Err(error) = kept.save_authority(pem, given.as_ref()) {
                tracing::warn!(
                    target: LOG, %error,
                    "failed to save the server's new CA; it is trusted until exit. Check the \
                     profile's free space and permissions"
                );
            }
        };
        let managers = ManagerClient::new(trust, find, options.timeout, keep_authority)
            .map_err(options::OptionsError::from)?;
        if let Some(cluster_id) = settings.cluster_id.filter(|_| settings.username.is_some()) {
            managers.expect_cluster(cluster_id);
            // A given file may have an older roster, or none.
            if let Some(Ok(saved)) = profile.authority(None)?.and_then(|it| Roster::from_pem(&it)) {
                managers.offer_roster(saved.as_bytes(), &cluster_id);
            }
        }
        let listed = u32::try_from(settings.managers.len()).unwrap_or(u32::MAX);
        // A saved list is counted already. That of a link can name one manager in several ways.
        let is_counted = options.managers.is_empty() && settings.voters > 0;
        managers.expect_voters(settings.voters.max(if is_counted { 0 } else { listed }));
        let state = State {
            settings,
            account: None,
            messenger: None,
            directory: None,
            presence: None,
            keeps_code: false,
        };
        let (events, state) = (EventSender::new(), Mutex::new(state));
        let inner = Inner { options, profile, managers, events, state, uses_relay: true.into() };
        Ok(Self { inner: Arc::new(inner) })
    }

    /// Returns a receiver of the events between this client and the managers.
    pub fn events(&self) -> broadcast::Receiver<ClientEvent> {
        self.inner.events.subscribe()
    }

    /// Returns the connection of this client to the managers.
    pub fn managers(&self) -> &ManagerClient {
        &self.inner.managers
    }

    /// Returns the state of this client as far as it is known here. No manager is asked: see
    /// [`Client::whoami_confirmed`].
    pub async fn whoami(&self) -> Result<WhoAmI, ClientError> {
        let state = self.state().await;
        let settings = &state.settings;
        let mut managers = self.managers().addresses();
        managers.extend(settings.managers.iter().cloned());
        managers.sort_unstable();
        managers.dedup();
        let session = self.local_session(&state)?;
        let address = state.presence.as_ref().and_then(Presence::address);
        Ok(WhoAmI {
            username: settings.username.as_ref().map(ToString::to_string),
            account_id: state.account.as_ref().map(|a| a.account_id().to_string()),
            device_id: settings.device_id.to_string(),
            cluster_id: settings.cluster_id.map(hex::encode),
            logged_in: session.may_be_live(),
            session,
            address: address.map(|address| address.to_string()),
            pending: state.messenger.as_ref().map(pending),
            managers,
        })
    }

    /// Returns the same as [`Client::whoami`], with the state of the session as the managers report
    /// it. Waits for them only for a short time.
    pub async fn whoami_confirmed(&self) -> Result<WhoAmI, ClientError> {
        self.whoami_confirmed_boxed().await
    }

    fn whoami_confirmed_boxed(&self) -> BoxFuture<'_, Result<WhoAmI, ClientError>> {
        Box::pin(async move {
            let mut who = self.whoami().await?;
            // The session's token is locked together with the profile.
            if who.account_id.is_none() || !who.logged_in {
                return Ok(who);
            }
            let asked = self.managers().sessions();
            who.session = match self.managers().distance().briefly(LOOKUP_TIMEOUT, asked).await {
                Some(Ok(sessions)) => {
                    let current = sessions.iter().find(|session| session.current);
                    let until_unix_ms = current.map_or(0, |session| session.expires_unix_ms);
                    SessionState::Live { until_unix_ms }
                }
                Some(Err(ManagerError::SessionEnded(why))) => {
                    SessionState::Over { why, reason: self.managers().end_reason() }
                }
                Some(Err(error)) => SessionState::Unconfirmed { why: error.to_string() },
                None => SessionState::Unconfirmed { why: "the server is unreachable".into() },
            };
            who.logged_in = who.session.may_be_live();
            Ok(who)
        })
    }

    /// Returns the state of the session as far as this profile knows it.
    fn local_session(&self, state: &State) -> Result<SessionState, ClientError> {
        let Some(account) = &state.account else {
            let why = "the profile is locked".into();
            let has_token = self.profile().vault()?.is_some_and(|vault| vault.has_token());
            return Ok(match has_token {
                true => SessionState::Unconfirmed { why },
                false => SessionState::None,
            });
        };
        Ok(match (account.token()?, account.end_reason()) {
            (Some(_), None) => SessionState::Unconfirmed { why: "the server was not asked".into() },
            (_, Some((reason, why))) => SessionState::Over { why, reason: Some(reason) },
            (None, None) => SessionState::None,
        })
    }

    /// Returns the address announced to others. `None` when this client is not online, and as long
    /// as it has no address that others could use.
    pub async fn address(&self) -> Option<SocketAddr> {
        self.state().await.presence.as_ref().and_then(Presence::address)
    }

    /// Returns the users who are online, by name. The list is not verified: use it for display, not
    /// to send messages.
    pub async fn peers(&self) -> Result<Vec<rest::Peer>, ClientError> {
        let mut all: Vec<rest::Peer> = Vec::new();
        let mut after: Option<String> = None;
        loop {
            let page = self.managers().peers(after.as_deref()).await?;
            all.extend(page.peers);
            match page.next {
                // This ends the loop if a manager repeats pages.
                Some(next) if after.as_ref() < Some(&next) && all.len() < MAX_PEERS => {
                    after = Some(next);
                }
                _ => return Ok(all),
            }
        }
    }

    /// Returns the account's live sessions.
    pub async fn sessions(&self) -> Result<Vec<rest::Session>, ClientError> {
        Ok(self.managers().sessions().await?)
    }

    /// Ends a session by its id. Fails with [`ManagerError::NotFound`] if there is no such session,
    /// and with [`ClientError::SessionId`] if `session_id` is not a valid id.
    pub async fn revoke(&self, session_id: &str) -> Result<(), ClientError> {
        let is_id = session_id.len() == 32 && session_id.bytes().all(|b| b.is_ascii_hexdigit());
        if !is_id {
            return Err(ClientError::SessionId(session_id.to_owned()));
        }
        Ok(self.managers().revoke(session_id).await?)
    }

    /// Returns the profile's directory.
    pub fn directory(&self) -> &Path {
        self.inner.profile.directory()
    }

    /// Returns the options as they were given, without the settings saved in the profile.
    pub fn options(&self) -> &Options {
        &self.inner.options
    }

    /// Returns the calls that are no part of the API.
    #[doc(hidden)]
    pub fn internal(&self) -> ClientInternals<'_> {
        ClientInternals(self)
    }

    pub(crate) fn profile(&self) -> &Arc<Profile> {
        &self.inner.profile
    }

    async fn state(&self) -> MutexGuard<'_, State> {
        let mut state = self.inner.state.lock().await;
        if state.presence.as_ref().is_some_and(Presence::was_replaced) {
            // The messenger has already been shut down. When `stop` returns, the event has been
            // sent, too.
            if let Some(presence) = state.presence.take() {
                presence.stop().await;
            }
            state.messenger = None;
        }
        state
    }
}

impl<'a> ClientInternals<'a> {
    /// Returns the profile that the client holds.
    pub fn profile(self) -> &'a Arc<Profile> {
        self.0.profile()
    }

    /// Returns the account id that a manager gives for a name, not verified. Fails with
    /// [`ManagerError::NotFound`] if there is none. Returns `None` if no manager answers, as the
    /// user may exist.
    pub async fn expect_user(self, username: &Username) -> Result<Option<String>, ClientError> {
        let asked = self.managers().user(username);
        match self.managers().distance().briefly(LOOKUP_TIMEOUT, asked).await {
            Some(Err(error @ ManagerError::NotFound(_))) => Err(error.into()),
            found => Ok(found.and_then(Result::ok).map(|peer| peer.account_id)),
        }
    }
}

impl Deref for ClientInternals<'_> {
    type Target = Client;

    fn deref(&self) -> &Client {
        self.0
    }
}

impl State {
    fn account(&self) -> Result<&Arc<Account>, ClientError> {
        self.account.as_ref().ok_or(ClientError::Locked)
    }
}

/// Returns `true` if `pem` has a roster by one of the profile's saved authorities.
fn continues_saved(profile: &Profile, pem: &[u8]) -> bool {
    let saved = profile.authority(None).ok().flatten().unwrap_or_default();
    let saved = String::from_utf8_lossy(&saved);
    matches!(Roster::from_pem(pem), Some(Ok(it)) if it.is_signed_by(&saved))
}

fn pending(messenger: &Messenger) -> u64 {
    u64::try_from(messenger.pending()).unwrap_or(u64::MAX)
}
