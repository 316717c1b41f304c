//! State behind the page: closed, open, or locked. A locked page stays online, and shows nothing.

use std::ffi::OsString;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::request::Parts;
use serde::{Deserialize, Serialize};
use telegraph_interface::commands::files::automatic;
use telegraph_interface::text::language::Phrase;
use telegraph_interface::view::online::Online;
use telegraph_interface::{CommandError, output};
use telegraph_sdk::client::Client;
use telegraph_sdk::client::invitation::{ClusterLink, Invitation};
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::unix_ms;
use telegraph_sdk::options::Options;
use telegraph_web::remote::RemoteUrl;
use tokio::sync::{Mutex, watch};
use tokio_util::sync::CancellationToken;

use crate::browsers::Browsers;
use crate::push::services::PushServices;
use crate::visitor::Visitor;
use crate::visitor::watched::Watched;

/// Interval at which the time of the lock and the end of the session are checked.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Settings of the page. The defaults are those of `telegraph web`.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Settings {
    /// Address at which to listen for other clients.
    pub listen: SocketAddr,
    /// Address to announce to them, if it differs from the one that this machine sees.
    pub advertise: Option<SocketAddr>,
    /// Port of the page on 127.0.0.1: 0 for a new one, `None` for that of the last time.
    pub port: Option<u16>,
    /// Whether the first link also goes to the user's browser.
    pub opens_browser: bool,
    /// Time without input after which the page asks for the password; zero for never.
    pub lock_after: Duration,
    /// File with the password, to go online at once. Stray spaces in it get a warning on stderr.
    pub password_file: Option<PathBuf>,
    /// Link by which a new profile finds the managers and its first contact. The owner of an
    /// account is only offered the contact.
    pub invitation: Option<Invitation>,
    /// Takes the place of `invitation`, and may also be an operator's link.
    pub cluster_link: Option<ClusterLink>,
    /// Whether a relay may be used where no direct way works.
    pub uses_relay: bool,
    /// Whether small pictures of contacts are accepted without asking, within a quota. With
    /// `remote`, this holds for small files of every kind.
    pub fetches_pictures: bool,
    /// Whether nobody watches the program. [`run`](crate::run) then fails if the managers end the
    /// session, instead of waiting for the password.
    pub is_unattended: bool,
    /// Second listener, for paired browsers on other machines. There is none by default.
    pub remote: Option<Remote>,
}

/// Settings of the remote web UI (`docs/messenger/remote-web-ui.md`).
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Remote {
    /// Address that browsers open, and at which a proxy provides TLS.
    pub url: RemoteUrl,
    /// Address at which to listen for the proxy's plain HTTP.
    pub listen: SocketAddr,
    /// Whether `listen` may be beyond loopback, because only the proxy can reach it.
    pub is_behind_proxy: bool,
    /// Services through which a browser may ask to be notified.
    pub push_services: PushServices,
    /// Program and arguments of a process that calls [`write_preview`](crate::write_preview). If
    /// this is empty, as by default, browsers get whole pictures.
    pub preview_command: Vec<OsString>,
}

impl Remote {
    /// Returns the settings for a proxy on this machine, which forwards to 127.0.0.1:8200.
    pub fn new(url: RemoteUrl) -> Self {
        Self {
            url,
            listen: (Ipv4Addr::LOCALHOST, 8200).into(),
            is_behind_proxy: false,
            push_services: PushServices::default(),
            preview_command: Vec::new(),
        }
    }
}

/// Settings that the user can change in the page without a new client.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(super) struct Choices {
    pub(super) lock_after: Duration,
    pub(super) fetches_pictures: bool,
}

impl Settings {
    pub(super) fn choices(&self) -> Choices {
        Choices { lock_after: self.lock_after, fetches_pictures: self.fetches_pictures }
    }

    pub(super) fn choose(&mut self, choices: Choices) {
        (self.lock_after, self.fetches_pictures) = (choices.lock_after, choices.fetches_pictures);
    }
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            listen: (Ipv6Addr::UNSPECIFIED, 0).into(),
            advertise: None,
            port: None,
            opens_browser: true,
            lock_after: Duration::from_secs(15 * 60),
            password_file: None,
            invitation: None,
            cluster_link: None,
            uses_relay: true,
            fetches_pictures: true,
            is_unattended: false,
            remote: None,
        }
    }
}

