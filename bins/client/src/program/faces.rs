//! `web` and `chat`: gives the page and the screen their flags, and ends them at a signal.

use std::cell::Cell;
use std::io::IsTerminal;
use std::path::Path;
use std::time::Duration;

use telegraph_interface::commands::history::Shown;
use telegraph_interface::commands::invitation::parse;
use telegraph_interface::opening::executor::Executor;
use telegraph_interface::text::language::t;
use telegraph_interface::{CommandError, output};
use telegraph_page::Event;
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;
use telegraph_sdk::options::Options;
use tokio::signal::unix::{SignalKind, signal};

use crate::cli::Global;
use crate::cli::staying::{OnlineSettings, PageSettings, RunSettings, ScreenSettings};

pub(super) async fn page(
    global: &Global,
    options: Options,
    link: &[String],
    page: PageSettings,
    online: OnlineSettings,
) -> Result<u8, CommandError> {
    let (mut settings, mut ended) = (telegraph_page::Settings::default(), Ok(()));
    let hides_links = Cell::new(false);
    (settings.listen, settings.advertise) = (online.listen, online.advertise);
    (settings.port, settings.opens_browser) = (page.page_port, !page.no_open);
    settings.lock_after = Duration::from_secs(page.lock_after.into());
    settings.password_file = global.password_file.clone();
    settings.remote = page.remote.wanted();
    // A remote web UI outlives its session: a restart would take the account from a newer device.
    settings.is_unattended = settings.remote.is_none()
        && page.no_open
        && global.password_file.is_some()
        && !std::io::stdin().is_terminal();
    (settings.uses_relay, settings.fetches_pictures) = (global.relay, page.pictures);
    settings.cluster_link = (!link.is_empty()).then(|| parse(&link.join(" "))).transpose()?;
    let report = |event| match event {
        Event::Remote(url, address) => {
            // The output of a server goes to a log, where the local page's secret does not belong.
            hides_links.set(!std::io::stdout().is_terminal());
            output::note(&t!("ui-remote-serving", url, address));
        }
        Event::Link(_) | Event::Serving if hides_links.get() => {}
        Event::PasswordRefused(why) => output::note(&t!("ui-stored-refused", why)),
        Event::Undelivered(count) => {
            output::note(&format!("{} {}", t!("ui-waiting", count), t!("ui-quit-note")));
        }
        Event::PasswordUnchecked(why) => output::note(&t!("ui-stored-unchecked", why)),
        Event::Unfetched(count) => output::note(&t!("ui-unfetched", count)),
        Event::Link(link) => {
            let event = serde_json::json!({ "event": "link", "link": link }).to_string();
            let _ = output::print_text(if global.json { &event } else { &link });
        }
        Event::SessionEnded(why) => output::note(&why),
        Event::Serving => output::note(&t!("ui-serving")),
        Event::Attached => output::note(&t!("ui-page-attached")),
        Event::AlreadyServed => output::note(&t!("ui-reopening")),
        Event::PortTaken(port) => output::note(&t!("ui-port-taken", port)),
        _ => {}
    };
    telegraph_page::run(options, settings, report, async { ended = termination().await }).await?;
    Ok(ended.map(|()| 0)?)
}

/// Fails if the program that holds the profile is less private than this one is asked to be.
pub(super) async fn check_holder(global: &Global, options: Options) -> Result<(), CommandError> {
    let holder = Executor::select(options, None, global.relay).await?;
    holder.check_privacy(&Shown { numbers: Vec::new() }.into()).await
}

/// Shows a client, or without one attaches to the program that holds the profile.
pub(super) async fn screen(
    global: &Global,
    profile: &Path,
    client: Option<Client>,
    screen: ScreenSettings,
    run: RunSettings,
) -> Result<u8, CommandError> {
    let (mut settings, mut ended) = (telegraph_screen::Settings::default(), Ok(()));
    (settings.listen, settings.advertise) = (run.online.listen, run.online.advertise);
    (settings.theme, settings.notify, settings.peek) = (screen.theme, run.notify, run.peek);
    settings.typing = global.typing;
    let until = async { ended = termination().await };
    if let Some(client) = client {
        let showing = Box::pin(telegraph_screen::run(client.clone(), settings, until));
        telegraph_page::host(&client, showing).await?;
    } else {
        Box::pin(telegraph_screen::attach(profile, settings, until)).await?;
    }
    Ok(ended.map(|()| 0)?)
}

/// Completes at SIGINT or SIGTERM, and when the terminal in use is closed.
async fn termination() -> Result<(), ClientError> {
    // Under `nohup`, the signal has to stay ignored.
    let closing = if std::io::stdout().is_terminal() {
        SignalKind::hangup()
    } else {
        SignalKind::terminate()
    };
    let mut closed = signal(closing).map_err(ClientError::Output)?;
    let mut terminate = signal(SignalKind::terminate()).map_err(ClientError::Output)?;
    tokio::select! {
        _ = closed.recv() => Ok(()),
        _ = terminate.recv() => Ok(()),
        ended = tokio::signal::ctrl_c() => ended.map_err(ClientError::Output),
    }
}
