//! The log on standard error, and its filter.

use std::io::{self, IsTerminal as _, stderr};
use std::net::SocketAddr;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use raft_core_ops::internal::admin::log_filter::{self, QUIET, is_level};
use raft_core_ops::internal::exit::WrongSettings;
use raft_core_ops::internal::life::act::ADMIN_TARGET;
use tracing_subscriber::filter::EnvFilter;
use tracing_subscriber::layer::SubscriberExt as _;
use tracing_subscriber::reload;
use tracing_subscriber::util::SubscriberInitExt as _;

use crate::settings::{DEFAULT_LOG, LogFormat, Settings};

pub(crate) const ACCESS_TARGET: &str = "raft_core_host::access";

/// Shortest time between two lines about refused handshakes, which strangers can cause.
const HANDSHAKE_PAUSE: Duration = Duration::from_secs(10);

/// Installs a subscriber, unless the application has installed its own.
pub(crate) fn start(settings: &Settings) -> Result<(), WrongSettings> {
    // The filter would take any other word for a target, and then log nothing.
    let is_wrong = |part: &&str| !part.contains('=') && !is_level(part.trim());
    if let Some(word) = settings.log.split(',').find(is_wrong) {
        let levels = "error, warn, info, debug, trace or TARGET=LEVEL";
        return Err(WrongSettings(format!("--log: expected {levels}, but found `{word}`")));
    }
    // The access log stays on under any filter, and so do the acts unless the filter names them.
    let has_access_log = settings.access_log == Some(true);
    let access = if has_access_log { format!(",{ACCESS_TARGET}=info") } else { String::new() };
    let whole = move |filter: &str| format!("{ADMIN_TARGET}=info,{filter}{access}");
    let filter = EnvFilter::try_new(whole(&settings.log.replace(' ', "")));
    let filter = filter.map_err(|error| WrongSettings(format!("--log: {error}")))?;
    let (filter, handle) = reload::Layer::new(filter);
    let log = tracing_subscriber::registry().with(filter);
    let lines = tracing_subscriber::fmt::layer().with_writer(stderr);
    let installed = match settings.log_format {
        LogFormat::Text => log.with(lines.with_ansi(stderr().is_terminal())).try_init(),
        LogFormat::Json => log.with(lines.json()).try_init(),
    };
    if installed.is_ok() {
        let reload = move |text: &str| {
            let whole = whole(&format!("{text},{}", QUIET.join(",")));
            Ok(handle.reload(EnvFilter::try_new(whole)?)?)
        };
        log_filter::offer(&settings.log, DEFAULT_LOG, Box::new(reload));
    }
    Ok(())
}

pub(crate) fn refused_handshake(from: SocketAddr, error: &io::Error) {
    static LAST: Mutex<Option<Instant>> = Mutex::new(None);
    let mut last = LAST.lock().unwrap_or_else(PoisonError::into_inner);
    if last.is_none_or(|last| last.elapsed() >= HANDSHAKE_PAUSE) {
        *last = Some(Instant::now());
        tracing::warn!(
            %from,
            %error,
            "a TLS handshake has failed. The caller must use https with TLS 1.2 or 1.3, trust \
             ca.pem, and use a name of the certificate. This is logged at most every 10 s"
        );
    }
}