#[derive(Debug)]
pub(super) struct App {
    /// Options of the next client. Held while a client is started or ended.
    pub(super) options: Mutex<Options>,
    pub(super) stage: watch::Sender<Stage>,
    /// Settings at the start.
    pub(super) settings: Settings,
    pub(super) choices: watch::Sender<Choices>,
    /// Whether the client is that of another face, which alone may restart it.
    pub(super) is_hosted: bool,
    /// Link that opens the page next.
    pub(super) link: watch::Sender<String>,
    pub(super) quit: CancellationToken,
    pub(super) profile: PathBuf,
    /// Link that the user has opened, and neither followed nor declined.
    invitation: watch::Sender<Option<ClusterLink>>,
    /// Setting of the next client.
    pub(super) uses_relay: AtomicBool,
    /// What the local page has in view.
    pub(super) watched: Watched,
    /// Notice of revoked browsers, which the next client shows.
    revoked: watch::Sender<Option<Phrase>>,
    is_closing: AtomicBool,
    last_input_unix_ms: AtomicU64,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Stage {
    /// Number that changes whenever the page has to be loaded anew.
    pub(super) epoch: u64,
    /// Number that changes whenever remote pages have to be loaded anew, too.
    pub(super) remote_epoch: u64,
    pub(super) online: Option<Arc<Online>>,
    /// Whether the local page is locked. Each remote browser has a lock of its own.
    pub(super) is_locked: bool,
    /// Whether a session has ended while this program ran.
    pub(super) has_ended: bool,
    /// Explanation of that end, if the managers have caused it.
    pub(super) ending: Option<Phrase>,
}

/// Client of a page that is open. Routes that take it answer 423 otherwise.
pub(super) struct Open(pub(super) Arc<Online>);

impl FromRequestParts<Arc<App>> for Open {
    type Rejection = StatusCode;

    async fn from_request_parts(head: &mut Parts, app: &Arc<App>) -> Result<Self, StatusCode> {
        let visitor = head.extensions.get::<Visitor>();
        visitor
            .map_or_else(|| app.current().open(), Visitor::open)
            .map(Self)
            .ok_or(StatusCode::LOCKED)
    }
}

impl Stage {
    pub(super) fn open(&self) -> Option<Arc<Online>> {
        self.online.clone().filter(|it| !self.is_locked && !it.ended.is_cancelled())
    }
}

impl App {
    pub(super) fn new(options: Options, settings: Settings) -> Self {
        Self {
            profile: options.profile.clone(),
            invitation: watch::Sender::new(settings.cluster_link.clone()),
            uses_relay: AtomicBool::new(settings.uses_relay),
            options: Mutex::new(options),
            stage: watch::Sender::default(),
            choices: watch::Sender::new(settings.choices()),
            is_hosted: false,
            link: watch::Sender::default(),
            quit: CancellationToken::new(),
            settings,
            watched: Watched::default(),
            revoked: watch::Sender::default(),
            is_closing: AtomicBool::new(false),
            last_input_unix_ms: AtomicU64::new(0),
        }
    }

    pub(super) fn hosted(online: Arc<Online>, settings: Settings) -> Self {
        let app = Self { is_hosted: true, ..Self::new(online.client.options().clone(), settings) };
        app.open(online);
        app
    }

    /// Returns the settings with the user's changes.
    pub(super) fn present_settings(&self) -> Settings {
        let uses_relay = self.uses_relay.load(Ordering::SeqCst);
        let mut settings = Settings { uses_relay, ..self.settings.clone() };
        settings.choose(*self.choices.borrow());
        settings
    }

    pub(super) fn lock_after_ms(&self) -> u128 {
        self.choices.borrow().lock_after.as_millis()
    }

    /// Returns the stage, after locking if that is due. The time counts while the machine sleeps.
    pub(super) fn current(&self) -> Stage {
        let is_open = self.stage.borrow().open().is_some();
        let idle_ms = unix_ms().abs_diff(self.last_input_unix_ms.load(Ordering::Relaxed));
        if is_open && (1..u128::from(idle_ms)).contains(&self.lock_after_ms()) {
            self.lock();
        }
        self.stage.borrow().clone()
    }

    pub(super) fn invitation(&self) -> Option<ClusterLink> {
        self.invitation.borrow().clone()
    }

    pub(super) fn set_invitation(&self, link: Option<ClusterLink>) {
        self.invitation.send_replace(link);
    }

    pub(super) fn record_input(&self) {
        self.last_input_unix_ms.store(unix_ms(), Ordering::Relaxed);
    }

    pub(super) fn lock(&self) {
        self.advance(|stage| stage.is_locked = true);
    }

    pub(super) fn reload(&self) {
        self.advance(|stage| stage.remote_epoch += 1);
    }

