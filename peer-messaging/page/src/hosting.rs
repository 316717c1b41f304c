//! The page as a face of a program that holds the profile already.
//!
//! That program, the host, listens on a socket that only the profile's owner can open. `web` sends
//! it one line of JSON, and gets reports back. The host serves the page while they are connected.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raft_core_net::{accept_with, connect_local, listen_local};
use serde::{Deserialize, Serialize};
use telegraph_interface::CommandError;
use telegraph_interface::socket::control::{is_listening, read_line};
use telegraph_interface::text::language::phrase;
use telegraph_interface::view::online::Online;
use telegraph_proto::rest::Secret;
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::internal::exit_code::CONFLICT;
use telegraph_sdk::options::Options;
use telegraph_sdk::password::Password;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::sync::mpsc;
use tokio::time::sleep;
use zeroize::Zeroizing;

use crate::app::{App, Choices, Settings};
use crate::log_target::LOG;
use crate::server::{self, Event};

const SOCKET: &str = "page.sock";
/// Interval at which the two programs look for each other.
const INTERVAL: Duration = Duration::from_millis(500);
/// Number of reports that wait for `web`. It misses further ones while it is suspended.
const REPORTS: usize = 64;

type Connection = BufReader<UnixStream>;

/// Reason why a process no longer serves the page.
#[derive(PartialEq)]
pub(super) enum End {
    Quit,
    /// The profile has changed hands.
    Moved,
}

/// Request for the page. The two programs may be of different releases: only add, with defaults.
#[derive(Serialize, Deserialize)]
struct Order {
    port: Option<u16>,
    choices: Choices,
    /// Privacy that the host must have at least.
    privacy: Privacy,
    /// Without it, the page begins locked.
    password: Option<Secret>,
}

/// Whether a client is hidden, refuses strangers, and has receipts, typing and the relay off.
#[derive(PartialEq, Serialize, Deserialize)]
struct Privacy([bool; 5]);

impl Privacy {
    fn of(it: &Options, uses_relay: bool) -> Self {
        Self([it.hidden, it.refuse_strangers, !it.read_receipts, !it.typing, !uses_relay])
    }

    fn includes(&self, other: &Self) -> bool {
        self.0.iter().zip(&other.0).all(|(own, other)| own >= other)
    }
}

#[derive(Serialize, Deserialize)]
enum Report {
    MorePrivate,
    PortTaken(u16),
    Link(String),
    Chosen(Choices),
    Ended(Result<(), CommandError>),
}

/// File of the socket, which goes with its listener.
struct SocketFile(PathBuf);

impl Drop for SocketFile {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.0);
    }
}

/// Lets `telegraph web` attach to a client while `work` runs, and returns the result of that. The
/// work has to bring the client online, and then serve its socket, as `telegraph_interface::serve`
/// does. No port is opened until `web` asks.
pub async fn host<T>(client: &Client, work: impl Future<Output = T>) -> T {
    let file = SocketFile(client.directory().join(SOCKET));
    let listener = match listen_local(&file.0) {
        Ok(listener) => listener,
        Err(error) => {
            tracing::debug!(target: LOG, %error, "the web UI cannot attach to this process");
            return work.await;
        }
    };
    let hosting = async {
        loop {
            let (guest, _) = accept_with(|| listener.accept()).await;
            Box::pin(attend(client, BufReader::new(guest))).await;
        }
    };
    tokio::select! {
        outcome = work => outcome,
        never = hosting => never,
    }
}

pub(super) async fn connect(profile: &Path) -> Option<Connection> {
    connect_local(&profile.join(SOCKET)).await.ok().map(BufReader::new)
}

/// Completes when a host has taken the profile for whose password this page waits.
pub(super) async fn appears(app: &App) {
    while app.current().online.is_some() || connect(&app.profile).await.is_none() {
        sleep(INTERVAL).await;
    }
}

