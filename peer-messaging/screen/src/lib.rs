//! Telegraph on the whole terminal, as `telegraph chat` shows it (`docs/messenger/tui.md`).
//!
//! ```no_run
//! # use telegraph_screen::{CommandError, Settings, Theme};
//! # async fn example(client: telegraph_sdk::client::Client) -> Result<(), CommandError> {
//! let mut settings = Settings::default();
//! settings.theme = Theme::Dark;
//! telegraph_screen::run(client, settings, std::future::pending()).await
//! # }
//! ```
//!
//! [`attach`] shows a profile that another process keeps online.
//!
//! Each round takes input (`input.rs`, `commands.rs`) or a change, stores the draft, draws the
//! state (`state.rs`, `draw.rs`), and marks what was drawn as read. So text that has appeared in
//! the composer is on disk.

mod commands;
mod completion;
mod draw;
mod history;
mod input;
mod keymap;
mod notification;
mod overlay;
mod palette;
mod state;

use std::io::{self, IsTerminal};
use std::net::{Ipv6Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use crossterm::event::{self, Event};
use raft_core_base::disk::threads;
use ratatui::DefaultTerminal;
pub use telegraph_interface::CommandError;
use telegraph_interface::output;
use telegraph_interface::output::stdout;
use telegraph_interface::socket::attachment::Attachment;
use telegraph_interface::socket::holder::Holder;
use telegraph_interface::text::escape::for_terminal;
use telegraph_interface::text::language::{phrase, t};
use telegraph_interface::view::online::Online;
use telegraph_interface::view::query::Query;
use telegraph_interface::view::timeline::Position;
use telegraph_sdk::client::Client;
use telegraph_sdk::error::ClientError;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until, timeout};

use crate::keymap::Keymap;
pub use crate::notification::Notify;
use crate::palette::Palette;
pub use crate::palette::Theme;
use crate::state::{Chat, text_of};

/// Minimum time between two readings of the store after changes, and between two notifications.
const RELOAD_INTERVAL: Duration = Duration::from_millis(60);
const NOTIFY_INTERVAL: Duration = Duration::from_secs(2);
/// Time for which the end waits for deliveries under way. The rest waits in the outbox.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(2);
/// Number of keys that wait for a round.
const KEYS: usize = 256;
/// Longest time for which keys are still taken after the end. The fraction keeps crossterm, which
/// sleeps whole milliseconds, from spinning through the last one.
const INPUT_TIMEOUT: Duration = Duration::from_micros(200_100);

/// Settings of the screen. The defaults are those of `telegraph chat`.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Settings {
    /// Address at which to listen for other clients.
    pub listen: SocketAddr,
    /// Address to announce to them, if it differs from the one that this machine sees.
    pub advertise: Option<SocketAddr>,
    /// Colours.
    pub theme: Theme,
    /// Notification of a message that is out of sight.
    pub notify: Notify,
    /// Whether shown messages stay unread.
    pub peek: bool,
    /// False to neither report nor show typing, even if the client would.
    pub typing: bool,
}

impl Default for Settings {
    fn default() -> Self {
        let listen = (Ipv6Addr::UNSPECIFIED, 0).into();
        Self {
            listen,
            advertise: None,
            theme: Theme::Terminal,
            notify: Notify::Sound,
            peek: false,
            typing: true,
        }
    }
}

/// Checks the terminal and the profile's `keys.toml` as [`run`] does, but needs no password.
pub fn check(profile: &Path) -> Result<(), CommandError> {
    prepare(profile).map(drop)
}

fn prepare(profile: &Path) -> Result<Keymap, CommandError> {
    let is_dumb = std::env::var_os("TERM").is_some_and(|it| it == "dumb");
    if is_dumb || !io::stdin().is_terminal() || !io::stdout().is_terminal() {
        return Err(CommandError::usage(phrase!("error-needs-terminal")));
    }
    Keymap::read(&profile.join("keys.toml"))
}

/// Brings an unlocked client online and shows it, until the user leaves or `until` completes. Fails
/// if the session has ended by then. Adds a panic hook, and reports unsent text on stderr.
///
/// Await it to its end, at which it restores the terminal and goes offline.
pub async fn run(
    client: Client,
    settings: Settings,
    until: impl Future<Output = ()>,
) -> Result<(), CommandError> {
    let keys = prepare(client.directory())?;
    let online = Box::pin(Online::start(client, settings.listen, settings.advertise)).await?;
    let outcome = Box::pin(show(Holder::This(online.clone()), settings, keys, until)).await;
    let deadline =
        Instant::now() + online.client.managers().internal().distance().extend(DELIVERY_TIMEOUT);
    while online.messenger.is_delivering() && Instant::now() < deadline {
        tokio::time::sleep(RELOAD_INTERVAL).await;
    }
    if let count @ 1.. = online.messenger.pending() {
        output::note(&t!("ui-waiting", count));
    }
    online.stop().await?;
    outcome
}

