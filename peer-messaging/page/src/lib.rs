//! Telegraph in the browser, as `telegraph web` shows it (`docs/messenger/web-ui.md`).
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
//!
//! If `run` or `chat` holds the profile, that program serves the page on request (`hosting.rs`).
//! With [`Settings::remote`], paired [`browsers`] on other machines can use it, too (`remote.rs`).

mod app;
mod bookmark;
pub mod browsers;
mod entry;
mod failure;
mod files;
mod hosting;
mod invitation;
mod log_target;
mod password;
mod push;
mod remote;
mod routes;
mod server;
mod view;
mod visitor;

use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use raft_core_base::disk::{Disk as _, RealDisk};
pub use telegraph_interface::CommandError;
use telegraph_interface::commands::files::automatic::count_unfetched;
use telegraph_interface::opening;
use telegraph_interface::socket::control;
use telegraph_interface::text::language::phrase;
use telegraph_sdk::internal::exit_code::{AUTHENTICATION, CONFLICT};
use telegraph_sdk::internal::local_file::failed;
use telegraph_sdk::internal::profile::Profile;
use telegraph_sdk::options::Options;
use telegraph_sdk::password::Password;
pub use telegraph_web::remote::RemoteUrl;

use crate::app::App;
pub use crate::app::{Remote, Settings};
use crate::hosting::End;
pub use crate::hosting::host;
#[cfg(feature = "fuzzing")]
pub use crate::push::fuzzing;
pub use crate::push::services::{InvalidPushServices, PushServices};
pub use crate::remote::preview::write_preview;
pub use crate::server::Event;

/// Time that a browser has to start. The call must end even if none does; the link is reported.
const BROWSER_TIMEOUT: Duration = Duration::from_secs(20);

/// Serves the page of a profile, which needs no account yet, or has a [`host`] do so. Goes offline
/// when `until` completes or the user quits; dropping the future does not. Fails if the profile,
/// the port, the password or the invitation cannot be used.
pub async fn run(
    options: Options,
    mut settings: Settings,
    report: impl Fn(Event),
    until: impl Future<Output = ()>,
) -> Result<(), CommandError> {
    settings.cluster_link = settings.cluster_link.or(settings.invitation.take().map(Into::into));
    if let Some(link) = &settings.cluster_link {
        invitation::locate(link, options.clone()).await?;
    }
    let profile = options.profile.clone();
    // The profile itself is taken only with the password.
    let lock =
        RealDisk.create_dir(&profile).and_then(|()| RealDisk.lock(&profile.join("page.lock")));
    // A free port shows that the running program does not serve what this one is asked to.
    if let (Ok(None), Some(remote)) = (&lock, &settings.remote)
        && remote::bind(remote).await.is_ok()
    {
        return Err(CommandError::new(CONFLICT, phrase!("error-remote-attached")));
    }
    let link_file = profile.join("page-link");
    let Some(_lock) = lock.map_err(failed(&profile))? else {
        settings.cluster_link.iter().try_for_each(|it| invitation::hand_over(&profile, it))?;
        return reopen(&link_file, settings.opens_browser, report).await;
    };
    let _ = std::fs::remove_file(&link_file);
    if control::is_listening(&profile).await && hosting::connect(&profile).await.is_none() {
        return Err(CommandError::new(CONFLICT, phrase!("error-running")));
    }
    drop(invitation::take_over(&profile));
    let report = |event: Event| {
        if let Event::Link(link) = &event {
            let _ = std::fs::remove_file(&link_file);
            let _ = raft_core_base::disk::replace_unsynced(&RealDisk, &link_file, link.as_bytes());
        }
        report(event);
    };
    Box::pin(follow_profile(options, settings, report, until)).await
}

/// Keeps the page in the process that holds the profile, and here while none does.
async fn follow_profile(
    mut options: Options,
    mut settings: Settings,
    report: impl Fn(Event),
    until: impl Future<Output = ()>,
) -> Result<(), CommandError> {
    let (profile, mut until, mut is_first) = (options.profile.clone(), pin!(until), true);
    let file = settings.password_file.as_deref().filter(|_| Profile::has_account(&profile));
    let mut password = file.map(|it| opening::password(Some(it))).transpose()?;
    loop {
        if settings.remote.is_some() && hosting::connect(&profile).await.is_some() {
            return Err(CommandError::new(CONFLICT, phrase!("error-remote-attached")));
        }
        if let Some(host) = hosting::connect(&profile).await {
            settings.cluster_link.iter().try_for_each(|it| invitation::hand_over(&profile, it))?;
            let page = hosting::attach(host, &options, &mut settings, &mut password, &report);
            let end = tokio::select! {
                end = page => end?,
                () = &mut until => End::Quit,
            };
            if end == End::Quit {
                return Ok(());
            }
        } else {
            let server = server::bind(&profile, settings.port, &report).await?;
            let app = Arc::new(App::new(options, settings.clone()));
            let remote = remote::listen(&app, &report).await?;
            let mut unchecked = None;
            match password.take() {
                Some(password) if is_first => {
                    unchecked = unlock_at_start(&app, password, &report).await?
                }
                Some(password) => match Box::pin(entry::succeed_host(&app, &password)).await {
                    Err(error) if settings.is_unattended && error.exit_code() == AUTHENTICATION => {
                        return Err(error.into());
                    }
                    // After any other failure, the page asks for the password.
                    _ => {}
                },
                None => {}
            }
            report(Event::Serving);
            let end = tokio::select! {
                () = server::serve(server, &app, &report) => End::Quit,
                () = &mut until => End::Quit,
                () = Box::pin(remote::serve(remote, &app)) => End::Quit,
                () = Box::pin(entry::keep_trying(&app, unchecked)) => End::Quit,
                () = hosting::appears(&app), if settings.remote.is_none() => End::Moved,
            };
            report_unfinished(&app, &report).await;
            app.close().await?;
            if let Some(why) = app.current().ending.filter(|_| settings.is_unattended) {
                return Err(CommandError::new(AUTHENTICATION, phrase!("error-offline", why)));
            }
            if end == End::Quit {
                return Ok(());
            }
            (options, settings) = (app.options.lock().await.clone(), app.present_settings());
        }
        (is_first, settings.opens_browser, settings.cluster_link) = (false, false, None);
    }
}

/// Goes online with a stored password. A remote web UI is served even if that fails. Returns the
/// password if it is to be tried again.
async fn unlock_at_start(
    app: &App,
    password: Password,
    report: impl Fn(Event),
) -> Result<Option<Password>, CommandError> {
    let is_remote = app.settings.remote.is_some();
    match Box::pin(entry::unlock(app, &password)).await {
        Err(error) if is_remote && error.exit_code() == AUTHENTICATION => {
            report(Event::PasswordRefused(CommandError::from(error).to_string()));
        }
        Err(error) if is_remote && entry::is_unchecked(&error) => {
            report(Event::PasswordUnchecked(CommandError::from(error).to_string()));
            return Ok(Some(password));
        }
        outcome => outcome?,
    }
    Ok(None)
}

/// Reports what is held up when the client goes offline.
async fn report_unfinished(app: &App, report: impl Fn(Event)) {
    let Some(online) = app.current().online else { return };
    let all = online.conversations().await.unwrap_or_default();
    if let count @ 1.. = all.iter().map(|it| it.pending).sum::<u64>() {
        report(Event::Undelivered(count));
    }
    if let Ok(count @ 1..) = count_unfetched(&online.messenger).await {
        report(Event::Unfetched(count));
    }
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
