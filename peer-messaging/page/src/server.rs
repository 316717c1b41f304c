//! The page on its port, in whichever process holds the profile.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use raft_core_base::disk::RealDisk;
use telegraph_interface::CommandError;
use telegraph_interface::text::language::{phrase, t};
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::local_file::failed;
use telegraph_web::remote::RemoteUrl;
use telegraph_web::{Document, Server, Site};

use crate::app::App;
use crate::log_target::LOG;
use crate::{bookmark, files, routes};

macro_rules! assets {
    ($($name:literal),*) => { &[$(($name, include_str!(concat!("../assets/", $name)))),*] };
}

pub(super) const ASSETS: &[(&str, &str)] = assets!(
    "page.css",
    "page.js",
    "actions.js",
    "attachments.js",
    "bookmark.js",
    "composer.js",
    "dialog.js",
    "display.js",
    "emoji.js",
    "history.js",
    "journal.js",
    "keys.js",
    "pairing.js",
    "pieces.js",
    "player.js",
    "preferences.js",
    "push.js",
    "worker.js"
);

/// News for the user, which the caller of [`run`](crate::run) shows.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// The port of the last time is taken. The page moves, without what the browser has kept.
    PortTaken(u16),
    /// The page is ready, and links follow.
    Serving,
    /// Another program serves this profile's page. Only its link is passed on.
    AlreadyServed,
    /// Secret link that opens the page once. A new one follows when it is used.
    Link(String),
    /// The page is ready, as a face of another program that holds the profile. Links follow.
    Attached,
    /// The managers have ended the session, with this explanation. The page asks for the password.
    SessionEnded(String),
    /// The remote web UI for this URL listens at this address. This comes before any link.
    Remote(RemoteUrl, SocketAddr),
    /// The client goes offline with this number of messages that are not delivered yet.
    Undelivered(u64),
    /// The password file is of no use, for this reason. The remote web UI waits for the password.
    PasswordRefused(String),
    /// The client goes offline with this number of recent files that are not fetched yet.
    Unfetched(usize),
    /// The stored password needs the managers, which fail for this reason. It is tried again.
    PasswordUnchecked(String),
}

/// Serves until the user quits in the page, or the session of an unattended program is ended.
pub(super) async fn serve(server: Server, app: &Arc<App>, report: impl Fn(Event)) {
    files::remove_leftovers(&app.profile);
    let announce = |link: &str| {
        app.link.send_replace(link.into());
        report(Event::Link(link.into()));
    };
    let site = Site { document, assets: ASSETS, api: routes::router(app.clone()) };
    let public = bookmark::router(app.clone());
    tokio::select! {
        () = server.serve_with(site, public, app.settings.opens_browser, announce) => {}
        () = supervise(app, &report) => {}
        () = app.fetch_pictures() => {}
        () = app.quit.cancelled() => {}
    }
}

async fn supervise(app: &App, report: impl Fn(Event)) {
    loop {
        let why = app.supervise().await;
        if app.settings.is_unattended && !app.is_hosted {
            return;
        }
        report(Event::SessionEnded(why));
    }
}

/// Prefers the port of the last time, under which the browser keeps unsaved text and preferences.
pub(super) async fn bind(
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
                tracing::warn!(
                    target: LOG, %error, port,
                    "failed to listen on the web UI's last port; moving the web UI to a free port, \
                     so use the new link"
                )
            }
        }
    }
    // Outgoing connections get higher ports, and so never take this one meanwhile.
    let port = 10_000 + (getrandom::u32().unwrap_or_default() % 20_000) as u16;
    let server = match Server::bind(port).await {
        Ok(server) => server,
        Err(_) => Server::bind(0).await.map_err(refused)?,
    };
    let saved = raft_core_base::disk::replace(
        &RealDisk,
        &file,
        server.address().port().to_string().as_bytes(),
    );
    saved.map(|()| server).map_err(failed(&file)).map_err(ClientError::into)
}

pub(super) fn document() -> Document {
    Document {
        language: t!("language-tag"),
        title: "Telegraph",
        needs_link: t!("ui-needs-link"),
        elsewhere: t!("ui-elsewhere"),
        use_here: t!("ui-use-here"),
        disconnected: t!("ui-disconnected"),
    }
}