/// Has the host serve the page, and keeps `settings` as the user chooses them there. Drops the
/// password if going on with it after the host would reveal more than the host does.
pub(super) async fn attach(
    mut host: Connection,
    options: &Options,
    settings: &mut Settings,
    password: &mut Option<Password>,
    report: impl Fn(Event),
) -> Result<End, CommandError> {
    let order = Order {
        port: settings.port,
        choices: settings.choices(),
        privacy: Privacy::of(options, settings.uses_relay),
        password: password.as_ref().map(|it| Secret(it.expose().to_owned())),
    };
    write(&mut host, &order).await;
    drop(order);
    let (mut is_first, mut redirection) = (true, None);
    while let Ok(line) = read_line(&mut host).await {
        match serde_json::from_str(&line) {
            Ok(Report::Link(link)) => {
                redirection.take();
                if std::mem::take(&mut is_first) {
                    report(Event::Attached);
                    redirection =
                        settings.opens_browser.then(|| telegraph_web::browser::open(&link));
                }
                report(Event::Link(link));
            }
            Ok(Report::MorePrivate) => *password = None,
            Ok(Report::PortTaken(port)) => report(Event::PortTaken(port)),
            Ok(Report::Chosen(choices)) => settings.choose(choices),
            Ok(Report::Ended(outcome)) => return outcome.map(|()| End::Quit),
            Err(error) => {
                tracing::debug!(target: LOG, %error, "ignored a report from a newer version");
            }
        }
    }
    // A host that was killed closes its port and this connection in any order.
    sleep(INTERVAL).await;
    Ok(End::Moved)
}

async fn attend(client: &Client, mut guest: Connection) {
    let Ok(line) = read_line(&mut guest).await.map(Zeroizing::new) else { return };
    let order = serde_json::from_str(&line);
    drop(line);
    let outcome = match order {
        Ok(order) => serve(client, order, &mut guest).await,
        Err(error) => Err(CommandError::usage(phrase!("error-request", error))),
    };
    write(&mut guest, &Report::Ended(outcome)).await;
}

async fn serve(client: &Client, order: Order, guest: &mut Connection) -> Result<(), CommandError> {
    let privacy = Privacy::of(client.options(), client.uses_relay());
    if !privacy.includes(&order.privacy) {
        return Err(CommandError::new(CONFLICT, phrase!("error-less-private")));
    }
    if privacy != order.privacy {
        write(guest, &Report::MorePrivate).await;
    }
    // Going online replaces the messenger.
    while !is_listening(client.directory()).await {
        sleep(INTERVAL).await;
    }
    let is_locked = order.password.is_none();
    if let Some(secret) = order.password {
        client.check_password(&Password::new(&secret.0).map_err(ClientError::from)?).await?;
    }
    let (sender, mut reports) = mpsc::channel(REPORTS);
    let report = |event| match event {
        Event::Link(link) => drop(sender.try_send(Report::Link(link))),
        Event::PortTaken(port) => drop(sender.try_send(Report::PortTaken(port))),
        _ => {}
    };
    let server = server::bind(client.directory(), order.port, report).await?;
    let mut settings = Settings { port: order.port, opens_browser: false, ..Settings::default() };
    settings.choose(order.choices);
    let app = Arc::new(App::hosted(Online::beside(client.clone()).await?, settings));
    if is_locked {
        app.lock();
    }
    let mut choices = app.choices.subscribe();
    let reporting = async {
        loop {
            let next = tokio::select! {
                Some(next) = reports.recv() => next,
                Ok(()) = choices.changed() => Report::Chosen(*choices.borrow()),
                _ = guest.fill_buf() => return,
            };
            write(guest, &next).await;
        }
    };
    tokio::select! {
        () = server::serve(server, &app, report) => {}
        () = reporting => {}
    }
    Ok(app.close().await?)
}

/// Writes a line. The next read notices if the other side has gone.
async fn write(connection: &mut Connection, value: &impl Serialize) {
    let mut line = Zeroizing::new(serde_json::to_vec(value).unwrap_or_default());
    line.push(b'\n');
    let _ = connection.write_all(&line).await;
}