    pub(super) fn open(&self, online: Arc<Online>) {
        self.show(online, false);
    }

    fn show(&self, online: Arc<Online>, is_locked: bool) {
        self.record_input();
        self.advance(|stage| {
            (stage.online, stage.is_locked) = (Some(online), is_locked);
            (stage.has_ended, stage.ending) = (false, None);
        });
    }

    pub(super) async fn go_online(&self, client: Client) -> Result<(), ClientError> {
        self.start(client, false).await
    }

    /// Goes online, with the local page locked or open.
    pub(super) async fn start(&self, client: Client, is_locked: bool) -> Result<(), ClientError> {
        let Settings { listen, advertise, .. } = self.settings;
        client.set_relay(self.uses_relay.load(Ordering::SeqCst));
        self.follow_key(&client, None).await?;
        let online = Box::pin(Online::start(client, listen, advertise)).await?;
        if let Some(notice) = self.revoked.send_replace(None) {
            online.warn("browsers-revoked", notice);
        }
        self.show(online, is_locked);
        if self.is_closing.load(Ordering::SeqCst) { self.leave().await } else { Ok(()) }
    }

    /// Revokes the browsers of a former key, except the one called `spared`.
    pub(super) async fn follow_key(
        &self,
        client: &Client,
        spared: Option<String>,
    ) -> Result<(), ClientError> {
        let accounts = client.own_accounts().await?;
        self.revoke(move |all| all.follow_key(&accounts, spared.as_deref())).await;
        Ok(())
    }

    /// Revokes browsers for a new key, and reports that. A full disk must not keep the user out.
    pub(super) async fn revoke(
        &self,
        work: impl FnOnce(&Browsers) -> Result<Option<Phrase>, CommandError> + Send + 'static,
    ) {
        match Browsers::of(&self.profile).run("", |all, _| work(all)).await {
            Ok(None) => {}
            Ok(Some(notice)) => {
                output::note(&notice.to_string());
                self.revoked.send_replace(Some(notice));
            }
            Err(error) => tracing::error!(
                %error,
                "failed to compare the paired browsers with the account's key; if you have changed \
                 it, run `telegraph browsers revoke --all`"
            ),
        }
    }

    /// Leaves for good: a login that is under way does not stay online either.
    pub(super) async fn close(&self) -> Result<(), ClientError> {
        self.is_closing.store(true, Ordering::SeqCst);
        self.leave().await
    }

    /// Shows a notice above the conversations.
    pub(super) fn notify(&self, notice: Option<Phrase>) {
        if let (Some(online), Some(notice)) = (self.current().online, notice) {
            online.notify(notice);
        }
    }

    /// Goes offline, and gives up the profile with its keys.
    pub(super) async fn leave(&self) -> Result<(), ClientError> {
        let Some(online) = self.current().online else { return Ok(()) };
        let stopped = online.stop().await;
        self.advance(|stage| {
            (stage.online, stage.has_ended, stage.ending) = (None, true, online.ending());
        });
        stopped
    }

    /// Locks the page when that is due, and closes it with the session. Returns the explanation
    /// when the managers have ended one.
    pub(super) async fn supervise(&self) -> String {
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let turn = self.options.try_lock();
            if self.current().online.is_some_and(|it| it.ended.is_cancelled()) && turn.is_ok() {
                let _ = self.leave().await;
                if let Some(why) = self.current().ending {
                    return why.to_string();
                }
            }
        }
    }

    /// Fetches the pictures of each client in turn, while the user wants that. Never returns.
    pub(super) async fn fetch_pictures(&self) {
        let (mut stages, mut choices) = (self.stage.subscribe(), self.choices.subscribe());
        loop {
            let online = stages.borrow_and_update().online.clone();
            let is_wanted = choices.borrow_and_update().fetches_pictures;
            let fetching = async {
                if let Some(online) = online.filter(|_| is_wanted) {
                    let messenger = online.messenger.clone();
                    match self.settings.remote {
                        Some(_) => Box::pin(automatic::fetch_files(messenger)).await,
                        None => Box::pin(automatic::fetch_pictures(messenger)).await,
                    }
                }
                std::future::pending().await
            };
            tokio::select! {
                _ = stages.changed() => {}
                _ = choices.changed() => {}
                () = fetching => {}
            }
        }
    }

    fn advance(&self, change: impl FnOnce(&mut Stage)) {
        self.stage.send_modify(|stage| {
            change(stage);
            stage.epoch += 1;
        });
    }
}