/// Shows the client of the process that holds a profile and serves its socket, as [`run`] shows its
/// own. That client stays online afterwards, and the addresses in `settings` have no effect.
///
/// Fails if no such process answers, or if its version cannot serve this screen. If it ends later,
/// the screen says so and waits for the next one; it fails if it is left meanwhile.
pub async fn attach(
    profile: &Path,
    settings: Settings,
    until: impl Future<Output = ()>,
) -> Result<(), CommandError> {
    let keys = prepare(profile)?;
    let holder = Holder::Other(Arc::new(Attachment::open(profile).await?));
    Box::pin(show(holder, settings, keys, until)).await
}

async fn show(
    holder: Holder,
    settings: Settings,
    keys: Keymap,
    until: impl Future<Output = ()>,
) -> Result<(), CommandError> {
    stdout::disable_styles();
    telegraph_interface::text::time::use_local_dates();
    let mut chat = Chat::new(holder, Palette::of(settings.theme), keys).await?;
    chat.shares_typing = settings.typing;
    let mut terminal = enter().map_err(ClientError::Output)?;
    let outcome = tokio::select! {
        ended = rounds(&mut chat, &mut terminal, &settings) => ended.map_err(ClientError::Output),
        () = until => Ok(()),
    };
    chat.save_draft().await;
    restore();
    let absence = chat.holder.absence();
    let command = chat.command.as_ref().filter(|_| absence.is_some()).map(text_of);
    for text in chat.unsaved_draft().into_iter().chain(command).filter(|it| !it.is_empty()) {
        output::note(&t!("draft", text = for_terminal(&text, "")));
    }
    outcome?;
    let Some(absence) = absence else { return Ok(()) };
    absence.detail.iter().for_each(|it| output::note(it));
    Err(absence.error)
}

async fn rounds(
    chat: &mut Chat,
    terminal: &mut DefaultTerminal,
    settings: &Settings,
) -> io::Result<()> {
    let (mut changes, mut arrivals) = chat.holder.subscribe();
    let (mut input, mut events) = (read_input(), Vec::new());
    let (mut next_reload, mut next_notification) = (Instant::now(), Instant::now());
    chat.holder.tell(Query::Focus(chat.whom())).await;
    while !chat.is_leaving {
        chat.save_draft().await;
        if std::mem::take(&mut chat.reports_typing) && chat.shares_typing {
            chat.holder.tell(Query::Typing(chat.whom())).await;
        }
        if std::mem::take(&mut chat.needs_repaint) {
            terminal.resize(terminal.size()?.into())?;
        }
        terminal.draw(|frame| chat.draw(frame))?;
        if !settings.peek {
            chat.mark_shown().await;
        }
        // Countdowns go on without a change.
        let changed = async move |changes: &mut tokio::sync::watch::Receiver<()>| {
            sleep_until(next_reload).await;
            timeout(Duration::from_secs(1), changes.changed()).await.is_ok()
        };
        tokio::select! {
            count = input.recv_many(&mut events, KEYS) => {
                chat.is_leaving = count == 0;
                for event in events.drain(..) {
                    chat.handle(event).await;
                }
            }
            Some(Ok(finished)) = chat.tasks.join_next() => chat.finish(finished).await,
            has_changed = changed(&mut changes) => if has_changed {
                chat.reload().await;
                next_reload = Instant::now() + RELOAD_INTERVAL;
            },
            Ok(it) = arrivals.recv() => {
                let is_in_sight = chat.is_attended() && it.message.with == chat.whom()
                    && chat.history.position() == Position::End;
                if !it.is_muted && !is_in_sight && Instant::now() >= next_notification {
                    settings.notify.message_from(&it.message.with);
                    next_notification = Instant::now() + NOTIFY_INTERVAL;
                }
            }
        }
    }
    Ok(())
}

fn read_input() -> mpsc::Receiver<Event> {
    let (sender, events) = mpsc::channel(KEYS);
    // Without the thread, the events end as they do when the terminal is gone.
    let _ = threads::spawn("input", move || {
        let pass_on = || event::read().is_ok_and(|it| sender.blocking_send(it).is_ok());
        while !sender.is_closed()
            && event::poll(INPUT_TIMEOUT).is_ok_and(|is_ready| !is_ready || pass_on())
        {}
    });
    events
}

fn enter() -> io::Result<DefaultTerminal> {
    let (terminal, report) = (ratatui::try_init()?, std::panic::take_hook());
    std::panic::set_hook(Box::new(move |panic| {
        restore();
        report(panic);
    }));
    crossterm::execute!(
        io::stdout(),
        event::EnableBracketedPaste,
        event::EnableFocusChange,
        event::EnableMouseCapture
    )?;
    Ok(terminal)
}

fn restore() {
    let _ = crossterm::execute!(
        io::stdout(),
        event::DisableBracketedPaste,
        event::DisableFocusChange,
        event::DisableMouseCapture
    );
    let _ = ratatui::try_restore();
}
