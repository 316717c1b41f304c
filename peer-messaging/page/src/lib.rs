//! Telegraph in the browser, as `telegraph web` shows it (`docs/web-ui.md`).
//!
//! ```no_run
//! # async fn example() -> Result<(), telegraph_page::CommandError> {
//! let options = telegraph_sdk::options::Options::new("profile");
//! let ctrl_c = async { _ = tokio::signal::ctrl_c().await };
//! telegraph_page::run(options, Default::default(), |event| println!("{event:?}"), ctrl_c).await
//! # }
//! ```
//!
//! The page posts requests of the local interface (`routes.rs`). When an event says that
//! something has changed, it fetches what it shows again, as HTML (`view.rs`). Its scripts in
//! `assets/` keep the scroll position, the focus, and all typed text that is not stored yet.

mod app;
mod entry;
mod failure;
mod files;
mod invitation;
mod routes;
mod view;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use raft_core_disk::{Disk as _, RealDisk};
pub use telegraph_interface::CommandError;
use telegraph_interface::opening;
use telegraph_interface::socket::control;
use telegraph_interface::text::language::{phrase, t};
use telegraph_sdk::error::{CONFLICT, ClientError};
use telegraph_sdk::local_file::failed;
use telegraph_sdk::options::Options;
use telegraph_sdk::profile::Profile;
use telegraph_web::{Document, Server, Site};

use crate::app::App;
pub use crate::app::Settings;

const LOG: &str = "telegraph_client::web";

/// Time that a browser has to start. The call must end even if none does; the link is reported.
const BROWSER_TIMEOUT: Duration = Duration::from_secs(20);

macro_rules! assets {
    ($($name:literal),*) => { &[$(($name, include_str!(concat!("../assets/", $name)))),*] };
}

const ASSETS: &[(&str, &str)] = assets!(
    "page.css",
    "page.js",
    "actions.js",
    "composer.js",
    "display.js",
    "history.js",
    "journal.js",
    "keys.js",
    "preferences.js"
);

/// News for the user, which the caller of [`run`] shows.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// The port of the last time is taken. The page moves, without what the browser has kept.
    PortTaken(u16),
    /// The page is ready, and links follow.
    Serving,
    /// Another program serves this profile's page. [`run`] only passes on its link, and returns.
    AlreadyServed,
    /// Secret link that opens the page once. A new one follows when it is used.
    Link(String),
}

/// Serves the page of a profile, which needs no account yet. Goes offline when `until` completes;
/// dropping the future does not. Fails if the profile, the port, the password or the invitation
/// cannot be used.
pub async fn run(
    options: Options,
    settings: Settings,
    report: impl Fn(Event),
    until: impl Future<Output = ()>,
) -> Result<(), CommandError> {
    if let Some(link) = &settings.invitation {
        invitation::locate(link, options.clone()).await?;
    }
    let profile = options.profile.clone();
    // The profile itself is taken only with the password.
    let lock =
        RealDisk.create_dir(&profile).and_then(|()| RealDisk.lock(&profile.join("page.lock")));
    let link_file = profile.join("page-link");
    let Some(_lock) = lock.map_err(failed(&profile))? else {
        settings.invitation.iter().try_for_each(|it| invitation::hand_over(&profile, it))?;
        return reopen(&link_file, settings.opens_browser, report).await;
    };
    let _ = std::fs::remove_file(&link_file);
    if control::is_listening(&profile).await {
        return Err(CommandError::new(CONFLICT, phrase!("error-running")));
    }
    files::remove_leftovers(&profile);
    drop(invitation::take_over(&profile));
    let server = bind(&profile, settings.port, &report).await?;
    let app = Arc::new(App::new(options, settings));
    let password_file = app.settings.password_file.as_deref();
    if password_file.is_some() && Profile::has_account(&profile) {
        Box::pin(entry::unlock(&app, &opening::password(password_file)?)).await?;
    }
    report(Event::Serving);
    let announce = |link: &str| {
        let _ = std::fs::remove_file(&link_file);
        let _ = raft_core_disk::replace_unsynced(&RealDisk, &link_file, link.as_bytes());
        report(Event::Link(link.into()));
    };
    let site = Site { document, assets: ASSETS, api: routes::router(app.clone()) };
    tokio::select! {
        () = server.serve(site, app.settings.opens_browser, announce) => {}
        () = app.supervise() => {}
        () = until => {}
    }
    Ok(app.close().await?)
}

/// Opens the page of the program that is running already.
async fn reopen(file: &Path, opens: bool, report: impl Fn(Event)) -> Result<(), CommandError> {
    let read = || std::fs::read_to_string(file).ok();
    let link = read().ok_or_else(|| CommandError::new(CONFLICT, phrase!("error-running")))?;
    report(Event::AlreadyServed);
    report(Event::Link(link.clone()));
    if opens && let Ok(_redirection) = telegraph_web::browser::open(&link) {
        let used = async {
            while read().as_ref() == Some(&link) {
                tokio::time::sleep(BROWSER_TIMEOUT / 100).await;
            }
        };
        let _ = tokio::time::timeout(BROWSER_TIMEOUT, used).await;
    }
    Ok(())
}

/// Prefers the port of the last time, under which the browser keeps unsaved text and preferences.
async fn bind(
    profile: &Path,
    port: Option<u16>,
    report: impl Fn(Event),
) -> Result<Server, CommandError> {
    let refused = |why: std::io::Error| CommandError::usage(phrase!("error-page-port", why));
    if let Some(port) = port {
        return Server::bind(port).await.map_err(refused);
    }
    let file = profile.join("page-port");
    if let Some(port) =
        std::fs::read_to_string(&file).ok().and_then(|it| it.trim().parse::<u16>().ok())
    {
        match Server::bind(port).await {
            Ok(server) => return Ok(server),
            Err(error) if error.kind() == std::io::ErrorKind::AddrInUse => {
                report(Event::PortTaken(port));
            }
            Err(error) => {
                tracing::warn!(target: LOG, %error, port, "the page moves to another port")
            }
        }
    }
    // Outgoing connections get higher ports, and so never take this one meanwhile.
    let port = 10_000 + (getrandom::u32().unwrap_or_default() % 20_000) as u16;
    let server = match Server::bind(port).await {
        Ok(server) => server,
        Err(_) => Server::bind(0).await.map_err(refused)?,
    };
    let saved =
        raft_core_disk::replace(&RealDisk, &file, server.address().port().to_string().as_bytes());
    saved.map(|()| server).map_err(failed(&file)).map_err(ClientError::into)
}

fn document() -> Document {
    Document {
        language: t!("language-tag"),
        title: "Telegraph",
        needs_link: t!("ui-needs-link"),
        elsewhere: t!("ui-elsewhere"),
        use_here: t!("ui-use-here"),
        disconnected: t!("ui-disconnected"),
    }
}
